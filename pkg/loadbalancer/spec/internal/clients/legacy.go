package clients

import (
	"cmp"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// This file preserves the restriction that Underlay 0.3.0 left on a load balancer. Package stored infers which release
// wrote the annotation.

// legacyIPv6Restriction lists the ports of an internal Service that stay closed to the IPv6 internet only because
// Underlay 0.3.0 closed them. Each item is a port, such as "TCP/80", or stored.EveryPort.
//
// Underlay 0.3.0 was stricter than this release: it read ::/0 as "clients inside the project", and it closed new ports
// even if the Service's other ports were open. The restriction ends when the user edits an internet-wide source range
// such as ::/0.
type legacyIPv6Restriction []string

func (c legacyIPv6Restriction) coversAllPorts() bool { return slices.Contains(c, stored.EveryPort) }

func (c legacyIPv6Restriction) covers(port tree.Key) bool {
	return c.coversAllPorts() || slices.Contains(c, port.String())
}

// findLegacyRestriction returns the ports that Underlay 0.3.0 closed to the IPv6 internet. The first reconcile
// after the upgrade finds them in the cloud. Later ones read them from the load-balancer-settings annotation.
func (v ipv6Access) findLegacyRestriction() legacyIPv6Restriction {
	if !v.Internal || v.HasSourceRanges && v.IPv6InternetRanges == "" || !v.Placement.MayBeGlobalIPv6 {
		return nil
	}
	last := v.Last
	if last.WrittenByV040OrLater() {
		recorded := legacyIPv6Restriction(last.ConfinedPorts.Value().Items())
		liftedSince := recorded.coversAllPorts() && last.IPv6Clients.HasValue()
		if liftedSince || !last.ConfinedRanges.Is(stored.List(v.IPv6InternetRanges)) {
			return nil
		}
		return recorded
	}
	if v.HasSourceRanges && last.GlobalIPv6.Is(stored.Confined) && !v.currentlyAllowsIPv6Internet() {
		return legacyIPv6Restriction{stored.EveryPort}
	}
	restrictedByDefault := !v.HasSourceRanges && !v.keepsPublicIPv6Access()
	newlyInternal := !v.HasIngress || last.GlobalIPv6.Is(stored.Public)
	if restrictedByDefault || newlyInternal {
		return nil
	}
	return lists.Map(lists.Filter(v.Existing.WithAnyPool, source.AllowsOnlyInternalIPv6Clients), func(l *tree.Listener) string { return l.Key().String() })
}

// recordInSettings saves the restricted ports in applied, the next value of the load-balancer-settings annotation. It
// also saves internetRanges, the Service's internet-wide source ranges, so that a later reconcile notices when the
// user edits them and ends the restriction.
func (c legacyIPv6Restriction) recordInSettings(applied *stored.Settings, internetRanges string) {
	if len(c) > 0 {
		applied.ConfinedPorts.Set(stored.ListOf(c))
		applied.ConfinedRanges.Set(stored.List(internetRanges))
	}
}

// warn returns an informational warning that lists the restricted ports, and tells the user how to end the
// restriction.
func (c legacyIPv6Restriction) warn(r Request) (result findings) {
	if len(c) == 0 {
		return result
	}
	remedy := "list them in " + source.Field
	if r.HasSourceRanges {
		remedy = "replace " + r.IPv6InternetRanges + " in " + cmp.Or(r.Ranges.Key, source.Field) + " with their ranges"
	}
	everybody := "::/0"
	if r.IPv6InternetRanges == everybody {
		everybody = "2000::/3 and fc00::/7"
	}
	result.Advise(problem.IPv6ClientsRestricted, "the Service is internal, and allows only IPv6 clients inside the project, as it did before the upgrade (ports: %s); "+
		"to choose the clients, %s; use %s for all", strings.Join(lists.Abridged(c, 5), ", "), remedy, everybody)
	return result
}
