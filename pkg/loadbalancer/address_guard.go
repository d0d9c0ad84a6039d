package loadbalancer

import (
	"context"
	"slices"

	"underlay/internal/keylock"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
)

// addressGuard keeps two Services from taking the same address or port. It is safe for concurrent use.
type addressGuard struct {
	observer *observe.Observer
	services *serviceLister
	// locks serializes the guarded calls. The key is an address or a port ID.
	locks keylock.Locks
}

// guard runs call, which makes the API call of step s. If s acquires, moves or releases an address,
// guard first locks the address and checks that s is still correct, because another Service may have taken the
// address since s was planned. It returns apply.ErrOutdated if s is not correct.
//
// The lock is held only briefly, because these API calls do not wait for Octavia to finish a change.
func (g *addressGuard) guard(ctx context.Context, observed *observe.Observation, s step.Step, call func() error) error {
	addresses, guarded := plan.AddressesOf(&observed.Desired, s)
	if !guarded {
		return call()
	}
	for _, address := range addresses {
		unlock, err := g.locks.Lock(ctx, address)
		if err != nil {
			return err
		}
		defer unlock()
	}
	current, err := g.observer.RecomputeAssignment(ctx, observed, s, g.services.currentSnapshot().all)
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
