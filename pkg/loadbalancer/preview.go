package loadbalancer

import (
	"context"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/telemetry"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/identity"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/internal/replace"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Preview describes the changes that a reconcile would make for one Service.
type Preview struct {
	Service owner.Service
	// BalancerID is the load balancer that the Service has, or "".
	BalancerID string
	Steps      []step.Step
	// Notices are warnings for the user, for example about settings that have no effect.
	Notices []string
	// Err explains why the Service cannot be reconciled, or is nil.
	Err error
	// InvalidErr is the part of Err that describes invalid settings.
	InvalidErr error
	// Warnings has the same messages as Notices, each with its event reason.
	Warnings []spec.Notice
	// HeldBack describes invalid settings that are skipped while the rest of the Service is applied. Each is also in
	// Notices.
	HeldBack error
	// RecreationErr explains why the Service would be refused if it were deleted and created again, or is nil. Only Plan
	// sets it.
	RecreationErr error
	// Clients has the clients that each port is meant to admit. It is nil if invalid settings leave that open.
	Clients map[tree.Key]access.Admission
	// Members has the members that each port is meant to have. It lacks the ports whose members are left as they are, and is
	// nil if invalid settings leave the members open.
	Members map[tree.Key][]tree.Member
	// NeverStarted is true if the load balancer went to ERROR while it was being created.
	NeverStarted bool
	// ClientLimit is the value of tree.Desired.ClientLimit.
	ClientLimit string
	// Repair describes how a broken load balancer is handled, or why a working one is being replaced. Otherwise it is empty.
	Repair string
}

// Previewer plans without writes, for the command-line tool.
type Previewer struct {
	identity  *identity.Source
	inventory *inventory.Inventory
	observer  *observe.Observer
	replacer  *replace.Replacer
	services  *serviceLister
	states    *stateStore
}

// PreviewSources are what a Previewer reads. The last three are like the arguments of New.
type PreviewSources struct {
	Cloud        cloudapi.Reader
	Certificates cloudapi.CertificateReader
	Kubernetes   kubernetes.Interface

	ReadUID  func(context.Context) (string, error)
	Nodes    func() []*v1.Node
	Services func() []*v1.Service
}

// NewPreviewer returns a Previewer that plans as a Controller with these options would. It makes no API call.
func NewPreviewer(from PreviewSources, o Options) *Previewer {
	v := &Previewer{inventory: inventory.New(from.Cloud), services: &serviceLister{list: from.Services}, states: &stateStore{}}
	v.identity = &identity.Source{Name: o.ClusterName, ReadUID: from.ReadUID, Services: from.Services, Inventory: v.inventory}
	v.observer = observe.New(observe.Options{
		Config: o.Config, Classes: o.Classes, ClusterCIDRs: o.ClusterCIDRs,
		Cloud: from.Cloud, Inventory: v.inventory, Kubernetes: from.Kubernetes, Nodes: from.Nodes,
		Endpoints: withGatedPodsReady(from.Kubernetes, o.Endpoints), LocalEndpoints: o.LocalEndpoints,
		Certificates: from.Certificates, Secrets: o.Secrets, Census: &certificates.Census{Barbican: from.Certificates},
	})
	v.replacer = replace.New(replace.Options{
		Config: o.Config, Observer: v.observer, Inventory: v.inventory, Events: telemetry.NewDedupRecorder(nil, telemetry.EventLifetime),
		Wake: func(string) {},
	})
	return v
}

type endpointsLister = func(context.Context, *v1.Service) ([]*discovery.EndpointSlice, error)

// withGatedPodsReady returns a lister in whose results the pods that wait only for their readiness gate are ready. A
// Previewer does not watch pods, so it reads them from the API server. The result is nil if list is.
func withGatedPodsReady(client kubernetes.Interface, list endpointsLister) endpointsLister {
	if list == nil {
		return nil
	}
	return func(ctx context.Context, service *v1.Service) ([]*discovery.EndpointSlice, error) {
		all, err := list(ctx, service)
		if err != nil {
			return nil, err
		}
		return readiness.WithGatedPodsReady(ctx, client, service, all)
	}
}

// Plan is a dry run. It returns a Preview for each Service that this controller would reconcile or clean up, sorted by
// namespace and name. It changes nothing, and costs a few list calls plus one call for each pool.
func (v *Previewer) Plan(ctx context.Context) ([]Preview, error) {
	return v.previewServices(ctx, v.services.list(), true)
}

// PlanOnce is like Plan, but covers only the given Services. It is for a process that plans once and exits.
//
// Do not use the Previewer afterwards. PlanOnce skips a wait of up to a second that is needed to cache listeners and
// pools safely, so later reads could be stale.
func (v *Previewer) PlanOnce(ctx context.Context, services []*v1.Service) ([]Preview, error) {
	v.inventory.Once = true
	return v.previewServices(ctx, services, false)
}

func (v *Previewer) previewServices(ctx context.Context, services []*v1.Service, checkRecreation bool) ([]Preview, error) {
	began := time.Now()
	cluster, err := v.identity.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	services = slices.DeleteFunc(slices.Clone(services), func(s *v1.Service) bool {
		awaitsCleanUp := s.Spec.LoadBalancerClass == nil && helpers.HasLBFinalizer(s)
		return !assign.Wants(s) && !movedToOtherClass(s) && !awaitsCleanUp
	})
	slices.SortFunc(services, func(a, b *v1.Service) int { return strings.Compare(keyOf(a), keyOf(b)) })
	listed := v.services.currentSnapshot()
	previews := make([]Preview, len(services))
	workqueue.ParallelizeUntil(ctx, workersPerPriority, len(services), func(i int) {
		subject := observe.Subject{Service: services[i], Cluster: cluster, Services: listed.all, CleaningUp: !assign.Wants(services[i]), Since: began}
		previews[i] = v.previewService(ctx, subject, checkRecreation)
	})
	return previews, context.Cause(ctx)
}

func (v *Previewer) previewService(ctx context.Context, subject observe.Subject, checkRecreation bool) Preview {
	p := Preview{Service: spec.ServiceOf(subject.Service)}
	memory := v.observer.NewMemory(subject.Service, &retry.Memory{})
	kube := v.kubeState(ctx, subject)
	if !subject.CleaningUp {
		if p.InvalidErr = v.states.validateNewService(kube); p.InvalidErr != nil {
			p.Err = p.InvalidErr
			return p
		}
	}
	observed, err := v.observeWithoutWrites(ctx, memory, kube)
	if observed != nil {
		p.BalancerID = observed.BalancerID()
	}
	if err != nil {
		p.Err = err
		return p
	}
	p.InvalidErr, p.NeverStarted = observed.InvalidErr, replace.NeverStarted(observed)
	assessment := v.replacer.Assess(ctx, &replace.History{}, observed)
	impact := assessment.Impact()
	if p.Repair = impact.Progress; impact.BrokenErr != nil {
		p.Repair = impact.BrokenErr.Error()
	}
	if assessment.Action != repair.Keep {
		impact.BrokenErr = nil // the planned steps repair the load balancer
	}
	observed.AddRepair(impact)
	if !subject.CleaningUp {
		p.HeldBack = observed.Intent.HeldBack()
	}
	if checkRecreation && !subject.CleaningUp {
		p.RecreationErr = v.observer.CheckRecreation(ctx, memory, observed)
	}
	p.describeDesired(&observed.Desired, observed.ReliableValues)
	p.Warnings = observed.Notices
	for _, n := range observed.Notices {
		p.Notices = append(p.Notices, n.Message)
	}
	if observed.CanPlanFully() {
		p.Steps = observed.PlanSteps()
	} else {
		p.Steps = slices.Concat(observed.RestrictionAndMemberSteps())
	}
	p.Steps = slices.Concat(p.Steps, assessment.Outline())
	p.Err = observed.BlockingError()
	return p
}

// describeDesired sets the fields that describe the reliable parts of the desired state.
func (p *Preview) describeDesired(desired *tree.Desired, reliable plan.Certain) {
	listeners := lists.Pointers(desired.Balancer.Listeners)
	if reliable.Ranges {
		p.Clients, p.ClientLimit = map[tree.Key]access.Admission{}, desired.ClientLimit
		groups := access.DesiredGroup(desired.SecurityGroup)
		for _, l := range listeners {
			p.Clients[l.Key()] = access.Admitted(&desired.Balancer, l, groups)
		}
	}
	if reliable.Members {
		p.Members = map[tree.Key][]tree.Member{}
		for _, l := range listeners {
			if l.Pool != nil && l.Pool.Members != nil {
				p.Members[l.Key()] = l.Pool.Members
			}
		}
	}
}

// CheckDeletion checks whether it is safe to delete a Service's load balancer manually. It returns nil if the
// controller would restore every Service on it with the same address, and without allowing additional clients.
func (v *Previewer) CheckDeletion(ctx context.Context, service *v1.Service) error {
	cluster, err := v.identity.Cluster(ctx)
	if err != nil {
		return err
	}
	subject := observe.Subject{Service: service, Cluster: cluster, Services: v.services.currentSnapshot().all, Since: time.Now().Add(-maxListAge)}
	kube := v.kubeState(ctx, subject)
	if err := v.states.validateNewService(kube); err != nil {
		return err
	}
	observed, err := v.observeWithoutWrites(ctx, v.observer.NewMemory(service, &retry.Memory{}), kube)
	if err != nil {
		return err
	}
	return v.replacer.CheckDeletion(ctx, observed)
}

func (v *Previewer) kubeState(ctx context.Context, subject observe.Subject) observe.KubeState {
	return v.observer.KubeState(subject, v.observer.ReadBackends(ctx, subject.Service))
}

// observeWithoutWrites reads a Service's actual state and computes its desired state, without changing anything.
func (v *Previewer) observeWithoutWrites(ctx context.Context, memory *observe.Memory, kube observe.KubeState) (*observe.Observation, error) {
	observed, err := v.observer.ReadActual(ctx, memory, kube)
	if err != nil {
		return nil, err
	}
	return observed, v.observer.AddDesired(ctx, memory, observed)
}
