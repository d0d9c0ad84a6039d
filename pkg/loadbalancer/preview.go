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

// Preview is what would be done for one Service.
type Preview struct {
	Service owner.Service
	// BalancerID is the load balancer that the Service has, or "".
	BalancerID string
	Steps      []step.Step
	// Notices are about settings without effect, Err is why the Service is not served.
	Notices []string
	Err     error
	// Warnings are the notices with the reasons of their events.
	Warnings []spec.Notice
	// HeldBack has the values that cannot be read, and hold back only their own settings. Each has a notice too.
	HeldBack error
	// Repair says what becomes of a load balancer that is broken or is being replaced; "" for any other.
	Repair string
}

// Plan is the dry run: for each Service that this controller serves or is to clean up after, by name, what would be
// done now. It changes nothing, and costs a few lists and a call for each pool.
func (c *Controller) Plan(ctx context.Context) ([]Preview, error) {
	return c.planOf(ctx, c.listServices())
}

// PlanOnce is Plan for some Services, by a Controller that is used for nothing else. It is a second quicker.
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
		rec := c.newRecord(services[i])
		q := c.newQuery(rec, cluster, listed, c.readMembers(ctx, rec.service), began)
		q.leaving = !assign.Wants(rec.service)
		previews[i] = c.preview(ctx, rec, q)
	})
	return previews, context.Cause(ctx)
}

func (c *Controller) preview(ctx context.Context, rec *record, q query) Preview {
	p := Preview{Service: spec.ServiceOf(q.Service)}
	seen, err := c.observeOnce(ctx, rec, q)
	if seen != nil {
		p.BalancerID = seen.balancerID()
	}
	if err != nil {
		p.Err = err
		return p
	}
	if !q.leaving {
		p.HeldBack = seen.intent.HeldBack()
		c.assess(ctx, rec, seen)
		if p.Repair = seen.progress; seen.broken != nil {
			p.Repair = seen.broken.Error()
		}
	}
	p.Warnings = seen.notices
	for _, n := range seen.notices {
		p.Notices = append(p.Notices, n.Message)
	}
	if seen.plannable() {
		p.Steps = seen.steps()
	} else {
		p.Steps = slices.Concat(seen.essentials())
	}
	p.Steps = slices.Concat(p.Steps, lists.Map(seen.unusedStandby(), deleteStandby), seen.repair.steps())
	if seen.repair.Action != repair.Keep {
		seen.broken = nil // the steps repair it
	}
	p.Err = seen.problem()
	return p
}

// CheckDeletion is a dry run for deleting a Service's load balancer by hand. It returns nil if every Service on it would
// be served again, at its address and to no more clients.
func (c *Controller) CheckDeletion(ctx context.Context, service *v1.Service) error {
	cluster, err := c.identity.Cluster(ctx)
	if err != nil {
		return err
	}
	rec := c.newRecord(service)
	seen, err := c.observeOnce(ctx, rec, c.newQuery(rec, cluster, c.services.now(), c.readMembers(ctx, service), time.Now().Add(-maxListAge)))
	switch {
	case err != nil:
		return err
	case seen.actual.Balancer == nil || !seen.hasJoined():
		return errNotOurs
	}
	all, err := c.observeSharers(ctx, seen)
	if err != nil {
		return err
	}
	if exposed := lists.Find(all, (*observation).exposed); exposed != nil {
		return notServed(exposed, errors.New("it is internal, and cannot share a load balancer that has a floating IP"))
	}
	asked, err := c.decide(ctx, rec, seen, all, true)
	if err == nil && asked.Action == repair.Keep {
		return asked.blueprint.harm
	}
	return err
}

// observeOnce returns the observation of the first round of serve or remove.
func (c *Controller) observeOnce(ctx context.Context, rec *record, q query) (*observation, error) {
	desire := c.desireServed
	if q.leaving {
		desire = c.desireRemoved
	} else if err := c.invalidAndNew(q); err != nil {
		return nil, err
	}
	seen, err := c.observe(ctx, rec, q)
	if err != nil {
		return nil, err
	}
	return seen, desire(ctx, rec, seen)
}
