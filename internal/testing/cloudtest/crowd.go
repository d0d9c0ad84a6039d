package cloudtest

import (
	"fmt"

	simulator "underlay/sandbox/openstack"
)

// Crowd is what others have in the project of a cluster.
type Crowd struct {
	// Ports are ports of servers that Nova does not have. Servers have one port each, too.
	Ports, Servers int
	// Balancers have a listener with a pool, and a VIP port. FloatingIPs are not associated.
	Balancers, FloatingIPs int
}

// Add puts the crowd on a network of its own, and its floating IPs on the first external network. It lifts the
// quotas that it needs.
func (crowd Crowd) Add(c *simulator.Cloud) {
	for _, resource := range []string{"port", "floatingip"} {
		c.SetQuota(c.ProjectID(), resource, -1)
	}
	on := c.AddNetwork(simulator.NetworkSpec{Name: "others", Subnets: []string{"10.128.0.0/14"}})
	for i := range crowd.Ports {
		c.AddPort(simulator.PortSpec{
			Name: fmt.Sprint("other-", i), NetworkID: on.ID, DeviceOwner: "compute:nova", DeviceID: fmt.Sprintf("07e5b1d0-0000-4000-8000-%012d", i),
		})
	}
	for i := range crowd.Servers {
		c.AddServer(simulator.ServerSpec{Name: fmt.Sprint("other-", i), Networks: []simulator.NIC{{NetworkID: on.ID}}})
	}
	for i := range crowd.Balancers {
		c.AddLoadBalancer(simulator.Attributes{
			"name": fmt.Sprint("other-", i), "vip_subnet_id": on.SubnetIDs[0],
			"listeners": []simulator.Attributes{{
				"protocol": "TCP", "protocol_port": 443,
				"default_pool": simulator.Attributes{"name": "pool", "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN"},
			}},
		})
	}
	for _, network := range c.Networks() {
		if network.External {
			for i := range crowd.FloatingIPs {
				c.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: network.ID, Description: fmt.Sprint("other-", i)})
			}
			return
		}
	}
}
