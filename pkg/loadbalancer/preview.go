package loadbalancer

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/spec"
)

// Preview describes the changes that a reconcile would make for one Service.
type Preview struct {
	Service owner.Service
	// BalancerID is the load balancer that the Service has, or "".
	BalancerID string
	Steps      []step.Step
	// Notices are messages about settings that have no effect. Err explains why the Service cannot be reconciled.
	Notices []string
	Err     error
	// Warnings has the same messages as Notices, each with its event reason.
	Warnings []spec.Notice
	// HeldBack describes invalid values that block only their own setting, not the whole Service. Each is also in Notices.
	HeldBack error
	// Repair describes how a broken load balancer is handled, or why a working one is being replaced. Otherwise it is empty.
	Repair string
}

// Plan is a dry run. It returns a Preview for each Service that this controller would reconcile or clean up, sorted by
// namespace and name. It changes nothing, and costs a few list calls plus one call for each pool.
func (c *Controller) Plan(ctx context.Context) ([]Preview, error) {
	return c.planOf(ctx, c.listServices())
}

// PlanOnce is like Plan, but covers only the given Services and is about a second faster. The Controller must not be
// used for anything else.
func (c *Controller) PlanOnce(ctx context.Context, services []*v1.Service) ([]Preview, error) {
	c.inventory.Once = true
	return c.planOf(ctx, services)
}

func (c *Controller) planOf(ctx context.Context, services []*v1.Service) ([]Preview, error) {
	began := time.Now()
	cluster, err := c.identity.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	services = slices.DeleteFunc(slices.Clone(services), func(s *v1.Service) bool {
		awaitsCleanUp := s.Spec.LoadBalancerClass == nil && helpers.HasLBFinalizer(s)
		return !assign.Wants(s) && !leftBehind(s) && !awaitsCleanUp
	})
	slices.SortFunc(services, func(a, b *v1.Service) int { return strings.Compare(keyOf(a), keyOf(b)) })
	listed := c.services.now()
	previews := make([]Preview, len(services))
	workqueue.ParallelizeUntil(ctx, workers, len(services), func(i int) {
		state := c.newServiceState(services[i])
		q := c.newKubeState(state, cluster, listed, c.readMembers(ctx, state.service), began)
		q.leaving = !assign.Wants(state.service)
		previews[i] = c.preview(ctx, state, q)
	})
	return previews, context.Cause(ctx)
}

func (c *Controller) preview(ctx context.Context, state *serviceState, q kubeState) Preview {
	p := Preview{Service: spec.ServiceOf(q.Service)}
	observed, err := c.observeOnce(ctx, state, q)
	if observed != nil {
		p.BalancerID = observed.balancerID()
	}
	if err != nil {
		p.Err = err
		return p
	}
	if !q.leaving {
		p.HeldBack = observed.intent.HeldBack()
		c.assess(ctx, state, observed)
		if p.Repair = observed.progress; observed.broken != nil {
			p.Repair = observed.broken.Error()
		}
	}
	p.Warnings = observed.notices
	for _, n := range observed.notices {
		p.Notices = append(p.Notices, n.Message)
	}
	if observed.plannable() {
		p.Steps = observed.steps()
	} else {
		p.Steps = slices.Concat(observed.essentials())
	}
	p.Steps = slices.Concat(p.Steps, lists.Map(observed.unusedStandby(), deleteStandby), observed.repair.steps())
	if observed.repair.Action != repair.Keep {
		observed.broken = nil // the planned steps repair the load balancer
	}
	p.Err = observed.problem()
	return p
}

// CheckDeletion checks whether it is safe to delete a Service's load balancer manually. It returns nil if the
// controller would restore every Service on it with the same address, and without allowing additional clients.
func (c *Controller) CheckDeletion(ctx context.Context, service *v1.Service) error {
	cluster, err := c.identity.Cluster(ctx)
	if err != nil {
		return err
	}
	state := c.newServiceState(service)
	observed, err := c.observeOnce(ctx, state, c.newKubeState(state, cluster, c.services.now(), c.readMembers(ctx, service), time.Now().Add(-maxListAge)))
	switch {
	case err != nil:
		return err
	case observed.actual.Balancer == nil || !observed.hasJoined():
		return errNotOurs
	}
	all, err := c.observeSharers(ctx, observed)
	if err != nil {
		return err
	}
	if exposed := lists.Find(all, (*observation).exposed); exposed != nil {
		return notServed(exposed, errors.New("it is internal, and cannot share a load balancer that has a floating IP"))
	}
	asked, err := c.decide(ctx, state, observed, all, true)
	if err == nil && asked.Action == repair.Keep {
		return asked.replacement.harm
	}
	return err
}

// observeOnce returns the actual and desired state that the first iteration of ensure or cleanUp would compute.
func (c *Controller) observeOnce(ctx context.Context, state *serviceState, q kubeState) (*observation, error) {
	desire := c.buildDesiredState
	if q.leaving {
		desire = c.buildCleanupState
	} else if err := c.invalidAndNew(q); err != nil {
		return nil, err
	}
	observed, err := c.observe(ctx, state, q)
	if err != nil {
		return nil, err
	}
	return observed, desire(ctx, state, observed)
}
