package spec

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// legacyIPv6Restriction lists the ports of an internal Service that release 0.3.0 restricted to internal IPv6 clients,
// and that the current rules would expose. That release interpreted ::/0 as "clients inside the project", and
// restricted ports that were added to an unrestricted Service. These ports stay restricted until the user changes the
// internet-wide IPv6 source ranges.
type legacyIPv6Restriction []string

func (c legacyIPv6Restriction) coversAllPorts() bool { return slices.Contains(c, stored.EveryPort) }

func (c legacyIPv6Restriction) covers(port tree.Key) bool {
	return c.coversAllPorts() || slices.Contains(c, port.String())
}

// findLegacyIPv6Restriction returns the ports that release 0.3.0 restricted. It reads them from the settings annotation
// or, on the first reconcile after the upgrade, derives them from the cloud's state.
func findLegacyIPv6Restriction(r *resolver) legacyIPv6Restriction {
	if !r.internal || r.hasSourceRanges && r.internetRanges == "" || !r.hasGlobalVIP() {
		return nil
	}
	last := &r.lastApplied
	if last.WrittenSince040() {
		recorded := legacyIPv6Restriction(last.ConfinedPorts.Value().Items())
		liftedSince := recorded.coversAllPorts() && last.IPv6Clients.HasValue()
		if liftedSince || !last.ConfinedRanges.Is(stored.List(r.internetRanges)) {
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
	return lists.Map(lists.Filter(r.ownListeners(), hasInternalIPv6Restriction), func(l *tree.Listener) string { return l.Key().String() })
}

// record stores the restricted ports, if there are any, together with the current internet-wide source ranges.
func (c legacyIPv6Restriction) record(applied *stored.Settings, internetRanges string) {
	if len(c) > 0 {
		applied.ConfinedPorts.Set(stored.ListOf(c))
		applied.ConfinedRanges.Set(stored.List(internetRanges))
	}
}

// advise adds a notice that explains how to lift the restriction.
func (c legacyIPv6Restriction) advise(intent *Intent) {
	if len(c) == 0 {
		return
	}
	remedy := "list them in " + sourceRangesField
	if intent.hasSourceRanges {
		remedy = "replace " + intent.internetRanges + " in " + cmp.Or(intent.ranges.key, sourceRangesField) + " with their ranges"
	}
	everybody := "::/0"
	if intent.internetRanges == everybody {
		everybody = "2000::/3 and fc00::/7"
	}
	intent.advise(IPv6ClientsRestricted, "the Service is internal, and allows only IPv6 clients inside the project, as it did before the upgrade (ports: %s); "+
		"to choose the clients, %s; use %s for all", strings.Join(lists.Abridged(c, 5), ", "), remedy, everybody)
}

// hasInternalIPv6Restriction reports whether a listener allows all private IPv6 ranges but not the IPv6 internet, which
// is the result of restrictIPv6Ranges.
func hasInternalIPv6Restriction(l *tree.Listener) bool {
	allowed := parseRanges(l.Settings.AllowedCIDRs)
	missing := func(p netip.Prefix) bool { return !slices.Contains(allowed.value, p) }
	allowsPrivate := !slices.ContainsFunc(prefixesOfFamily(neutron.PrivateRanges, v1.IPv6Protocol), missing)
	return allowsPrivate && !allowed.allowsIPv6Internet() && l.Protocol != tree.Prometheus
}

// StaysConfined reports whether the controller blocks the IPv6 internet on some ports of a Service, regardless of the
// source ranges, because release 0.3.0 did so.
func StaysConfined(service *v1.Service) bool {
	return Input{Service: service}.lastApplied().ConfinedPorts.HasValue()
}
