package block

import (
	"slices"

	"underlay/internal/lists"
)

// Zones are the availability zones of a cloud. A list is empty if the credentials may not read it.
type Zones struct {
	// Volume are the zones in which Cinder creates volumes, and Disabled are its other zones.
	Volume, Disabled []string
	// Compute are Nova's zones, including unavailable ones.
	Compute []string
	// Servers are the zones of the project's servers.
	Servers []string
}

// Restricts reports whether only nodes in a zone of Cinder can use the volumes in it. That holds for a zone that Nova has
// too, because Nova may refuse to attach across zones (cross_az_attach). A zone that Nova lacks never restricts a volume,
// unless nodes have it as their topology label. nodes are the known values of that label.
func (z Zones) Restricts(zone string, nodes []string) bool {
	labels := lists.Map(slices.Concat(z.Compute, z.Servers, nodes), ZoneLabel)
	inNova := func(name string) bool { return slices.Contains(labels, ZoneLabel(name)) }
	// Both services name a zone DefaultZone unless told otherwise, so that name alone does not show that their zones match.
	shared := func(name string) bool { return name != DefaultZone && inNova(name) }
	switch {
	case slices.Contains(lists.Map(nodes, ZoneLabel), ZoneLabel(zone)):
		return true
	case zone == "" || !shared(zone) && !slices.ContainsFunc(slices.Concat(z.Volume, z.Disabled), shared):
		return false
	case inNova(zone):
		return true
	default:
		// Other zones match. Without a complete list of Nova's zones, assume that this one does too.
		incomplete := len(z.Compute) == 0 || slices.ContainsFunc(nodes, func(label string) bool { return ZoneOf(label, z.Compute) == "" })
		return incomplete && zone != DefaultZone
	}
}

// Unrestricted returns the zones in which Cinder creates volumes that nodes in every zone can use.
func (z Zones) Unrestricted(nodes []string) []string {
	return lists.Filter(z.Volume, func(zone string) bool { return !z.Restricts(zone, nodes) })
}
