package replace

import (
	"context"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/telemetry"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Observer is the part of observe.Observer that a Replacer uses.
type Observer interface {
	ObserveNeighbor(context.Context, *observe.Observation, *v1.Service) (*observe.Observation, error)
	SimulateDeletion(context.Context, *observe.Observation, observe.Deletion) (*observe.Observation, error)
	SimulateSharing(context.Context, *observe.Observation, tree.Balancer) (*observe.Observation, error)
	SimulateManagedGroup(context.Context, *observe.Observation) (*observe.Observation, error)
	ReadTraffic(ctx context.Context, b *tree.Balancer, fresh bool) repair.Traffic
	ReadMemberStatuses(context.Context, *tree.Balancer) (map[string][]tree.Member, error)
	FindSLAACAddress(context.Context, *tree.Balancer) (string, error)
}

// Options are the settings and the sources of a Replacer.
type Options struct {
	Config    config.LoadBalancer
	Observer  Observer
	Inventory *inventory.Inventory
	Events    *telemetry.DedupRecorder
	// Wake requests a reconcile of the Service with this namespace/name. It must not block.
	Wake func(service string)
	// PendingTimeout limits each background wait for a PENDING load balancer.
	PendingTimeout time.Duration
}

// Replacer plans failovers and replacements. It waits for Octavia in the background, so that the serving load balancer
// still gets member updates while another is created or deleted. It is safe for concurrent use.
type Replacer struct {
	options   Options
	observer  Observer
	inventory *inventory.Inventory
	events    *telemetry.DedupRecorder
	limiter   *createLimiter

	// activeWaitKeys is the set of running waits, so that requeueWhenNotPending does not start the same wait twice. Its keys
	// are "<Service> <load balancer ID>".
	activeWaitKeys sync.Map
	waits          sync.WaitGroup
}

// New returns a Replacer. It makes no API call.
func New(o Options) *Replacer {
	return &Replacer{options: o, observer: o.Observer, inventory: o.Inventory, events: o.Events, limiter: newCreateLimiter(o.Wake)}
}

// Wait returns when all background waits have ended. Each ends with the context of the call that started it.
func (p *Replacer) Wait() { p.waits.Wait() }

func keyOf(service *v1.Service) string { return spec.ServiceOf(service).String() }

// requeueWhenNotPending waits in the background until b leaves its PENDING state, and then enqueues the Service.
func (p *Replacer) requeueWhenNotPending(ctx context.Context, service string, b *tree.Balancer) {
	if !b.Provisioning.Pending() {
		return
	}
	if _, waiting := p.activeWaitKeys.LoadOrStore(service+" "+b.ID, true); waiting {
		return
	}
	p.waits.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, p.options.PendingTimeout)
		defer cancel()
		_, err := p.inventory.Await(ctx, b.ID, inventory.Unknown)
		if p.activeWaitKeys.Delete(service + " " + b.ID); err == nil {
			p.options.Wake(service)
		}
	})
}
