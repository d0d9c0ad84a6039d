package leftovers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
)

// vipDevicePrefix is the prefix of a VIP port's device ID. The load balancer's ID follows it.
// Source: octavia/network/drivers/neutron/allowed_address_pairs.py, allocate_vip.
const vipDevicePrefix = "lb-"

// minStrayPortAge is how old a VIP port without a load balancer must be before it is deleted. A newer port might belong
// to a load balancer that is still being created, because Octavia creates the port first.
const minStrayPortAge = 10 * time.Minute

// DeleteStrayPort deletes a VIP port whose load balancer was never created. Octavia leaves such a port behind whenever it
// rejects a creation, and the port prevents the deletion of its subnet. Nothing on the port identifies a cluster.
type DeleteStrayPort struct{ PortID, NetworkID, Address, BalancerID string }

func (s DeleteStrayPort) String() string {
	return fmt.Sprintf("delete port %s at %s, which Octavia created for a load balancer that does not exist", s.PortID, s.Address)
}

// StrayPorts lists the VIP ports that Octavia left behind in the project, sorted by address.
func StrayPorts(p Project) []DeleteStrayPort {
	var strays []DeleteStrayPort
	for _, port := range p.Ports {
		id, vip := strings.CutPrefix(port.DeviceID, vipDevicePrefix)
		if !vip || !createdByOctavia(port) || slices.ContainsFunc(p.Balancers, func(b tree.Balancer) bool { return b.ID == id }) {
			continue
		}
		stray := DeleteStrayPort{PortID: port.ID, NetworkID: port.NetworkID, BalancerID: id}
		if len(port.FixedIPs) > 0 {
			stray.Address = port.FixedIPs[0].Address
		}
		strays = append(strays, stray)
	}
	slices.SortFunc(strays, func(a, b DeleteStrayPort) int { return strings.Compare(a.Address+a.PortID, b.Address+b.PortID) })
	return strays
}

// createdByOctavia reports whether an Octavia provider created the port. A user-created VIP port can have the ovn
// provider's device owner, so for ovn the port's name must match as well (ovn_octavia_provider/helper.py,
// create_vip_port).
func createdByOctavia(port neutron.Port) bool {
	if port.DeviceOwner == "ovn-lb:vip" {
		return strings.HasPrefix(port.Name, tree.OVNPort)
	}
	return port.DeviceOwner == "Octavia"
}

// MayBeOf reports whether the port might have been created for the cluster. The port does not record its cluster, so
// this is a guess: the result is false only if the selector is empty, or if another cluster has a load balancer on the
// port's network.
func (s DeleteStrayPort) MayBeOf(p Project, cluster Selector) bool {
	return cluster != Selector{} && !slices.ContainsFunc(p.Balancers, func(b tree.Balancer) bool {
		return b.VIP.NetworkID == s.NetworkID && createdByController(&b) && !ownerOfBalancer(&b).belongsTo(cluster)
	})
}

// deleteStrayPort deletes the port after checking that it is old enough and still has no load balancer. The checks
// protect the port of a load balancer that Octavia was still creating when the ports were listed.
func deleteStrayPort(ctx context.Context, c Cloud, s DeleteStrayPort) error {
	age, err := c.PortAge(ctx, s.PortID)
	if err != nil {
		return err
	}
	if age < minStrayPortAge {
		return fmt.Errorf("the port is only %s old, and its load balancer may not be fully created yet: wait until it is older than %s: %w",
			age.Round(time.Second), minStrayPortAge, cloud.ErrUnavailable)
	}
	found, err := c.LoadBalancers(ctx, cloudapi.BalancerQuery{ID: s.BalancerID, StatusOnly: true})
	if err != nil {
		return err
	}
	if len(found) > 0 {
		return fmt.Errorf("load balancer %s now exists: %w", s.BalancerID, cloud.ErrInvalid)
	}
	return c.DeletePort(ctx, s.PortID)
}
