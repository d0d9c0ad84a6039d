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
	return fmt.Sprintf("port %s of load balancer %s belongs to %s: give this Service another port", e.Key, e.Balancer, holder)
}

// ErrBroken means that a load balancer which is not ours is in ERROR.
var ErrBroken = errors.New("is in ERROR; only its owner can repair it")

// addressError says why the wanted floating IP ("": any) is not available, or the current one cannot be removed.
func addressError(address, why string) error {
	return fmt.Errorf("%s: %s", strings.TrimSpace("floating IP "+address), why)
}

// Check reports everything that Plan leaves undone, because it must not be done or cannot be, joined;
// nil if the plan reaches the desired state. With any of them the plan stays safe to apply; with
// ErrBroken it is empty.
func Check(desired tree.Desired, actual tree.Actual) error {
	switch v := newView(desired, actual); {
	case desired.Gone:
		return nil
	case v.needsCreate():
		return v.checkAddress()
	case v.broken():
		return fmt.Errorf("load balancer %s %w", v.balancer.Label(), ErrBroken)
	default:
		return cloud.Join(append(v.checkKeys(), v.checkAddress())...)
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

func (v *view) checkAddress() error {
	intent, current := v.desired.FloatingIP, v.currentAddress()
	switch {
	case intent == nil && current != nil && v.actual.Owned && !v.mayRemoveFloatingIP():
		return addressError(current.Address, "it stays attached although the Service is internal: "+v.keepAddressReason())
	case intent == nil, current != nil && (intent.Address == "" || intent.Address == current.Address):
		return nil
	case current != nil && !v.mayRemoveFloatingIP():
		return addressError(intent.Address, fmt.Sprintf("%s stays attached: %s", current.Address, v.keepAddressReason()))
	case current == nil && intent.Withheld != "":
		return addressError(intent.Address, "it is not attached: "+intent.Withheld)
	case !v.ownsBalancer() && intent.Address != "":
		return addressError(intent.Address, "it is not attached: "+reasonNotOwner)
	case !v.ownsBalancer():
		return nil
	}
	switch found := v.candidate(intent); {
	case found == nil && intent.BlockedReason != "":
		return addressError(intent.Address, intent.BlockedReason)
	case found != nil && !v.movable(found):
		return addressError(found.Address, "it is in use on port "+found.PortID)
	}
	return nil
}

const reasonNotOwner = "this Service does not own the load balancer"

func (v *view) keepAddressReason() string {
	if len(v.others) == 0 {
		return reasonNotOwner
	}
	return "the load balancer serves other Services, too: " + strings.Join(v.others, ", ")
}

// Recreates reports whether the plan deletes and recreates the load balancer.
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
