package stored

import (
	"encoding/json"

	"underlay/pkg/loadbalancer/tree"
)

const replacedListenerPrefix = "replaced-listener."

// replacedListenerJSON is a JSON object with the settings of a listener that was deleted in order to change the port's
// protocol. Only Underlay 0.3.0 writes it.
type replacedListenerJSON string

// ReplacedListenerSettings returns the saved settings of a listener that Underlay 0.3.0 deleted in order to change the
// port's protocol. It returns the zero value if the entry is absent or malformed.
func (s Settings) ReplacedListenerSettings(port tree.Key) tree.ListenerSettings {
	var l struct {
		AllowedCIDRs    []string `json:"cidrs"`
		ConnectionLimit *int     `json:"limit"`
		Timeouts        [4]*int  `json:"timeouts"`
	}
	if json.Unmarshal([]byte(s.replacedListeners[port.String()]), &l) != nil {
		return tree.ListenerSettings{}
	}
	return tree.ListenerSettings{
		AllowedCIDRs: l.AllowedCIDRs, ConnectionLimit: l.ConnectionLimit,
		TimeoutClientData: l.Timeouts[0], TimeoutMemberConnect: l.Timeouts[1], TimeoutMemberData: l.Timeouts[2], TimeoutTCPInspect: l.Timeouts[3],
	}
}
