package loadbalancer

import (
	"errors"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/balancertest"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/report"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

var errTest = errors.New("injected error")

// sharedFixture holds the observations of a balancertest.Shared.
type sharedFixture struct {
	old, next    *tree.Balancer
	owner, guest *observe.Observation
	reconcile    *reconcile
	// cloud is set by newController.
	cloud *cloudtest.Cloud
}

func newSharedFixture() *sharedFixture {
	s := balancertest.NewShared()
	f := &sharedFixture{old: s.Old, next: s.Next, owner: newObservation(s.Owner, s.Services()), guest: newObservation(s.Guest, s.Services())}
	c := &Controller{observer: observe.New(observe.Options{}), reports: report.New(report.Options{})}
	f.reconcile = newReconcile(c.newServiceState(f.owner.Kube.Service), request{})
	return f
}

func newObservation(s balancertest.Service, all []*v1.Service) *observe.Observation {
	return &observe.Observation{
		Kube: observe.KubeState{Input: s.Input, Services: all}, Assigned: s.Assigned, Actual: s.Actual, Desired: s.Desired,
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

// newController returns a controller that is not running. Its cloud has networks, but not the fixture's load balancers.
func (f *sharedFixture) newController(t *testing.T) *Controller {
	t.Helper()
	f.cloud = cloudtest.New(simulator.Options{})
	api := cloudtest.Client(t, f.cloud, openstack.New, openstack.Options{})
	nodes := func() []*v1.Node { return f.owner.Kube.Nodes }
	services := func() []*v1.Service { return f.owner.Kube.Services }
	return New(api, nil, nil, nodes, services, Options{})
}

func (cases sharedCases[T]) runWithController(t *testing.T, result func(*testing.T, *sharedFixture, *Controller) T) {
	t.Helper()
	balancertest.Cases[sharedFixture, T](cases).Run(t, func(t *testing.T) (*sharedFixture, func() T) {
		f := newSharedFixture()
		subject := f.newController(t)
		return f, func() T { return result(t, f, subject) }
	})
}
