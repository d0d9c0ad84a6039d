package block

import (
	"slices"

	"underlay/internal/cloud"
)

// DefaultZone is the availability zone of hosts without one in Nova and Cinder
// (default_availability_zone, storage_availability_zone).
const DefaultZone = "nova"

// ZoneOf returns the first of names whose cloud.VolumeZoneValue is the value of a topology segment, or "". An exact match is
// preferred. Several names can have the same label, and Kubernetes cannot distinguish them.
func ZoneOf(segment string, names []string) string {
	if slices.Contains(names, segment) {
		return segment
	}
	if i := slices.IndexFunc(names, func(name string) bool { return cloud.VolumeZoneValue(name) == segment }); i >= 0 {
		return names[i]
	}
	return ""
}
