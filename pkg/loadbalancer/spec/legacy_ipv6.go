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

// legacyConfinement lists the ports of an internal Service that 0.3.0 closed to the IPv6 internet, and that the current
// rules would open. That release read ::/0 as "clients inside the project", and confined the ports that were added to an
// open Service. These ports stay confined until the Service's internetRanges change.
type legacyConfinement []string

func (c legacyConfinement) coversService() bool { return slices.Contains(c, stored.EveryPort) }

func (c legacyConfinement) covers(port tree.Key) bool {
	return c.coversService() || slices.Contains(c, port.String())
}

// findLegacyConfinement reads the confinement from the stored settings or, at the upgrade, from the cloud.
func findLegacyConfinement(r *resolver) legacyConfinement {
	if !r.internal || r.hasRanges && r.internetRanges == "" || !r.hasGlobalVIP() {
		return nil
	}
	last := &r.lastApplied
	if last.WrittenSince040() {
		recorded := legacyConfinement(last.ConfinedPorts.Value().Items())
		openedSince := recorded.coversService() && last.IPv6Clients.HasValue()
		if openedSince || !last.ConfinedRanges.Is(stored.List(r.internetRanges)) {
			return nil
		}
		return recorded
	}
	if r.hasRanges && last.GlobalIPv6.Is(stored.Confined) && !r.isOpenInCloud() {
		return legacyConfinement{stored.EveryPort}
	}
	confinedByDefault := !r.hasRanges && !r.staysOpen()
	newlyInternal := !r.served || last.GlobalIPv6.Is(stored.Public)
	if confinedByDefault || newlyInternal {
		return nil
	}
	return lists.Map(lists.Filter(r.ownListeners(), looksConfined), func(l *tree.Listener) string { return l.Key().String() })
}

// record stores the confinement, if there is one.
func (c legacyConfinement) record(applied *stored.Settings, internetRanges string) {
	if len(c) > 0 {
		applied.ConfinedPorts.Set(stored.ListOf(c))
		applied.ConfinedRanges.Set(stored.List(internetRanges))
	}
}

// advise adds the notice that says how to open the ports.
func (c legacyConfinement) advise(intent *Intent) {
	if len(c) == 0 {
		return
	}
	remedy := "list them in " + sourceRangesField
	if intent.hasRanges {
		remedy = "replace " + intent.internetRanges + " in " + cmp.Or(intent.ranges.key, sourceRangesField) + " with their ranges"
	}
	everybody := "::/0"
	if intent.internetRanges == everybody {
		everybody = "2000::/3 and fc00::/7"
	}
	intent.advise(IPv6ClientsRestricted, "the Service is internal, and allows only IPv6 clients inside the project, as it did before the upgrade (ports: %s); "+
		"to choose the clients, %s; use %s for all", strings.Join(lists.Abridged(c, 5), ", "), remedy, everybody)
}

// looksConfined reports whether a listener allows all private IPv6 addresses and not the internet, as after confinedRanges.
func looksConfined(l *tree.Listener) bool {
	allowed := parseRanges(l.Settings.AllowedCIDRs)
	missing := func(p netip.Prefix) bool { return !slices.Contains(allowed.value, p) }
	allowsPrivate := !slices.ContainsFunc(ofFamily(neutron.PrivateRanges, v1.IPv6Protocol), missing)
	return allowsPrivate && !allowed.allowsIPv6Internet() && l.Protocol != tree.Prometheus
}

// StaysConfined reports whether the controller keeps ports of a Service closed to the IPv6 internet because release
// 0.3.0 did, whatever the source ranges allow.
func StaysConfined(service *v1.Service) bool {
	return Input{Service: service}.lastApplied().ConfinedPorts.HasValue()
}
