package report

import (
	"errors"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"underlay/internal/telemetry"
	"underlay/internal/testing/balancertest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

var errTest = errors.New("injected error")

// sharedFixture holds the observations of a balancertest.Shared.
type sharedFixture struct {
	old, next    *tree.Balancer
	owner, guest *observe.Observation
}

func newSharedFixture() *sharedFixture {
	s := balancertest.NewShared()
	return &sharedFixture{old: s.Old, next: s.Next, owner: newObservation(s.Owner, s.Services()), guest: newObservation(s.Guest, s.Services())}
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

// newReporter returns a Reporter for the Service, with an API server that has the objects in stored.
func newReporter(service *v1.Service, stored ...runtime.Object) *Reporter {
	events := telemetry.NewDedupRecorder(nil, telemetry.EventLifetime)
	return New(Options{Kubernetes: kubetest.NewAPI(stored...), Events: events}).NewReporter(service)
}
