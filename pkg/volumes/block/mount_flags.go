package block

import (
	"strings"

	"underlay/internal/text"
)

// MaskMountFlags returns mount options for a log or an error: their names without their values. Options "MAY contain
// sensitive information", which the driver "MUST NOT leak" (CSI spec, VolumeCapability.MountVolume).
func MaskMountFlags(flags []string) []string {
	masked := make([]string, len(flags))
	for i, flag := range flags {
		if name, _, hasValue := strings.Cut(flag, "="); hasValue {
			flag = name + "=" + text.Mask
		}
		masked[i] = flag
	}
	return masked
}
