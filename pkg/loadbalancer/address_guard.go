package loadbalancer

import (
	"context"
	"slices"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
)

// guardAddresses runs call, which makes the API call of step s. If s acquires, moves or releases an address,
// guardAddresses first locks the address and checks that s is still correct, because another Service may have taken the
// address since s was planned. It returns apply.ErrOutdated if s is not correct.
//
// The lock is held only briefly, because these API calls do not wait for Octavia to finish a change.
func (c *Controller) guardAddresses(ctx context.Context, observed *observe.Observation, s step.Step, call func() error) error {
	addresses, guarded := plan.AddressesOf(&observed.Desired, s)
	if !guarded {
		return call()
	}
	for _, address := range addresses {
		unlock, err := c.addressLocks.Lock(ctx, address)
		if err != nil {
			return err
		}
		defer unlock()
	}
	current, err := c.observer.RecomputeAssignment(ctx, observed, s, c.services.currentSnapshot().all)
	if err != nil {
		return err
	}
	newlyLost := slices.ContainsFunc(current.Lost, func(address string) bool {
		return slices.Contains(addresses, address) && !slices.Contains(observed.Assigned.Lost, address)
	})
	takesLostVIP := newlyLost && step.Is[plan.CreateLoadBalancer](s)
	if takesLostVIP || !plan.StillRight(s, observed.Desired, observed.Actual, current.Actual) {
		return apply.ErrOutdated
	}
	return call()
}

// withCleanupCheck wraps the API call of a step. During a cleanup, the wrapper first checks that the Service's resources
// are still allowed to be deleted. If they are not, it returns apply.ErrOutdated.
func (c *Controller) withCleanupCheck(observed *observe.Observation, call func() error) func() error {
	return func() error {
		if observed.Kube.CleaningUp && !c.mayCleanUp(observed.Kube.Service) {
			return apply.ErrOutdated
		}
		return call()
	}
}
