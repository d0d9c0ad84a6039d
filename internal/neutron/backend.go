package neutron

import "strings"

// Backend is what moves and filters the packets of a network. Only administrators are shown that.
type Backend int

// The backends.
const (
	UnknownBackend Backend = iota
	OVN
	// Agents are Neutron's own. Their firewalls count the address pairs of a group's ports as its members, so a rule
	// with a remote group admits pods. With OVN it does not.
	Agents
)

// BackendOf tells the backend of a network from a project's ports. OVN gives a network a port for metadata
// (create_metadata_port in Neutron's ovn_client.py), the DHCP agent takes one (get_dhcp_agent_device_id), and only the
// L3 agent has interfaces of HA and distributed routers.
func BackendOf(ports []Port, networkID string) Backend {
	found := UnknownBackend
	for i := range ports {
		switch p := &ports[i]; {
		case p.NetworkID != networkID:
		case strings.HasPrefix(p.DeviceID, "ovnmeta-"):
			return OVN // which may run beside a DHCP agent
		case strings.HasPrefix(p.DeviceID, "dhcp"), p.DeviceOwner == HAInterface, p.DeviceOwner == DistributedInterface:
			found = Agents
		}
	}
	return found
}

// The device owners of the interfaces of HA and distributed routers.
const (
	HAInterface          = "network:ha_router_replicated_interface"
	DistributedInterface = "network:router_interface_distributed"
)
