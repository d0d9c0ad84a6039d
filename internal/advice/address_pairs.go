package advice

import (
	"net/netip"

	"underlay/internal/text"
)

// AllowAddresses returns the command that adds allowed address pairs to a port. It keeps the port's other pairs.
func AllowAddresses(portID string, prefixes ...netip.Prefix) text.Command {
	command := text.Command("openstack port set")
	for _, prefix := range prefixes {
		command += text.Commandf(" --allowed-address ip-address=%s", prefix.String())
	}
	return command + text.Commandf(" %s", portID)
}
