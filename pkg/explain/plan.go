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

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/secrets"
	"underlay/internal/snapshot"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/routes"
)

const planCommand = "underlay plan"

var errConfigAssumed = errors.New("the controller manager's cloud.conf could not be read")

// previews are those of a dry run, by the namespace and name of their Service.
type previews map[string]result[loadbalancer.Preview]

// preview returns what the controller manager would do for a Service now. Its error is one of reading.
func (s *tracer) preview(ctx context.Context, service *v1.Service) result[loadbalancer.Preview] {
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

// recordReadError records the error of a dry run, which also reads without the snapshot.
func recordReadError(ctx context.Context, err error) {
	if isReadError(err) {
		snapshot.Record(ctx, snapshot.OpenStack, err)
	}
}

// dryRun plans for one Service, or for all of the whole cluster.
func (s *tracer) dryRun(ctx context.Context, service *v1.Service) (previews, error) {
	go s.read.Balancers(ctx, "")    // these do not wait for each other
	go s.read.Version(ctx)          // the client keeps it
	go s.read.ExternalNetworks(ctx) // and these
	services, nodes := s.allServices(ctx), s.read.Nodes(ctx)
	if len(services) == 0 { // the user may list only one namespace
		services = []*v1.Service{service}
		if s.ofAll {
			services = Pointers(s.read.Services(ctx, s.namespace).Value)
		}
	}
	if nodes.Err != nil {
		return nil, nodes.Err
	}
	var unreadSecrets sync.Map // the error, by namespace
	options := loadbalancer.Options{
		Config: s.Config.LoadBalancer, Classes: s.Config.LoadBalancerClasses, ClusterCIDRs: s.ClusterCIDRs, ClusterName: s.ClusterName, Certificates: dryRunCloud{s.Cloud, s.read},
		Secrets: func(ctx context.Context, namespace, name string) (*v1.Secret, error) {
			secret, err := secrets.Get(ctx, s.Kubernetes, namespace, name)
			if err != nil {
				unreadSecrets.Store(namespace, err)
			}
			return secret, err
		},
		LocalEndpoints: func(ctx context.Context, service *v1.Service) ([]*discovery.EndpointSlice, error) {
			all := s.read.Endpoints(ctx, service)
			return all.Value, all.Err
		},
	}
	if s.Config.Route.Present && !s.Config.Route.AddressPairsOnly && s.RoutesDropped == "" {
		options.Endpoints = func(ctx context.Context, service *v1.Service) ([]*discovery.EndpointSlice, error) {
			all := s.read.Endpoints(ctx, service)
			if all.Err != nil {
				return nil, all.Err
			}
			return readiness.WithGatedPodsReady(ctx, s.Kubernetes, service, all.Value)
		}
	}
	uid := func(ctx context.Context) (string, error) {
		found := s.read.ClusterUID(ctx)
		return found.Value, found.Err
	}
	listed, wanted := Pointers(nodes.Value), []*v1.Service{service}
	if s.ofAll {
		wanted = lists.Filter(services, func(one *v1.Service) bool { return s.namespace == metav1.NamespaceAll || one.Namespace == s.namespace })
	}
	controller := loadbalancer.New(dryRunCloud{s.Cloud, s.read}, s.Kubernetes, uid, func() []*v1.Node { return listed }, func() []*v1.Service { return services }, options)
	planned, err := controller.PlanOnce(ctx, wanted)
	s.planner.Store(controller)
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

// whyNotDelete returns what speaks against deleting a Service's load balancer by hand, or nil. It follows preview.
func (s *tracer) whyNotDelete(ctx context.Context, service *v1.Service) error {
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

// cosmetic reports whether a step changes nothing for packets.
func (f *serviceFacts) cosmetic(s step.Step) bool {
	switch s := s.(type) {
	case plan.DescribeFloatingIP, plan.DescribePort:
		return true
	case plan.UpdateLoadBalancer:
		failing := latestMessage(f.warnings.Value, "SyncLoadBalancerFailed") != "" // a tag that is refused holds up all later steps
		return s.VIPSecurityGroupIDs == nil && !failing
	case plan.UpdateListener:
		if l := f.listener(s.Key); l != nil && len(l.Settings.AllowedCIDRs) == 0 && len(f.clients()) == 0 && f.holding.FloatingIP == "" {
			s.Settings.AllowedCIDRs = nil // no limit is the same as all addresses
		}
		return s.Pool == nil && reflect.ValueOf(s.Settings).IsZero()
	case plan.UpdatePool:
		return s.Settings == tree.PoolSettings{}
	case plan.DeleteDefaultRule:
		return s.Redundant
	case plan.DeleteRule:
		limitedByRules := len(f.clients()) > 0 && f.balancer.Value != nil && f.balancer.Value.Provider == tree.OVN
		mayBeForPods := len(f.clusterCIDRs) == 0 && s.Rule.RemotePrefix != "" && prefixOf(s.Rule.RemotePrefix).Addr().IsPrivate()
		return limitedByRules && mayBeForPods
	}
	return false
}

// keptByAnother reports whether another controller manager than Underlay keeps the load balancer: one runs, does not
// fail, and has not marked it.
func (f *serviceFacts) keptByAnother() bool {
	b := f.balancer.Value
	managerWorks := f.running.State == OK && latestMessage(f.warnings.Value, "SyncLoadBalancerFailed") == ""
	unmarked := b != nil && b.Tags != nil && owner.IsUnmarked(b.Name, b.Description, b.Tags)
	return managerWorks && unmarked
}

// planHop shows what the controller manager would change. path are the other hops: a step may be the repair of one.
func (f *serviceFacts) planHop(path []Hop) Hop {
	p := f.preview.Value
	steps := slices.DeleteFunc(slices.Clone(p.Steps), f.cosmetic)
	var h Hop
	switch {
	case f.preview.Err != nil && first(path, func(h *Hop) bool { return h.State == Unknown }) != nil:
		return none(hopPlan, evidenceSkipped)
	case errors.Is(f.preview.Err, errConfigAssumed):
		return unchecked(hopPlan, errConfigAssumed.Error())
	case f.preview.Err != nil:
		return uncheckedByError(hopPlan, "the current configuration", f.preview.Err)
	case f.keptByAnother():
		return ok(hopPlan, "another controller manages the load balancer; underlay migrate shows what Underlay would change")
	case p.Err != nil:
		h = broken(hopPlan, "changes to the Service are not being applied", "The Service's configuration cannot be applied: "+cloud.Text(p.Err), f.kubectl("describe"), f.kubectl("edit"))
	case f.onlyGroupLeaves(steps):
		return waiting(hopPlan, "a removed member keeps the security group for 45 seconds, so that open connections can finish")
	case p.Repair != "" && len(steps) > 0 && f.isProvisioning():
		return waiting(hopPlan, p.Repair)
	case p.Repair != "" && len(steps) > 0:
		h = f.waitsForController(hopPlan, describeSteps(steps), "The "+p.Repair+".", signals.NotReplaced.Reason)
	case len(steps) > 0:
		h = f.driftHop(steps)
	case p.HeldBack != nil:
		h = broken(hopPlan, "an invalid setting was not applied", "The Service has an invalid value: "+describeHeldBack(&p), f.kubectl("describe"), f.kubectl("edit"))
	case len(p.Steps) > 0:
		return ok(hopPlan, "the pending changes do not affect traffic")
	default:
		return ok(hopPlan, "no changes are pending")
	}
	return planFinding(h, path, p.Err != nil)
}

// describeHeldBack prefers the text of the warnings, which also says what applies until the values are corrected.
func describeHeldBack(p *loadbalancer.Preview) string {
	var messages []string
	for _, notice := range p.Warnings {
		if notice.Reason == spec.SettingHeldBack {
			messages = append(messages, oneLine(notice.Message))
		}
	}
	return cmp.Or(strings.Join(messages, "; "), cloud.Text(p.HeldBack))
}

// driftHop is the hop for steps that the controller manager has not applied.
func (f *serviceFacts) driftHop(steps []step.Step) Hop {
	cause, fix := f.controllerProblem()
	if cause != "" {
		return broken(hopPlan, describeSteps(steps), cause, append(fix, planCommand)...)
	}
	return broken(hopPlan, describeSteps(steps), causeDrift, append(fix, planCommand, "# if cloud.conf was edited:", f.controller.restart())...)
}

// planFinding returns a finding of the plan as a warning, unless another hop of the path accounts for it. refused: the
// Service cannot have what it asks for.
func planFinding(h Hop, path []Hop, refused bool) Hop {
	tellsTheSame := func(other *Hop) bool {
		if other.State != Affected {
			return other.Faulty() && (!refused || other.State == Broken)
		}
		refusedAddress := refused && other.Hop == hopAddress && other.Cause != "" // in the words of the warning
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
	return ready != nil && ready.Reason == "Provisioning" && !f.running.Faulty()
}

// onlyGroupLeaves reports whether all steps take the Service's group off ports, which a working controller manager puts off.
func (f *serviceFacts) onlyGroupLeaves(steps []step.Step) bool {
	other := slices.ContainsFunc(steps, func(s step.Step) bool {
		set, ok := s.(plan.SetPortGroups)
		return !ok || set.Add != nil
	})
	managerWorks := !f.running.Faulty() && len(f.edit) == 0 && !f.syncFails()
	return len(steps) > 0 && !other && managerWorks
}

func describeSteps(steps []step.Step) string {
	if len(steps) == 1 {
		return "1 change is pending: " + steps[0].String()
	}
	return fmt.Sprintf("%d changes are pending, starting with: %s", len(steps), steps[0])
}

// routePlanHop shows the routes and address pairs that the controller manager would remove. Those that it would add are
// missing on the path of a node.
func (s *tracer) routePlanHop(ctx context.Context) Hop {
	if s.RoutesDropped != "" {
		return routesDroppedHop(hopRoute, "pod routes are no longer managed", s.RoutesDropped).asWarning()
	}
	nodes := s.read.Nodes(ctx)
	if !s.Config.Route.Present || len(s.ClusterCIDRs) == 0 || nodes.Err != nil {
		return none(hopPlan, "")
	}
	steps := snapshot.Begin(ctx, func(ctx context.Context) ([]step.Step, error) {
		steps, _, err := routes.New(s.Cloud, func() []*v1.Node { return Pointers(nodes.Value) }, routes.NewConfigMapLedger(s.Kubernetes), nil, routes.Options{
			RouterID: s.Config.Route.RouterID, AddressPairsOnly: s.Config.Route.AddressPairsOnly, AllowClusterCIDRs: s.Config.Route.AllowClusterCIDR,
			ClusterCIDRs: s.ClusterCIDRs, Region: s.Config.Global.Region,
		}).Plan(ctx)
		return steps, err
	}).Await(ctx)
	recordReadError(ctx, steps.Err)
	switch {
	case apierrors.IsForbidden(steps.Err), cloud.Forbidden(steps.Err):
		return unread(hopPlan, steps.Err)
	case steps.Err != nil: // the paths of the nodes say why
		return none(hopPlan, "")
	}
	cidrs := sets.New[netip.Prefix]()
	for i := range nodes.Value {
		cidrs.Insert(podCIDRs(&nodes.Value[i])...)
	}
	var evidence []string
	var fix []text.Command
	for _, one := range steps.Value {
		switch one := one.(type) {
		case routes.RemoveRoutes:
			for _, route := range one.Routes {
				if !cidrs.Has(prefixOf(route.Destination)) {
					evidence = append(evidence, "route "+route.Destination)
					fix = append(fix, s.routeCommands(ctx).Remove(one.RouterID, neutron.Route(route)))
				}
			}
		case routes.SetPairs:
			for _, cidr := range one.Remove {
				evidence, fix = append(evidence, "address pair "+cidr), append(fix, planCommand)
			}
		}
	}
	if len(fix) == 0 {
		return ok(hopPlan)
	}
	return broken(hopPlan, "no longer needed: "+joinTruncated(evidence), "Some routes or allowed address pairs do not belong to any node. If the controller manager is running, it removes them within a minute.", fix...).asWarning()
}
