package observe

import (
	"errors"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/balancertest"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

var errTest = errors.New("injected error")

// sharedFixture holds the observations of a balancertest.Shared.
type sharedFixture struct {
	old, next    *tree.Balancer
	owner, guest *Observation
	// cloud is set by newObserver.
	cloud *cloudtest.Cloud
}

func newSharedFixture() *sharedFixture {
	s := balancertest.NewShared()
	return &sharedFixture{old: s.Old, next: s.Next, owner: newObservation(s.Owner, s.Services()), guest: newObservation(s.Guest, s.Services())}
}

func newObservation(s balancertest.Service, all []*v1.Service) *Observation {
	return &Observation{
		Kube: KubeState{Input: s.Input, Services: all}, Assigned: s.Assigned, Actual: s.Actual, Desired: s.Desired,
		ReliableValues: plan.Certain{Members: true, Ranges: true}, Health: health.Status{InEffect: s.Actual.Balancer},
	}
}

type sharedCases[T comparable] balancertest.Cases[sharedFixture, T]

func (cases sharedCases[T]) run(t *testing.T, result func(*sharedFixture) T) {
	t.Helper()
	balancertest.Cases[sharedFixture, T](cases).Run(t, func(*testing.T) (*sharedFixture, func() T) {
		f := newSharedFixture()
		return f, func() T { return result(f) }
	})
}

// newObserver returns an Observer whose cloud has networks, but not the fixture's load balancers.
func (f *sharedFixture) newObserver(t *testing.T) *Observer {
	t.Helper()
	f.cloud = cloudtest.New(simulator.Options{})
	api := cloudtest.Client(t, f.cloud, openstack.New, openstack.Options{})
	return New(Options{Cloud: api, Inventory: inventory.New(api), Census: &certificates.Census{}})
}

func (cases sharedCases[T]) runWithObserver(t *testing.T, result func(*testing.T, *sharedFixture, *Observer) T) {
	t.Helper()
	balancertest.Cases[sharedFixture, T](cases).Run(t, func(t *testing.T) (*sharedFixture, func() T) {
		f := newSharedFixture()
		subject := f.newObserver(t)
		return f, func() T { return result(t, f, subject) }
	})
}
