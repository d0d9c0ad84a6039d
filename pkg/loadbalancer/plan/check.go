package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/tree"
)

// ConflictError means that another Service's listener has a port that this Service wants.
type ConflictError struct {
	Key      tree.Key
	Balancer string
	// Holders are the Services that have it, by the names of their load balancers; empty if the listener has no owner.
	Holders []string
}

func (e *ConflictError) Error() string {
	holder := "a listener that no Service owns"
	if len(e.Holders) > 0 {
		holder = strings.Join(e.Holders, ", ")
	}
	return fmt.Sprintf("port %s of load balancer %s belongs to %s: use a different port in this Service", e.Key, e.Balancer, holder)
}

// ErrBroken means that a load balancer which is not ours is in ERROR.
var ErrBroken = errors.New("is in ERROR; only its owner can repair it")

// Check reports everything that Plan leaves undone, because it must not be done or cannot be, joined;
// nil if the plan reaches the desired state. With any of them the plan stays safe to apply; with
// ErrBroken it is empty.
func Check(desired tree.Desired, actual tree.Actual) error {
	switch v := newView(desired, actual); {
	case desired.Gone:
		return nil
	case v.needsCreate():
		return cloud.Join(v.checkVIPs(), v.addressActions().Problem)
	case v.broken():
		return fmt.Errorf("load balancer %s %w", v.balancer.Label(), ErrBroken)
	default:
		return cloud.Join(append(v.checkKeys(), v.addressActions().Problem)...)
	}
}

func (v *view) checkKeys() []error {
	var problems []error
	for i := range v.desired.Balancer.Listeners {
		key := v.desired.Balancer.Listeners[i].Key()
		if at := v.balancer.Listener(key); at != nil && !v.usable(at) {
			problems = append(problems, &ConflictError{Key: key, Balancer: v.balancer.Label(), Holders: v.servicesOf(at.Tags, at.Name)})
		}
	}
	return problems
}

// checkVIPs returns an error if the load balancer would be created with an address that is denied to the Service.
func (v *view) checkVIPs() error {
	for _, vip := range v.desired.Balancer.VIPs() {
		if why := v.actual.Claims.To[vip.Address].Denied; why != "" {
			return fmt.Errorf("address %s: %s", vip.Address, why)
		}
	}
	return nil
}

// Recreates reports whether the plan deletes and recreates the load balancer.
//
// Deprecated: The controller does not use it. Inspect the steps of the plan instead.
func Recreates(desired tree.Desired, actual tree.Actual) bool {
	return newView(desired, actual).recreate()
}

// CheckDeletion returns ErrBroken if a deleted Service still has parts on a load balancer in ERROR that is not
// ours: only its owner can repair it, and it refuses every change.
func CheckDeletion(desired tree.Desired, actual tree.Actual) error {
	v := newView(desired, actual)
	views := []*view{v}
	for i := range actual.Former {
		views = append(views, v.formerView(i))
	}
	for _, on := range views {
		if on.balancer != nil && !on.deletesBalancer() && on.broken() && on.usesBalancer() {
			return fmt.Errorf("load balancer %s %w", on.balancer.Label(), ErrBroken)
		}
	}
	return nil
}

// usesBalancer reports whether the Service has something on the load balancer.
func (v *view) usesBalancer() bool {
	return slices.ContainsFunc(v.balancer.Tags, v.isName) || len(v.ownListeners()) > 0 || slices.ContainsFunc(v.pools, v.ownsPool)
}
