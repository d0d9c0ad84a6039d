package tree

import (
	"strings"

	"underlay/internal/neutron"
)

// FloatingIP is a Neutron floating IP.
// API: https://docs.openstack.org/api-ref/network/v2/#floating-ips-floatingips
type FloatingIP struct {
	ID, Address, NetworkID string
	// PortID and FixedIP are empty if the floating IP is unattached.
	PortID, FixedIP string
	Description     string
}

// Gateways lists the external networks that the routers on a subnet are connected to.
type Gateways struct {
	// NetworkIDs are the IDs of the external networks. The network behind the subnet's default gateway comes first.
	NetworkIDs []string
	// Complete is true if the subnet has routers and NetworkIDs is known to list all their external networks. It is
	// false, for example, if one of the routers belongs to another project and cannot be read.
	Complete bool
}

// OutlivesBalancer reports whether a VIP port was created by a user, and so is not deleted with the load balancer. The
// ports that Octavia creates are named "octavia-lb-" or "ovn-lb-vip-", followed by the load balancer's ID.
// Source: octavia/network/drivers/neutron/allowed_address_pairs.py, allocate_vip;
// ovn_octavia_provider/helper.py, create_vip_port.
func OutlivesBalancer(p neutron.Port) bool {
	return !strings.HasPrefix(p.Name, "octavia-lb-") && !strings.HasPrefix(p.Name, OVNPort)
}
