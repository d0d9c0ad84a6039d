package loadbalancer

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// guardAddresses runs call, which makes the API call of step s. If s acquires, moves or releases an address,
// guardAddresses first locks the address and checks that s is still correct, because another Service may have taken the
// address since s was planned. It returns apply.ErrOutdated if s is not correct.
//
// The lock is held only briefly, because these API calls do not wait for Octavia to finish a change.
func (c *Controller) guardAddresses(ctx context.Context, observed *observation, s step.Step, call func() error) error {
	addresses, guarded := plan.AddressesOf(&observed.desired, s)
	if !guarded {
		return call()
	}
	for _, address := range addresses {
		unlock, err := c.addressConflicts.locks.Lock(ctx, address)
		if err != nil {
			return err
		}
		defer unlock()
	}
	current, err := c.recomputeAssignment(ctx, observed, s)
	if err != nil {
		return err
	}
	newlyLost := slices.ContainsFunc(current.Lost, func(address string) bool {
		return slices.Contains(addresses, address) && !slices.Contains(observed.assigned.Lost, address)
	})
	takesLostVIP := newlyLost && step.Is[plan.CreateLoadBalancer](s)
	if takesLostVIP || !plan.StillRight(s, observed.desired, observed.actual, current.Actual) {
		return apply.ErrOutdated
	}
	return call()
}

// withCleanupCheck wraps the API call of a step. During a cleanup, the wrapper first checks that the Service's resources
// are still allowed to be deleted. If they are not, it returns apply.ErrOutdated.
func (c *Controller) withCleanupCheck(observed *observation, call func() error) func() error {
	return func() error {
		if observed.kube.cleaningUp && !c.mayCleanUp(observed.kube.Service) {
			return apply.ErrOutdated
		}
		return call()
	}
}

// recomputeAssignment decides again which cloud resources the Service is allowed to use, just before step s runs. The
// cached resource lists are recent enough for that, because they include every write that this process has made for
// other Services.
func (c *Controller) recomputeAssignment(ctx context.Context, observed *observation, s step.Step) (_ assign.Grant, err error) {
	kube, in := &observed.kube, *observed.assigned.Input
	in.Services = c.services.currentSnapshot().all
	if in.FloatingIPs, err = c.inventory.FloatingIPs.Since(ctx, kube.since); err != nil {
		return assign.Grant{}, fmt.Errorf("list floating IPs: %w", err)
	}
	// Refresh the load balancers only before a create, because no other step takes a VIP or a port.
	if step.Is[plan.CreateLoadBalancer](s) {
		if in.Balancers, err = c.inventory.Balancers(ctx, kube.since, kube.Cluster.Tag(), ""); err != nil {
			return assign.Grant{}, err
		}
		existing := lists.Map(assign.Candidates(&in, kube.Service), func(b *tree.Balancer) string { return b.ID })
		in.Trees = maps.Clone(in.Trees)
		maps.DeleteFunc(in.Trees, func(id string, _ *tree.Balancer) bool { return !slices.Contains(existing, id) })
	}
	return assign.Of(&in, kube.Service, kube.cleaningUp), nil
}
