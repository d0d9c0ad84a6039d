package block

import "fmt"

// The values of --attach-mode in kubernetes/cloud-provider-openstack.
const (
	// AttachModeNova attaches volumes to servers through Nova. It is the only mode of this driver.
	AttachModeNova = "nova"
	// attachModeDirect connects volumes with os-brick on the node, without Nova.
	attachModeDirect = "direct"
)

// CheckAttachMode returns an error unless the driver supports the value of --attach-mode.
func CheckAttachMode(mode string) error {
	switch mode {
	case AttachModeNova:
		return nil
	case attachModeDirect:
		return fmt.Errorf("--attach-mode=%s is not supported, because Underlay attaches volumes only through Nova. "+
			"Keep the upstream CSI driver, and migrate only the controller manager with `underlay migrate --only ccm`", mode)
	default:
		return fmt.Errorf("--attach-mode must be %s, not %q", AttachModeNova, mode)
	}
}
