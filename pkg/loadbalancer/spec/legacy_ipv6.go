package spec

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

// The entries of lastApplied that store a legacyConfinement.
const (
	// confinedPorts is a list of ports, or everyPort.
	confinedPorts = "confined-ports"
	everyPort     = "all"
	// confinedWith has the Service's internetRanges at the time of the upgrade.
	confinedWith = "confined-ranges"
)

// legacyConfinement lists the ports of an internal Service that 0.3.0 closed to the IPv6 internet, and that the current
// rules would open. That release read ::/0 as "clients inside the project", and confined the ports that were added to an
// open Service. These ports stay confined until the Service's internetRanges change.
type legacyConfinement []string

func (c legacyConfinement) coversService() bool { return slices.Contains(c, everyPort) }

func (c legacyConfinement) covers(port tree.Key) bool {
	return c.coversService() || slices.Contains(c, port.String())
}

// findLegacyConfinement reads the confinement from the record or, at the upgrade, from the cloud.
func findLegacyConfinement(r *resolver) legacyConfinement {
	if !r.internal || r.hasRanges && r.internetRanges == "" || !r.hasGlobalVIP() {
		return nil
	}
	record := r.lastApplied
	if upgraded := record[limitedBy] != "" || record[ipv6Clients] != "" || record[notedFor] != ""; upgraded { // entries since 0.4.0
		recorded := legacyConfinement(split(record[confinedPorts]))
		openedSince := recorded.coversService() && record[ipv6Clients] != ""
		if openedSince || record[confinedWith] != r.internetRanges {
			return nil
		}
		return recorded
	}
	if r.hasRanges && record[globalIPv6] == "confined" && !r.isOpenInCloud() {
		return legacyConfinement{everyPort}
	}
	confinedByDefault := !r.hasRanges && !r.staysOpen()
	newlyInternal := !r.served || record[globalIPv6] == "public"
	if confinedByDefault || newlyInternal {
		return nil
	}
	return lists.Map(lists.Filter(r.ownListeners(), looksConfined), func(l *tree.Listener) string { return l.Key().String() })
}

// record stores the confinement, if there is one.
func (c legacyConfinement) record(applied lastApplied, internetRanges string) {
	if len(c) > 0 {
		applied[confinedPorts] = strings.Join(c, ",")
		applied[confinedWith] = internetRanges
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
	return Input{Service: service}.lastApplied()[confinedPorts] != ""
}
