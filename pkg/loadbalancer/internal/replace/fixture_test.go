package replace

import (
	"errors"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/internal/testing/balancertest"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

var errTest = errors.New("injected error")

// sharedFixture holds the observations of a balancertest.Shared.
type sharedFixture struct {
	old, next    *tree.Balancer
	owner, guest *observe.Observation
	// rs describes a replacement with the same settings, and repair is the owner's assessment.
	rs       *replacementSpec
	repair   *Assessment
	history  *History
	backoffs memoryBackoffs
	// cloud is set by newReplacer.
	cloud *cloudtest.Cloud
}

func newSharedFixture() *sharedFixture {
	s := balancertest.NewShared()
	f := &sharedFixture{old: s.Old, next: s.Next, owner: newObservation(s.Owner, s.Services()), guest: newObservation(s.Guest, s.Services())}
	all := sharingServices{f.owner, f.guest}
	f.rs = &replacementSpec{old: f.old, inEffect: f.old, services: all, balancer: all.replacementWithoutListeners(), desired: lists.Map(all, desiredOnReplacement)}
	f.history = &History{}
	f.repair = &Assessment{observed: f.owner, history: f.history, replacement: f.rs, leadsReplacement: true}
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

// memoryBackoffs holds back the steps that are backing off in a retry.Memory.
type memoryBackoffs struct{ retry.Memory }

func (b *memoryBackoffs) Check(_ *observe.Observation, s step.Step) error { return b.StepHeld(s) }
func (b *memoryBackoffs) Held(s step.Step) (int, error)                   { return 0, b.StepHeld(s) }

func (b *memoryBackoffs) Runnable(observed *observe.Observation, steps []step.Step) ([]step.Step, error) {
	run, failures := plan.Runnable(steps, &observed.Actual, b.StepHeld)
	return run, cloud.Join(failures...)
}

func (f *sharedFixture) planner(p *Replacer) *jobPlanner {
	return &jobPlanner{replacer: p, assessment: f.repair, backoffs: &f.backoffs}
}

// newReplacer returns a Replacer whose cloud has networks, but not the fixture's load balancers.
func (f *sharedFixture) newReplacer(t *testing.T) *Replacer {
	t.Helper()
	f.cloud = cloudtest.New(simulator.Options{})
	api := cloudtest.Client(t, f.cloud, openstack.New, openstack.Options{})
	listed, nodes := inventory.New(api), func() []*v1.Node { return f.owner.Kube.Nodes }
	observer := observe.New(observe.Options{Cloud: api, Inventory: listed, Census: &certificates.Census{}, Nodes: nodes})
	return New(Options{Observer: observer, Inventory: listed, Wake: func(string) {}, PendingTimeout: time.Hour})
}

func (cases sharedCases[T]) runWithReplacer(t *testing.T, result func(*testing.T, *sharedFixture, *Replacer) T) {
	t.Helper()
	balancertest.Cases[sharedFixture, T](cases).Run(t, func(t *testing.T) (*sharedFixture, func() T) {
		f := newSharedFixture()
		subject := f.newReplacer(t)
		return f, func() T { return result(t, f, subject) }
	})
}
