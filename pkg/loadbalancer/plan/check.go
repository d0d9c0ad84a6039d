package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"underlay/internal/text"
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

// SharingError means that the load balancer cannot serve this Service, too.
type SharingError struct{ Balancer, Why string }

func (e *SharingError) Error() string {
	return fmt.Sprintf("load balancer %s cannot be shared: %s", e.Balancer, e.Why)
}

// BrokenError means that a load balancer which is not ours is in ERROR.
type BrokenError struct{ Balancer string }

func (e *BrokenError) Error() string {
	return fmt.Sprintf("load balancer %s is in ERROR; only its owner can repair it", e.Balancer)
}

// ImmutableError means that Octavia cannot change this field of an existing
// load balancer. Everything else is applied.
type ImmutableError struct{ Balancer, Field, Desired, Actual string }

func (e *ImmutableError) Error() string {
	return fmt.Sprintf("%s of load balancer %s stays %q: Octavia cannot change it to %q; delete and recreate the Service to apply the change",
		e.Field, e.Balancer, text.Short(e.Actual), text.Short(e.Desired))
}

// AddressError means that the wanted floating IP (Address "": any) is not
// available, or that the current one cannot be removed. Everything else is applied.
type AddressError struct{ Address, Why string }

func (e *AddressError) Error() string {
	return fmt.Sprintf("%s: %s", strings.TrimSpace("floating IP "+e.Address), e.Why)
}

// Check reports everything that Plan leaves undone, because it must not be done or cannot be: the errors above, joined;
// nil if the plan reaches the desired state. With any of them the plan stays safe to apply; with a SharingError or
// BrokenError it is empty.
func Check(desired tree.Desired, actual tree.Actual) error {
	v := newView(desired, actual)
	if desired.Gone {
		return nil
	}
	if v.balancer == nil {
		return errors.Join(v.checkAddress()...)
	}
	name := v.label()
	switch {
	case v.unshareable():
		return &SharingError{name, "sharing requires tags, which need Octavia API 2.5"}
	case v.full():
		return &SharingError{name, fmt.Sprintf("it already serves %s, and max-shared-lb is %d", strings.Join(v.others, ", "), v.desired.MaxShared)}
	case v.broken():
		return &BrokenError{name}
	case v.recreate():
		return errors.Join(v.checkAddress()...)
	}
	problems := append(v.checkKeys(), v.checkImmutable()...)
	return errors.Join(append(problems, v.checkAddress()...)...)
}

func (v *view) checkKeys() []error {
	var problems []error
	for i := range v.desired.Balancer.Listeners {
		key := v.desired.Balancer.Listeners[i].Key()
		if at := v.balancer.Listener(key); at != nil && !v.usable(at) {
			problems = append(problems, &ConflictError{Key: key, Balancer: v.label(), Holders: v.servicesOf(at.Tags, at.Name)})
		}
	}
	return problems
}

// checkImmutable compares the explicitly requested settings. It skips the subnet, which is often discovered and not
// requested.
func (v *view) checkImmutable() []error {
	if !v.actual.Owned {
		return nil
	}
	want, have := &v.desired.Balancer, v.balancer
	var problems []error
	compare := func(field, desired, actual string) {
		if desired != "" && actual != "" && desired != actual {
			problems = append(problems, &ImmutableError{v.label(), field, desired, actual})
		}
	}
	compare("the provider", want.Provider, have.Provider)
	compare("the flavor", want.FlavorID, have.FlavorID)
	compare("the availability zone", want.AvailabilityZone, have.AvailabilityZone)
	compare("the VIP address", want.VIP.Address, have.VIP.Address)
	compare("the VIP port", want.VIP.PortID, have.VIP.PortID)
	if want.AdditionalVIPs != nil && have.AdditionalVIPs != nil {
		compare("the number of VIPs", fmt.Sprint(1+len(want.AdditionalVIPs)), fmt.Sprint(1+len(have.AdditionalVIPs)))
	}
	return problems
}

func (v *view) checkAddress() []error {
	intent, current := v.desired.FloatingIP, v.currentAddress()
	var problem *AddressError
	switch {
	case intent == nil:
		problem = v.checkInternal(current)
	case current == nil && !v.ownsBalancer():
		if intent.Address != "" {
			problem = &AddressError{intent.Address, "it is not attached: " + reasonNotOwner}
		}
	case current == nil || intent.Address != "" && intent.Address != current.Address:
		problem = v.checkWanted(intent, current)
	}
	if problem == nil {
		return nil
	}
	return []error{problem}
}

// checkInternal checks a floating IP that is attached although the Service wants none.
func (v *view) checkInternal(current *tree.FloatingIP) *AddressError {
	if current == nil || !v.actual.Owned || v.mayRemoveFloatingIP() {
		return nil
	}
	return &AddressError{current.Address, "it stays attached although the Service is internal: " + v.keepAddressReason()}
}

// checkWanted checks a wanted address that is not on the VIP.
func (v *view) checkWanted(intent *tree.DesiredFloatingIP, current *tree.FloatingIP) *AddressError {
	if current != nil && !v.mayRemoveFloatingIP() {
		return &AddressError{intent.Address, fmt.Sprintf("%s stays attached: %s", current.Address, v.keepAddressReason())}
	}
	found := v.candidate(intent)
	switch {
	case found == nil && intent.BlockedReason != "":
		return &AddressError{intent.Address, intent.BlockedReason}
	case found != nil && !v.movable(found):
		return &AddressError{found.Address, "it is in use on port " + found.PortID}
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

// HasLeftovers reports whether the cloud still has anything of a deleted Service.
// While it does, the finalizer must stay.
func HasLeftovers(desired tree.Desired, actual tree.Actual) bool {
	desired.Gone = true
	v := newView(desired, actual)
	if len(actual.Certificates) > 0 {
		return true
	}
	switch {
	case v.deleting != nil:
		return v.deleting.Provisioning != tree.Deleted || len(v.deleteService()) > 0
	case v.balancer != nil && (v.deletesBalancer() || v.broken() && v.usesBalancer()):
		return true
	}
	return len(v.deleteService()) > 0
}

// Recreates reports whether the plan deletes and recreates the load balancer.
func Recreates(desired tree.Desired, actual tree.Actual) bool {
	return newView(desired, actual).recreate()
}

// CheckDeletion returns a BrokenError if a deleted Service still has parts on a load balancer in ERROR that is not
// ours: only its owner can repair it, and it refuses every change.
func CheckDeletion(desired tree.Desired, actual tree.Actual) error {
	v := newView(desired, actual)
	views := []*view{v}
	for i := range actual.Former {
		views = append(views, v.formerView(i))
	}
	for _, on := range views {
		if on.balancer != nil && !on.deletesBalancer() && on.broken() && on.usesBalancer() {
			return &BrokenError{on.label()}
		}
	}
	return nil
}

// usesBalancer reports whether the Service has something on the load balancer.
func (v *view) usesBalancer() bool {
	return slices.ContainsFunc(v.balancer.Tags, v.isName) ||
		slices.ContainsFunc(v.balancer.Listeners, func(l tree.Listener) bool { return v.ownsListener(&l) }) ||
		slices.ContainsFunc(v.pools, v.ownsPool)
}
