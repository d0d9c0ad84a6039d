package block

import (
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/lists"
)

// Zones are the availability zones of a cloud. A list is empty if the credentials may not read it.
type Zones struct {
	// Volume lists the zones in which Cinder creates volumes, and Disabled lists Cinder's other zones.
	Volume, Disabled []string
	// Compute lists Nova's zones, including unavailable ones.
	Compute []string
	// Servers lists the zones in which the project has servers.
	Servers []string
}

// Restricts reports whether the volumes in a Cinder zone can be used only by nodes in that zone. This is assumed if
// Nova has a zone of the same name, because Nova may refuse to attach across zones (cross_az_attach). A zone that Nova
// lacks does not restrict its volumes, unless nodes have it as their topology label. nodes lists the known values of
// that label.
func (z Zones) Restricts(zone string, nodes []string) bool {
	labels := lists.Map(slices.Concat(z.Compute, z.Servers, nodes), cloud.VolumeZoneValue)
	inNova := func(name string) bool { return slices.Contains(labels, cloud.VolumeZoneValue(name)) }
	// DefaultZone is the default name in both Cinder and Nova, so finding it in both does not prove that they use the
	// same zones.
	shared := func(name string) bool { return name != DefaultZone && inNova(name) }
	switch {
	case slices.Contains(lists.Map(nodes, cloud.VolumeZoneValue), cloud.VolumeZoneValue(zone)):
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
