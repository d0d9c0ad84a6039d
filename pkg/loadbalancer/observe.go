package loadbalancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// portListAge is how old the list of ports may be that shows who carries a security group.
const portListAge = 30 * time.Second

// observation is the actual and the desired state of one Service.
type observation struct {
	grant   assign.Grant
	intent  spec.Intent
	actual  tree.Actual
	desired tree.Desired
	parts   retry.Parts
	notices []spec.Notice
	// invalid is why the Service cannot have what it asks for; certain is what is known of that all the same.
	invalid error
	certain plan.Certain
	// denied is what it asks for and others have a claim to.
	denied error
	// project are all load balancers, without their parts.
	project []*tree.Balancer
	// kept says why a load balancer in ERROR that serves gets no repair; nil for any other.
	kept error
}

func (seen *observation) balancerID() string {
	if seen.actual.Balancer == nil {
		return ""
	}
	return seen.actual.Balancer.ID
}

// plannable reports whether more than the essentials may be changed: the Service is valid, and does not wait for the
// load balancer that it shares to be recreated.
func (seen *observation) plannable() bool {
	return (seen.invalid == nil || seen.desired.Gone) && (!seen.grant.Awaited || seen.actual.Balancer != nil)
}

// problem is everything that no step can bring about.
func (seen *observation) problem() error {
	switch {
	case seen.desired.Gone:
		return cloud.Join(seen.invalid, seen.grant.Refused, plan.CheckDeletion(seen.desired, seen.actual))
	case seen.invalid != nil:
		return cloud.Join(seen.invalid, seen.grant.Refused)
	default:
		return cloud.Join(seen.grant.Refused, seen.denied, seen.kept, plan.Check(seen.desired, seen.actual))
	}
}

// steps are those towards all that the Service wants, as far as its load balancer takes them.
func (seen *observation) steps() []step.Step {
	steps := plan.Plan(seen.desired, seen.actual)
	if seen.kept != nil {
		return plan.Beside(steps, &seen.actual)
	}
	return steps
}

// essentials are plan.Essentials on the load balancer that serves the Service: until its new one exists, a former one.
func (seen *observation) essentials() (closing, members []step.Step) {
	actual := seen.actual
	if actual.Balancer == nil && len(actual.Former) > 0 {
		actual.Balancer = &actual.Former[0]
	}
	return plan.Essentials(seen.desired, actual, seen.certain)
}

// observe reads what the cloud has for the Service, and computes what it should have. It writes nothing.
func (r *reconcile) observe(ctx context.Context) (*observation, error) {
	if oldest := time.Now().Add(-maxListAge); r.since.Before(oldest) {
		r.since = oldest
	}
	in := r.input()
	claims, err := r.readClaims(ctx)
	if err != nil {
		return nil, err
	}
	seen := &observation{grant: assign.Of(claims, r.service, r.leaving), project: claims.Balancers}
	seen.actual = seen.grant.Actual
	seen.parts = r.memory.Watch(seen.actual.Balancer)
	seen.actual.NeverCreated = seen.parts.NeverCreated
	if b := seen.actual.Balancer; b != nil && b.Provisioning == tree.Failed {
		r.certificates.Forget() // somebody may have deleted one that Octavia needs
	}
	r.verify(seen)
	r.noteInEffect(seen.actual.Balancer)
	var listErr error
	seen.actual.Certificates, listErr = r.certificates.Stored(ctx, r.cluster, spec.HasCertificates(in))
	if !r.leaving {
		seen.intent, seen.invalid = spec.Read(in)
		seen.invalid = cloud.Join(seen.invalid, r.endpointsErr)
	}

	switch {
	case !r.leaving && (seen.actual.Balancer != nil || seen.grant.Refused == nil):
		err = r.resolve(ctx, seen, in, listErr)
	case r.leaving && listErr != nil && !errors.Is(listErr, cloud.ErrUnsupported) && !cloud.Forbidden(listErr):
		err = listErr
	default: // one that is refused holds nothing, like one that is deleted
		if r.leaving && listErr != nil {
			klog.FromContext(ctx).Info("Certificates of the Service may remain in Barbican", "reason", listErr)
		}
		seen.desired = spec.DesiredForDeletion(in)
	}
	if seen.desired.DepartingServices = seen.grant.Departing; err != nil {
		return nil, err
	}
	return seen, r.readPorts(ctx, seen, claims)
}

func (r *reconcile) input() spec.Input {
	return spec.Input{
		Service: r.service, Nodes: r.nodes, Config: r.options.Config, Classes: r.options.Classes, Cluster: r.cluster, ClusterCIDRs: r.options.ClusterCIDRs,
		Endpoints: r.endpoints, PodRoutes: r.options.Endpoints != nil, Settings: r.settings,
	}
}

// readClaims reads what package assign needs to decide about the Service.
func (r *reconcile) readClaims(ctx context.Context) (in *assign.Input, err error) {
	in = &assign.Input{Cluster: r.cluster, Config: r.options.Config, Classes: r.options.Classes, Nodes: r.nodes, Trees: map[string]*tree.Balancer{}}
	in.Balancers, err = r.inventory.Balancers(ctx, r.since, r.cluster.Tag(), spec.BalancerID(r.service))
	if errors.Is(err, inventory.ErrUnreadable) {
		return nil, fmt.Errorf("%w; use the credentials of its project in cloud.conf, or remove the annotation %s to get a new load balancer", err, spec.LoadBalancerID)
	}
	if err != nil {
		return nil, err
	}
	if in.FloatingIPs, err = r.inventory.FloatingIPs.Since(ctx, r.since); err != nil {
		return nil, fmt.Errorf("list floating IPs: %w", err)
	}
	for _, b := range assign.Candidates(in, r.service) {
		if in.Trees[b.ID], err = r.inventory.WithParts(ctx, b); err != nil {
			return nil, err
		}
	}
	if r.leaving || r.options.Config.ManageSecurityGroups {
		if in.Groups, err = r.inventory.Groups.Since(ctx, r.since); err != nil {
			return nil, fmt.Errorf("list security groups: %w", err)
		}
	}
	if assign.NeedsProof(in) {
		facts, err := r.inventory.Facts(ctx, nil, spec.Needs{Subnets: true, Ports: true}, r.nodes, nil)
		if err != nil {
			return nil, err
		}
		in.Ports, in.Subnets = facts.Ports, facts.Subnets
	}
	in.Services, in.Unserved = r.listServices(), func(s *v1.Service) bool { return r.records.summary(keyOf(s)).unserved }
	return in, nil
}

// resolve computes the desired state of a Service that is to be served, within its grant.
func (r *reconcile) resolve(ctx context.Context, seen *observation, in spec.Input, listErr error) error {
	g, b := &seen.grant, seen.actual.Balancer
	if g.Lost {
		seen.intent = seen.intent.WithoutKnownAddresses()
	}
	needs := seen.intent.Needs()
	if g.Exposed {
		needs.Subnets, needs.ExternalNetworks, needs.UsableNetworks = true, true, true
	}
	facts, err := r.inventory.Facts(ctx, &seen.intent, needs, r.nodes, b)
	if err != nil {
		return cloud.Join(seen.invalid, err)
	}
	facts.Shared, facts.StoredCertificates = b != nil && !g.Owned, seen.actual.Certificates
	facts.Certificates = r.certificates.Choose(ctx, r.cluster, seen.intent.Secrets(), b, listErr)

	confined := false
	if g.Exposed {
		seen.intent, confined = seen.intent.Confined(facts)
	}
	var problems error
	seen.desired, seen.notices, problems = seen.intent.Resolve(facts)
	r.memory.DropResets(seen.desired.Balancer.Listeners)
	seen.certain = plan.Certain{Members: !spec.MembersUndetermined(in, seen.invalid) && r.endpointsErr == nil, Ranges: !spec.RangesUndetermined(cloud.Join(seen.invalid, problems))}
	if seen.invalid == nil {
		seen.invalid = cloud.Join(problems, r.certificates.CheckForeign(ctx, seen.desired.Balancer.Listeners, b))
	}
	if facts.Shared {
		seen.desired.Shared = b.ID
	}
	seen.restrict(confined)
	seen.notices = append(seen.notices, seen.intent.AddressNotices(seen.desired, seen.actual, facts.Subnets)...)
	return nil
}

// restrict takes out of the desired state what the grant denies. confined: the listeners of an exposed Service shut
// outside clients out.
func (seen *observation) restrict(confined bool) {
	g, b, want := &seen.grant, seen.actual.Balancer, &seen.desired.Balancer
	if ip := seen.desired.FloatingIP; ip != nil {
		if ip.Withheld, ip.Restores = g.Withheld, g.Restores; g.Taken != "" {
			ip.BlockedReason = g.Taken
		}
	}
	if g.PortTaken {
		want.VIP.PortID = ""
	}
	seen.desired.KnownAddress = cmp.Or(seen.desired.KnownAddress, g.Shown, g.GuestAddress)
	want.Listeners = slices.DeleteFunc(want.Listeners, func(l tree.Listener) bool {
		if holder := g.Reserved[l.Key()]; holder != "" {
			seen.denied = cloud.Join(seen.denied, &plan.ConflictError{Key: l.Key(), Balancer: b.Name, Holders: []string{holder}})
		}
		return g.Reserved[l.Key()] != ""
	})
	notice := func(reason, format string) {
		seen.notices = append(seen.notices, spec.Notice{Reason: reason, Message: fmt.Sprintf(format, b.ID)})
	}
	const exposed = "the Service is internal, but shares load balancer %s, which has a floating IP"
	switch {
	case g.Awaited:
		seen.denied = cloud.Join(seen.denied, fmt.Errorf("the owner of load balancer %s has not attached its floating IP yet", b.ID))
	case g.Exposed && confined && (b.Provisioning == tree.Failed || seen.parts.Failed):
		notice(signals.Exposed.Reason, exposed+". It may be reachable from outside while the load balancer or a part of it is in ERROR")
	case g.Exposed && confined:
		notice(signals.Exposed.Reason, exposed+". Only clients in the project's own subnets, or in private source ranges, can connect")
	case g.Exposed && b.HasVIP(g.Shown):
		notice(signals.Exposed.Reason, exposed+". It can be reached from outside: this load balancer cannot limit its clients")
	case g.Exposed:
		want.Listeners = []tree.Listener{}
		seen.denied = cloud.Join(seen.denied, fmt.Errorf(exposed+" and cannot limit its clients; the Service is not served until the others have left", b.ID))
	}
	if g.Outside {
		notice(spec.SettingNotSupported, "restrict=sharing in cloud.conf does not allow load balancer %s for this namespace; the Service stays on it, and could not return")
	}
}

// readPorts reads the ports that carry the Service's groups or are to, and the VIP port where that is to be written.
func (r *reconcile) readPorts(ctx context.Context, seen *observation, claims *assign.Input) (err error) {
	var ids []string
	group, vip := seen.desired.SecurityGroup, ""
	if group != nil {
		ids = slices.Clone(group.PortIDs)
	}
	if b := seen.actual.Balancer; b != nil && seen.desired.PortDescription != nil && b.Provisioning != tree.PendingDelete {
		vip = b.Public().PortID
		ids = append(ids, vip)
	}
	seen.actual.Ports, err = r.inventory.Ports(ctx, portListAge, ids, seen.actual.SecurityGroups)
	if err == nil && vip != "" && !slices.ContainsFunc(seen.actual.Ports, func(p tree.Port) bool { return p.ID == vip }) {
		seen.actual.Ports, err = r.inventory.Ports(ctx, 0, ids, seen.actual.SecurityGroups) // it is newer than the list
	}
	if err != nil || group == nil {
		return err
	}
	if leftOut := plan.MatchGroups(group, &seen.actual, claims.Groups); len(leftOut) > 0 {
		seen.notices = append(seen.notices, spec.Notice{Reason: spec.NodesShutOut, Message: fmt.Sprintf(
			"the managed security group cannot be added to %d of %d node ports, because some ports have stateful groups and others stateless ones: %s, …",
			len(leftOut), len(leftOut)+len(group.PortIDs), leftOut[0])})
	}
	return nil
}
