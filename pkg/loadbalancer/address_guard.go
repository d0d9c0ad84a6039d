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

// guardAddresses makes the call of a step that was planned from an observation. It is the one way in which an address is
// taken, moved or released: it locks the address, decides its fate again with what is known now, and calls. If the fate
// has changed it returns apply.ErrOutdated. The call of such a step never waits for Octavia.
func (c *Controller) guardAddresses(ctx context.Context, observed *observation, s step.Step, call func() error) error {
	addresses, guarded := plan.AddressesOf(&observed.desired, s)
	if !guarded {
		return call()
	}
	for _, address := range addresses {
		unlock, err := c.claims.locks.Lock(ctx, address)
		if err != nil {
			return err
		}
		defer unlock()
	}
	now, err := c.grantAgain(ctx, observed, s)
	if err != nil {
		return err
	}
	lostSince := slices.ContainsFunc(now.Lost, func(address string) bool {
		return slices.Contains(addresses, address) && !slices.Contains(observed.assigned.Lost, address)
	})
	takesLostVIP := lostSince && step.Is[plan.CreateLoadBalancer](s)
	if takesLostVIP || !plan.StillRight(s, observed.desired, observed.actual, now.Actual) {
		return apply.ErrOutdated
	}
	return call()
}

// whileEnded returns the call of a step, which in a removal is made only if the Service still wants nothing.
func (c *Controller) whileEnded(observed *observation, call func() error) func() error {
	return func() error {
		if observed.kube.leaving && !c.hasEnded(observed.kube.Service) {
			return apply.ErrOutdated
		}
		return call()
	}
}

// grantAgain decides with the current Services and the cached lists, which have every write of this process.
func (c *Controller) grantAgain(ctx context.Context, observed *observation, s step.Step) (_ assign.Grant, err error) {
	q, in := &observed.kube, *observed.assigned.Input
	in.Services = c.services.now().all
	if in.FloatingIPs, err = c.inventory.FloatingIPs.Since(ctx, q.since); err != nil {
		return assign.Grant{}, fmt.Errorf("list floating IPs: %w", err)
	}
	// Only VIPs and ports need the current load balancers. A floating IP is judged by those that the plan was made for.
	if step.Is[plan.CreateLoadBalancer](s) {
		if in.Balancers, err = c.inventory.Balancers(ctx, q.since, q.Cluster.Tag(), ""); err != nil {
			return assign.Grant{}, err
		}
		existing := lists.Map(assign.Candidates(&in, q.Service), func(b *tree.Balancer) string { return b.ID })
		in.Trees = maps.Clone(in.Trees)
		maps.DeleteFunc(in.Trees, func(id string, _ *tree.Balancer) bool { return !slices.Contains(existing, id) })
	}
	return assign.Of(&in, q.Service, q.leaving), nil
}
