package cloud

import (
	"fmt"
	"hash/fnv"
	"strings"
)

// maxLabelLength is the longest legal label value (k8s.io/apimachinery
// pkg/util/validation, LabelValueMaxLength).
const maxLabelLength = 63

// LabelValue converts a name that Nova allows to a valid label value: invalid characters are replaced by
// one "-", and the result is cut to 63 characters and begins and ends with a letter or digit. A
// name without valid characters gives "". Without the conversion, one flavor named "m1 large" would
// prevent its Nodes from being initialized, since the API server rejects the whole update.
func LabelValue(name string) string {
	words := strings.FieldsFunc(name, func(r rune) bool { return !alphanumeric(r) && r != '-' && r != '_' && r != '.' })
	value := strings.TrimLeftFunc(strings.Join(words, "-"), func(r rune) bool { return !alphanumeric(r) })
	if len(value) > maxLabelLength {
		value = value[:maxLabelLength]
	}
	return strings.TrimRightFunc(value, func(r rune) bool { return !alphanumeric(r) })
}

func alphanumeric(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
}

// VolumeZoneKey is the topology key of the CSI driver, and the label of a Node by which volumes are placed.
const VolumeZoneKey = "topology.cinder.csi.openstack.org/zone"

// VolumeZoneValue returns a zone as the value of VolumeZoneKey, which must be a valid label value. A valid
// name is not changed.
func VolumeZoneValue(zone string) string {
	if zone == "" {
		return ""
	}
	if value := LabelValue(zone); value != "" {
		return value
	}
	sum := fnv.New32a()
	_, _ = sum.Write([]byte(zone))
	return fmt.Sprintf("zone-%08x", sum.Sum32())
}
