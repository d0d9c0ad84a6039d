package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// AddDesired adds the desired state to the result of ReadActual. It is empty for a Service that is being cleaned up.
func (o *Observer) AddDesired(ctx context.Context, memory *Memory, observed *Observation) error {
	if observed.Kube.CleaningUp {
		return o.buildCleanupState(ctx, memory, observed)
	}
	return o.buildDesiredState(ctx, memory, observed)
}

// buildDesiredState adds the Service's stored certificates, its parsed settings and its desired state to an
// observation. Invalid settings are recorded in observed.InvalidErr instead of being returned.
func (o *Observer) buildDesiredState(ctx context.Context, memory *Memory, observed *Observation) error {
	kube := &observed.Kube
	observed.Intent, observed.InvalidErr = spec.Read(kube.Input)
	listErr := observed.readCertificates(ctx, &memory.certificates)
	observed.InvalidErr = cloud.Join(observed.InvalidErr, kube.endpointsErr)
	if observed.Actual.Balancer == nil && observed.Assigned.Refused != nil {
		return o.setEmptyDesiredState(ctx, observed) // a Service that may not use the requested load balancer keeps no resources
	}
	if err := o.resolveDesiredState(ctx, memory, observed, listErr); err != nil {
		return err
	}
	memory.retries.DropResets(observed.Desired.Balancer.Listeners)
	observed.setDepartingServices()
	return o.readPorts(ctx, observed)
}

// buildCleanupState adds the Service's stored certificates and an empty desired state to an observation.
func (o *Observer) buildCleanupState(ctx context.Context, memory *Memory, observed *Observation) (err error) {
	observed.Actual.Certificates, err = memory.certificates.Stored(ctx, observed.Kube.Cluster, spec.HasCertificates(observed.Kube.Input))
	switch {
	case errors.Is(err, cloud.ErrUnsupported), cloud.Forbidden(err):
		klog.FromContext(ctx).Info("Certificates of the Service may remain in Barbican", "reason", err)
	case err != nil:
		return err
	}
	return o.setEmptyDesiredState(ctx, observed)
}

// setEmptyDesiredState sets the desired state of a Service whose cloud resources are to be removed.
func (o *Observer) setEmptyDesiredState(ctx context.Context, observed *Observation) error {
	observed.Desired = spec.DesiredForDeletion(observed.Kube.Input)
	observed.Desired.CascadeDelete = observed.Desired.CascadeDelete || observed.Health.Unresponsive
	observed.setDepartingServices()
	return o.readPorts(ctx, observed)
}

// maxPortListAge is the maximum age of the cached port list that is used to find the ports of a security group.
const maxPortListAge = 30 * time.Second

// optionalReadTimeout limits a read that a repair can do without. A request that hangs otherwise takes minutes.
const optionalReadTimeout = 15 * time.Second

// readCertificates reads the Service's certificates in Barbican. If the Service names no Secret, they are needed only to
// delete them.
func (observed *Observation) readCertificates(ctx context.Context, set *certificates.Set) (err error) {
	observed.certificates = set
	if len(observed.Intent.Secrets()) == 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, optionalReadTimeout)
		defer cancel()
	}
	observed.Actual.Certificates, err = set.Stored(ctx, observed.Kube.Cluster, spec.HasCertificates(observed.Kube.Input))
	return err
}

// resolveDesiredState computes observed.Desired from the Service's parsed settings and the cloud's networks. listErr is
// the error from listing the Service's certificates in Barbican.
func (o *Observer) resolveDesiredState(ctx context.Context, memory *Memory, observed *Observation, listErr error) error {
	in, set := observed.Kube.Input, &memory.certificates
	b := observed.Actual.Balancer
	observed.dropUnavailableAddresses()
	if trial := observed.FindTrialBalancer(); trial != nil {
		observed.Intent = observed.Intent.Like(trial)
	}
	needs := observed.Intent.Needs()
	if observed.IsInternalButExposed() {
		needs.Subnets, needs.ExternalNetworks, needs.UsableNetworks = true, true, true
	}
	facts, err := o.inventory.Facts(ctx, &observed.Intent, needs, in.Nodes, b)
	if err != nil {
		return cloud.Join(observed.InvalidErr, err)
	}
	facts.Shared = b != nil && !observed.Actual.Owned
	facts.Exposed = observed.IsInternalButExposed()
	facts.Groups = observed.Actual.SecurityGroups
	facts.Services = observed.Kube.Services
	facts.StoredCertificates = observed.Actual.Certificates
	facts.Certificates = set.Choose(ctx, in.Cluster, observed.Intent.Secrets(), b, listErr)
	facts.Previous, facts.RefusedMembers, facts.Now = observed.previousBalancers(), memory.refusedMembers, time.Now()
	facts.MemberQuotaReached, facts.RejoinDelays = memory.memberQuotaReached(), o.nodeFailures.rejoinDelays()
	facts.TLSProhibited = memory.tlsProhibited()
	observed.addLocalEndpoints(ctx, &facts)
	facts.Search, observed.NodeSearchWait = o.decideNodeSearch(ctx, &memory.nodeSearch, observed, facts)

	observed.references = referenceChecker{in.Service.Annotations, facts}
	observed.Intent = observed.Intent.Recording(facts)
	internalOnly := false
	if observed.IsInternalButExposed() {
		observed.Intent, internalOnly = observed.Intent.Confined(facts)
	}
	var problems error
	observed.Desired, observed.Notices, problems = observed.Intent.Resolve(facts)
	observed.Intent = observed.Intent.RecordingPorts(observed.Desired)
	observed.addDeniedError(observed.Desired.Refusal)
	observed.ReliableValues = plan.Certain{Members: !spec.MembersUndetermined(in, observed.InvalidErr) && observed.Kube.endpointsErr == nil, Ranges: !spec.RangesUndetermined(cloud.Join(observed.InvalidErr, problems))}
	if observed.InvalidErr == nil {
		observed.InvalidErr = cloud.Join(problems, observed.checkCertificateNamespaces(ctx, set))
	} else if assign.Served(in.Service) && spec.RangesUndetermined(problems) { // always report that the source ranges cannot be enforced
		observed.InvalidErr = cloud.Join(observed.InvalidErr, problems)
	}
	if facts.Shared {
		observed.Desired.Shared = b.ID
	}
	if b == nil {
		observed.inheritFromDeletedBalancer()
	}
	observed.limitToAssignedResources(internalOnly)
	observed.Notices = append(observed.Notices, observed.Intent.AddressNotices(observed.Desired, observed.Actual, facts.Subnets)...)
	return nil
}

// previousBalancers returns the load balancers that the Service is leaving.
func (observed *Observation) previousBalancers() []*tree.Balancer {
	if observed.replaced != nil {
		return []*tree.Balancer{observed.replaced}
	}
	return lists.Pointers(observed.Actual.Former)
}

// checkCertificateNamespaces returns an error if the Service refers to a certificate of another namespace.
//
// If a Barbican call fails, checkCertificateNamespaces removes the unchecked listeners from the desired state, so that
// the other listeners can still be created. But if the plan would then delete a listener, or no listener would remain,
// it returns the Barbican error and leaves the desired state unchanged.
func (observed *Observation) checkCertificateNamespaces(ctx context.Context, set *certificates.Set) error {
	var barbicanErr error
	checked := observed.Desired
	checked.Balancer.Listeners = nil
	for _, l := range observed.Desired.Balancer.Listeners {
		err := set.CheckForeign(ctx, []tree.Listener{l}, observed.Actual.Balancer)
		if _, isCloudErr := errors.AsType[*cloud.Error](err); isCloudErr {
			barbicanErr = cmp.Or(barbicanErr, err)
		} else if err != nil {
			return err
		} else {
			checked.Balancer.Listeners = append(checked.Balancer.Listeners, l)
		}
	}
	if barbicanErr == nil || len(checked.Balancer.Listeners) == 0 || plan.Has[plan.DeleteListener](plan.Plan(checked, observed.Actual)) {
		return barbicanErr
	}
	observed.Desired = checked
	observed.addDeniedError(barbicanErr)
	return nil
}

// readPorts reads the Neutron ports that have or need the Service's security groups. It also reads the VIP port if the
// controller manages that port's description.
func (o *Observer) readPorts(ctx context.Context, observed *Observation) (err error) {
	var ids []string
	group, vip := observed.Desired.SecurityGroup, ""
	if group != nil {
		ids = slices.Concat(group.PortIDs, group.OtherPortIDs)
	}
	if b := observed.Actual.Balancer; b != nil && observed.Desired.PortDescription != nil && b.Provisioning != tree.PendingDelete {
		vip = b.Public().PortID
		ids = append(ids, vip)
	}
	observed.Actual.Ports, err = o.inventory.Ports(ctx, maxPortListAge, ids, observed.Actual.SecurityGroups)
	if err == nil && vip != "" && !slices.ContainsFunc(observed.Actual.Ports, func(p neutron.Port) bool { return p.ID == vip }) {
		// The VIP port is missing from the cached list, so read the ports again.
		observed.Actual.Ports, err = o.inventory.Ports(ctx, 0, ids, observed.Actual.SecurityGroups)
	}
	if err != nil || group == nil {
		return err
	}
	plan.ExtendGroupToAllNodes(&observed.Desired, observed.Actual, observed.projectGroups)
	if leftOut := plan.MatchGroups(group, &observed.Actual, observed.projectGroups); len(leftOut) > 0 {
		observed.Notices = append(observed.Notices, spec.Notice{Reason: spec.NodesShutOut, Advice: true, Message: fmt.Sprintf(
			"the managed security group cannot be added to %d of %d node ports, because some ports have stateful groups and others stateless ones: %s, …",
			len(leftOut), len(leftOut)+len(group.PortIDs), leftOut[0])})
	}
	observed.checkDefaultRules()
	return nil
}

// checkDefaultRules selects the rules that Neutron added to the Service's security group and that can be deleted. It adds
// a warning about the others.
func (observed *Observation) checkDefaultRules() {
	kept := plan.CheckDefaultRules(&observed.Desired, observed.Actual, observed.projectGroups)
	if len(kept.Rules) == 0 {
		return
	}
	var ids []string
	for _, rule := range kept.Rules {
		ids = append(ids, rule.ID)
	}
	observed.Notices = append(observed.Notices, spec.Notice{Reason: spec.DefaultRulesKept, Advice: true, Message: fmt.Sprintf(
		"security group %s allows more than the Service's ports, because it still has Neutron's default rules (%s). "+
			"Underlay keeps them because %s (%s) may depend on them. To remove the rules %s safely, see docs/reference/events.md#defaultruleskept",
		kept.GroupID, kept.DescribeRules(), step.Count(len(kept.PortIDs), "Neutron port"), strings.Join(lists.Abridged(kept.PortIDs, 3), ", "), strings.Join(ids, ", "))})
}
