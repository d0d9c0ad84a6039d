package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/tree"
)

// ConflictError means that a port of the Service is already taken by a listener that does not belong to the Service.
type ConflictError struct {
	Key      tree.Key
	Balancer string
	// Holders are the Services that own the existing listener, as kube_service_<cluster>_<namespace>_<name>. The list
	// is empty if no Service owns it.
	Holders []string
}

func (e *ConflictError) Error() string {
	holder := "a listener that no Service owns"
	if len(e.Holders) > 0 {
		holder = strings.Join(e.Holders, ", ")
	}
	return fmt.Sprintf("port %s of load balancer %s belongs to %s: use a different port in this Service", e.Key, e.Balancer, holder)
}

// ErrBroken means that a load balancer is in ERROR and cannot be repaired, because this cluster does not manage it.
var ErrBroken = errors.New("is in ERROR; only its owner can repair it")

// Check returns an error that explains why Plan cannot reach the desired state, for example because a port is taken. It
// returns nil if Plan skips no change. The plan is safe to apply even if Check returns an error. If the error is
// ErrBroken, the plan does not change the load balancer.
func Check(desired tree.Desired, actual tree.Actual) error {
	switch pl := newPlanner(desired, actual); {
	case desired.Gone:
		return nil
	case pl.balancer == nil:
		return cloud.Join(pl.checkVIPs(), pl.decideFloatingIPActions().Problem)
	case pl.needsExternalRepair():
		return fmt.Errorf("load balancer %s %w", pl.balancer.Label(), ErrBroken)
	default:
		return cloud.Join(append(pl.portConflicts(), pl.decideFloatingIPActions().Problem)...)
	}
}

func (pl *planner) portConflicts() []error {
	var problems []error
	for i := range pl.desired.Balancer.Listeners {
		key := pl.desired.Balancer.Listeners[i].Key()
		if existing := pl.balancer.Listener(key); existing != nil && !pl.mayUseListener(existing) {
			problems = append(problems, &ConflictError{Key: key, Balancer: pl.balancer.Label(), Holders: pl.owningServices(existing.Tags, existing.Name)})
		}
	}
	return problems
}

// checkVIPs returns an error if the load balancer would be created with an address that the Service is not allowed to
// use.
func (pl *planner) checkVIPs() error {
	for _, vip := range pl.desired.Balancer.VIPs() {
		if why := pl.actual.Claims.To[vip.Address].Denied; why != "" {
			return fmt.Errorf("address %s: %s", vip.Address, why)
		}
	}
	return nil
}

// CheckDeletion returns ErrBroken if the cleanup of a deleted Service is blocked by a load balancer in ERROR that this
// cluster does not manage. Octavia rejects every change to that load balancer until its owner repairs it.
func CheckDeletion(desired tree.Desired, actual tree.Actual) error {
	pl := newPlanner(desired, actual)
	planners := []*planner{pl}
	for i := range actual.Former {
		planners = append(planners, pl.plannerForPreviousBalancer(i))
	}
	for _, each := range planners {
		if each.balancer != nil && !each.deletesBalancerWithService() && each.needsExternalRepair() && each.usesBalancer() {
			return fmt.Errorf("load balancer %s %w", each.balancer.Label(), ErrBroken)
		}
	}
	return nil
}

// usesBalancer reports whether the Service has a tag, a listener or a pool on the load balancer.
func (pl *planner) usesBalancer() bool {
	return slices.ContainsFunc(pl.balancer.Tags, pl.isOwnName) || len(pl.ownListeners()) > 0 || slices.ContainsFunc(pl.pools, pl.ownsPool)
}
