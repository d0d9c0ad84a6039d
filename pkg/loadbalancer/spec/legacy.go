package spec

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

// This file preserves what earlier releases of Underlay left on a load balancer. Package stored infers which release
// that was.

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

// findLegacyIPv6Restriction returns the ports that Underlay 0.3.0 closed to the IPv6 internet. The first reconcile
// after the upgrade finds them in the cloud. Later ones read them from the load-balancer-settings annotation.
func findLegacyIPv6Restriction(r *resolver) legacyIPv6Restriction {
	if !r.internal || r.hasSourceRanges && r.ipv6InternetRanges == "" || !r.mayHaveGlobalVIP() {
		return nil
	}
	last := &r.lastApplied
	if last.WrittenByV040OrLater() {
		recorded := legacyIPv6Restriction(last.ConfinedPorts.Value().Items())
		liftedSince := recorded.coversAllPorts() && last.IPv6Clients.HasValue()
		if liftedSince || !last.ConfinedRanges.Is(stored.List(r.ipv6InternetRanges)) {
			return nil
		}
		return recorded
	}
	if r.hasSourceRanges && last.GlobalIPv6.Is(stored.Confined) && !r.currentlyAllowsIPv6Internet() {
		return legacyIPv6Restriction{stored.EveryPort}
	}
	restrictedByDefault := !r.hasSourceRanges && !r.keepsPublicIPv6Access()
	newlyInternal := !r.hasIngress || last.GlobalIPv6.Is(stored.Public)
	if restrictedByDefault || newlyInternal {
		return nil
	}
	return lists.Map(lists.Filter(r.ownListeners(), source.AllowsOnlyInternalIPv6Clients), func(l *tree.Listener) string { return l.Key().String() })
}

// recordInSettings saves the restricted ports in applied, the next value of the load-balancer-settings annotation. It
// also saves ipv6InternetRanges, the Service's internet-wide source ranges, so that a later reconcile notices when the
// user edits them and ends the restriction.
func (c legacyIPv6Restriction) recordInSettings(applied *stored.Settings, internetRanges string) {
	if len(c) > 0 {
		applied.ConfinedPorts.Set(stored.ListOf(c))
		applied.ConfinedRanges.Set(stored.List(internetRanges))
	}
}

// warnAboutRestriction queues an informational warning that lists the restricted ports, and tells the user how to end the
// restriction.
func (c legacyIPv6Restriction) warnAboutRestriction(intent *Intent) {
	if len(c) == 0 {
		return
	}
	remedy := "list them in " + source.Field
	if intent.hasSourceRanges {
		remedy = "replace " + intent.ipv6InternetRanges + " in " + cmp.Or(intent.ranges.Key, source.Field) + " with their ranges"
	}
	everybody := "::/0"
	if intent.ipv6InternetRanges == everybody {
		everybody = "2000::/3 and fc00::/7"
	}
	intent.report.Advise(problem.IPv6ClientsRestricted, "the Service is internal, and allows only IPv6 clients inside the project, as it did before the upgrade (ports: %s); "+
		"to choose the clients, %s; use %s for all", strings.Join(lists.Abridged(c, 5), ", "), remedy, everybody)
}
