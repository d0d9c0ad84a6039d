package loadbalancer

import (
	"context"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
)

// Preview is what would be done for one Service.
type Preview struct {
	Service owner.Service
	Steps   []step.Step
	// Notices are about settings without effect, Err is why the Service is not served.
	Notices []string
	Err     error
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
		return !assign.Wants(s) && !leftBehind(s) && (s.Spec.LoadBalancerClass != nil || !helpers.HasLBFinalizer(s))
	})
	slices.SortFunc(services, func(a, b *v1.Service) int { return strings.Compare(keyOf(a), keyOf(b)) })
	previews := make([]Preview, len(services))
	workqueue.ParallelizeUntil(ctx, workers, len(services), func(i int) {
		r := c.newReconcile(c.newRecord(services[i]), request{}, !assign.Wants(services[i]))
		r.cluster, r.since = cluster, began
		previews[i] = r.preview(ctx)
	})
	return previews, context.Cause(ctx)
}

func (r *reconcile) preview(ctx context.Context) Preview {
	p := Preview{Service: spec.ServiceOf(r.service)}
	r.readMembers(ctx)
	if p.Err = r.invalidAndNew(); p.Err != nil {
		return p
	}
	seen, err := r.observe(ctx)
	if p.Err = err; err != nil {
		return p
	}
	for _, n := range seen.notices {
		p.Notices = append(p.Notices, n.Message)
	}
	if seen.plannable() {
		if seen.needsRepair() && r.intact(seen) {
			seen.kept = r.whyKept(seen.actual.Balancer, false)
		}
		p.Steps = seen.steps()
	} else {
		p.Steps = slices.Concat(seen.essentials())
	}
	p.Err = seen.problem()
	return p
}
