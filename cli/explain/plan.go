package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/snapshot"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/secrets"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/routes"
)

const planCommand = "underlay plan"

var errConfigAssumed = errors.New("the controller manager's cloud.conf could not be read")

// previews has the results of a dry run, keyed by the Service's "namespace/name".
type previews map[string]result[loadbalancer.Preview]

// preview returns what the controller manager would do for a Service now. The result's Err is set if the dry run could
// not read its input. A problem with the Service itself is in Value.Err.
func (s *checker) preview(ctx context.Context, service *v1.Service) result[loadbalancer.Preview] {
	if s.ConfigAssumed {
		return result[loadbalancer.Preview]{Err: errConfigAssumed}
	}
	all := s.previews.get(func() *snapshot.Future[previews] {
		return snapshot.Begin(ctx, func(ctx context.Context) (previews, error) { return s.dryRun(ctx, service) })
	}).Await(ctx)
	one := all.Value[service.Namespace+"/"+service.Name]
	if all.Err != nil {
		one = result[loadbalancer.Preview]{Err: all.Err}
	}
	recordReadError(ctx, one.Err)
	return one
}

// recordReadError records an API error of a dry run. The snapshot cannot do that, because a dry run also reads from the
// cloud directly.
func recordReadError(ctx context.Context, err error) {
	if isReadError(err) {
		snapshot.Record(ctx, snapshot.OpenStack, err)
	}
}

// dryRun plans the changes for one Service, or for all Services if all objects are checked.
func (s *checker) dryRun(ctx context.Context, service *v1.Service) (previews, error) {
	balancers := snapshot.Begin(ctx, func(ctx context.Context) ([]tree.Balancer, error) { return s.balancersToPlan(ctx, service) })
	go s.snapshot.Version(ctx)          // prefetch the version, which the client caches
	go s.snapshot.ExternalNetworks(ctx) // the client also caches these networks
	services, nodes := s.allServices(ctx), s.snapshot.Nodes(ctx)
	if len(services) == 0 { // the user may list only one namespace
		services = []*v1.Service{service}
		if s.checksAll {
			services = lists.Pointers(s.snapshot.Services(ctx, s.namespace).Value)
		}
	}
	if nodes.Err != nil {
		return nil, nodes.Err
	}
	var unreadSecrets sync.Map // the error, by namespace
	options := loadbalancer.OptionsFor(s.Config, loadbalancer.Environment{
		ClusterName: s.ClusterName, ClusterCIDRs: s.ClusterCIDRs, RoutesOn: s.Config.Route.Present && s.RoutesDropped == "",
		Secrets: func(ctx context.Context, namespace, name string) (*v1.Secret, error) {
			secret, err := secrets.Get(ctx, s.Kubernetes, namespace, name)
			if err != nil {
				unreadSecrets.Store(namespace, err)
			}
			return secret, err
		},
		Endpoints: func(ctx context.Context, service *v1.Service) ([]*discovery.EndpointSlice, error) {
			all := s.snapshot.Endpoints(ctx, service)
			return all.Value, all.Err
		},
	})
	uid := func(ctx context.Context) (string, error) {
		found := s.snapshot.ClusterUID(ctx)
		return found.Value, found.Err
	}
	listed, wanted := lists.Pointers(nodes.Value), []*v1.Service{service}
	if s.checksAll {
		wanted = lists.Filter(services, func(one *v1.Service) bool { return s.namespace == metav1.NamespaceAll || one.Namespace == s.namespace })
	}
	cached := newDryRunCloud(s.Cloud, s.snapshot)
	previewer := loadbalancer.NewPreviewer(loadbalancer.PreviewSources{
		Cloud: narrowedCloud{cached, balancers}, Certificates: cached, Kubernetes: s.Kubernetes,
		ReadUID: uid, Nodes: func() []*v1.Node { return listed }, Services: func() []*v1.Service { return services },
	}, options)
	planned, err := previewer.PlanOnce(ctx, wanted)
	s.planner.Store(previewer)
	all := previews{}
	for _, p := range planned {
		one := result[loadbalancer.Preview]{Value: p}
		if failure, _ := unreadSecrets.Load(p.Service.Namespace); failure != nil && (p.Err != nil || len(p.Steps) > 0) {
			one.Err, _ = failure.(error)
		} else if isReadError(p.Err) {
			one.Err = p.Err
		}
		if one.Err != nil {
			one.Value = loadbalancer.Preview{}
		}
		all[p.Service.Namespace+"/"+p.Service.Name] = one
	}
	return all, err
}

// whyNotDelete returns the reason why the Service's load balancer must not be deleted manually, or nil. It must be
// called after preview.
func (s *checker) whyNotDelete(ctx context.Context, service *v1.Service) error {
	if planner := s.planner.Load(); planner != nil {
		return planner.CheckDeletion(ctx, service)
	}
	return errors.New("it is unknown whether the controller manager can recreate it")
}

func isReadError(err error) bool {
	var status apierrors.APIStatus
	var cloudErr *cloud.Error
	return snapshot.TimedOut(err) || errors.As(err, &status) || errors.As(err, &cloudErr)
}

// isAboutMembers reports whether a notice of a dry run says why a pool has no members.
func isAboutMembers(notice *spec.Notice) bool { return notice.Reason == spec.NoMembers }

// isCosmetic reports whether a step has no effect on traffic.
func (f *serviceFacts) isCosmetic(s step.Step) bool {
	switch s := s.(type) {
	case plan.DescribeFloatingIP, plan.DescribePort:
		return true
	case plan.UpdateLoadBalancer:
		failing := latestMessage(f.warnings.Value, "SyncLoadBalancerFailed") != "" // if Octavia rejects a tag, all later steps are blocked
		return s.VIPSecurityGroupIDs == nil && !failing
	case plan.UpdateListener:
		if l := f.listener(s.Key); l != nil && len(l.Settings.AllowedCIDRs) == 0 && len(access.All().At(f.balancer.Value).Beyond(access.Listed(s.Settings.AllowedCIDRs))) == 0 {
			s.Settings.AllowedCIDRs = nil // no limit is the same as all addresses
		}
		return s.Pool == nil && reflect.ValueOf(s.Settings).IsZero()
	case plan.UpdatePool:
		return reflect.ValueOf(s.Settings).IsZero()
	case plan.DeleteDefaultRule:
		return s.Redundant
	case plan.DeleteRule:
		limitedByRules := len(f.sourceRanges()) > 0 && f.balancer.Value != nil && f.balancer.Value.Provider == tree.OVN
		mayBeForPods := len(f.clusterCIDRs) == 0 && s.Rule.RemotePrefix != "" && parsePrefix(s.Rule.RemotePrefix).Addr().IsPrivate()
		return limitedByRules && mayBeForPods
	}
	return false
}

// managedByOtherController reports whether a controller manager other than Underlay manages the load balancer. That is assumed if
// a controller manager runs without errors, but the load balancer lacks Underlay's ownership mark.
func (f *serviceFacts) managedByOtherController() bool {
	b := f.balancer.Value
	managerWorks := f.controllerHop.State == OK && latestMessage(f.warnings.Value, "SyncLoadBalancerFailed") == ""
	unmarked := b != nil && b.Tags != nil && owner.IsUnmarked(b.Name, b.Description, b.Tags)
	return managerWorks && unmarked
}

// planHop reports the changes that the controller manager would make. path has the other hops, because a change may be
// the repair of one of them.
func (f *serviceFacts) planHop(path []Hop) Hop {
	p := f.preview.Value
	steps := slices.DeleteFunc(slices.Clone(p.Steps), f.isCosmetic)
	onlyUpdatesMembers := len(steps) > 0 && !slices.ContainsFunc(steps, changesMoreThanMembers)
	var h Hop
	switch {
	case f.preview.Err != nil && first(path, func(h *Hop) bool { return h.State == Unknown }) != nil:
		return none(hopPlan, evidenceSkipped)
	case errors.Is(f.preview.Err, errConfigAssumed):
		return unchecked(hopPlan, errConfigAssumed.Error())
	case f.preview.Err != nil:
		return uncheckedByError(hopPlan, "the current configuration", f.preview.Err)
	case f.managedByOtherController():
		return ok(hopPlan, "another controller manages the load balancer; underlay migrate shows what Underlay would change")
	case p.Err != nil:
		h = broken(hopPlan, "changes to the Service are not being applied", "The Service's configuration cannot be applied: "+cloud.Text(p.Err), f.describeCommand(), correctManifest)
	case onlyUpdatesMembers && f.controllerWorks() && first(path, (*Hop).Faulty) == nil:
		return waiting(hopPlan, "the members are being updated: "+describeSteps(steps))
	case len(steps) > 0 && f.isApplyingPlan():
		return waiting(hopPlan, cmp.Or(p.Repair, describeSteps(steps)))
	case p.Repair != "" && len(steps) > 0:
		h = f.notReconciledHop(hopPlan, describeSteps(steps), "The "+p.Repair+".", signals.NotReplaced.Reason)
	case len(steps) > 0:
		h = f.driftHop(steps)
	case p.HeldBack != nil:
		h = broken(hopPlan, "an invalid setting was not applied", "The Service has an invalid value: "+describeHeldBack(&p), f.describeCommand(), correctManifest)
	case len(p.Steps) > 0:
		return ok(hopPlan, "the pending changes do not affect traffic")
	default:
		return ok(hopPlan, "no changes are pending")
	}
	return planFinding(h, path, p.Err != nil)
}

// describeHeldBack describes the Service's invalid settings. It prefers the text of the warnings, which also says what
// applies until the values are corrected.
func describeHeldBack(p *loadbalancer.Preview) string {
	var messages []string
	for _, notice := range p.Warnings {
		if notice.Reason == spec.SettingHeldBack {
			messages = append(messages, oneLine(notice.Message))
		}
	}
	return cmp.Or(strings.Join(messages, "; "), cloud.Text(p.HeldBack))
}

// driftHop returns the hop for changes that the controller manager has not applied.
func (f *serviceFacts) driftHop(steps []step.Step) Hop {
	cause, fix := f.controllerProblem()
	if cause == "" {
		cause, fix = causeDrift, append(fix, "# if cloud.conf was edited, see "+text.Command(manualCloudConf))
	}
	return broken(hopPlan, describeSteps(steps), cause, append([]text.Command{planCommand}, fix...)...)
}

// planFinding returns h as a warning, unless another hop of the path already reports the same problem. refused is true
// if the Service's configuration cannot be applied.
func planFinding(h Hop, path []Hop, refused bool) Hop {
	tellsTheSame := func(other *Hop) bool {
		if other.State != Affected {
			explainsRefusal := other.State == Broken || other.Hop == hopBalancer
			return other.Faulty() && (!refused || explainsRefusal)
		}
		refusedAddress := refused && other.Hop == hopAddress && other.Cause != "" // that hop quotes the event about the same error
		return refusedAddress || other.Cause == h.Cause
	}
	switch {
	case first(path, func(h *Hop) bool { return h.State == Waiting && h.Hop == hopBalancer }) != nil:
		return waiting(hopPlan, h.Evidence)
	case first(path, tellsTheSame) != nil:
		return affected(hopPlan, h.Evidence, "")
	}
	return h.asWarning()
}

const causeDrift = "The OpenStack resources differ from what the Service and cloud.conf specify. If the controller manager is running, it corrects them within 90 seconds, " +
	"but it applies changes to cloud.conf only when it restarts."

// isProvisioning reports whether a running controller manager is changing the load balancer, and has had no failure.
func (f *serviceFacts) isProvisioning() bool {
	ready := meta.FindStatusCondition(f.service.Status.Conditions, loadbalancer.ConditionReady)
	return ready != nil && ready.Reason == "Provisioning" && !f.controllerHop.Faulty()
}

// isApplyingPlan reports whether the load balancer is being replaced or changed.
func (f *serviceFacts) isApplyingPlan() bool {
	replacing := f.preview.Value.Repair != "" && f.isProvisioning()
	return replacing || f.balancer.Value != nil && f.isChanging()
}

// changesMoreThanMembers reports whether a step does more than update the members, or the security groups of their ports.
// Such updates follow every change of a node or pod, and the controller manager delays some of them on purpose.
func changesMoreThanMembers(s step.Step) bool {
	switch s.(type) {
	case plan.SetMembers, plan.SetPortGroups:
		return false
	default:
		return true
	}
}

// controllerWorks reports whether the controller manager can be expected to apply the pending changes within a minute.
func (f *serviceFacts) controllerWorks() bool {
	problem, _ := f.controllerProblem(memberFailures...)
	return problem == ""
}

// notPlannedHop returns the hop for a check that needs a result of the dry run, if there is none. subject is what is not known.
func (f *serviceFacts) notPlannedHop(hop, subject string) Hop {
	why := "the dry run has failed"
	switch {
	case errors.Is(f.preview.Err, errConfigAssumed):
		why = errConfigAssumed.Error()
	case f.preview.Value.InvalidErr != nil:
		why = "the Service has invalid settings"
	}
	return unchecked(hop, subject+", because "+why)
}

func describeSteps(steps []step.Step) string {
	if len(steps) == 1 {
		return "1 change is pending: " + steps[0].String()
	}
	return fmt.Sprintf("%d changes are pending, starting with: %s", len(steps), steps[0])
}

// routePlanHop reports the routes and allowed address pairs that the controller manager would remove. The checks of
// each node report the missing ones.
func (s *checker) routePlanHop(ctx context.Context) Hop {
	if h, found := s.unusedOptionHop(ctx); found {
		return h
	}
	if s.RoutesDropped != "" {
		return routesDroppedHop(hopRoute, "pod routes are no longer managed", s.RoutesDropped).asWarning()
	}
	nodes := s.snapshot.Nodes(ctx)
	if !s.Config.Route.Present || len(s.ClusterCIDRs) == 0 || nodes.Err != nil {
		return none(hopPlan, "")
	}
	steps := snapshot.Begin(ctx, func(ctx context.Context) ([]step.Step, error) {
		list := func() []*v1.Node { return lists.Pointers(nodes.Value) }
		preview, err := routes.New(s.Cloud, list, routes.NewConfigMapLedger(s.Kubernetes), nil, routes.OptionsFor(s.Config, s.ClusterCIDRs)).Preview(ctx)
		return preview.Steps, err
	}).Await(ctx)
	recordReadError(ctx, steps.Err)
	switch {
	case apierrors.IsForbidden(steps.Err), cloud.Forbidden(steps.Err):
		return unknownUnlessDenied(hopPlan, steps.Err)
	case steps.Err != nil: // the checks of the nodes report the cause
		return none(hopPlan, "")
	}
	cidrs := sets.New[netip.Prefix]()
	for i := range nodes.Value {
		cidrs.Insert(podCIDRs(&nodes.Value[i])...)
	}
	var evidence []string
	for _, one := range steps.Value {
		switch one := one.(type) {
		case routes.RemoveRoutes:
			for _, route := range one.Routes {
				if !cidrs.Has(parsePrefix(route.Destination)) {
					evidence = append(evidence, "route "+route.Destination)
				}
			}
		case routes.SetPairs:
			for _, cidr := range one.Remove {
				evidence = append(evidence, "address pair "+cidr)
			}
		}
	}
	if len(evidence) == 0 {
		return ok(hopPlan)
	}
	return broken(hopPlan, "no longer needed: "+joinTruncated(evidence), "Some routes or allowed address pairs do not belong to any node. If the controller manager is running, it removes them within a minute.", planCommand).asWarning()
}
