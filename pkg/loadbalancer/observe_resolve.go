package loadbalancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// maxPortListAge is the maximum age of the cached port list that is used to find the ports of a security group.
const maxPortListAge = 30 * time.Second

// optionalReadTimeout limits a read that a repair can do without. A request that hangs otherwise takes minutes.
const optionalReadTimeout = 15 * time.Second

// readCertificates reads the Service's certificates in Barbican. If the Service names no Secret, they are needed only to
// delete them.
func (observed *observation) readCertificates(ctx context.Context, set *certificates.Set) (err error) {
	observed.certificates = set
	if len(observed.intent.Secrets()) == 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, optionalReadTimeout)
		defer cancel()
	}
	observed.actual.Certificates, err = set.Stored(ctx, observed.kube.Cluster, spec.HasCertificates(observed.kube.Input))
	return err
}

// resolveDesiredState computes observed.desired from the Service's parsed settings and the cloud's networks. listErr is
// the error from listing the Service's certificates in Barbican.
func (c *Controller) resolveDesiredState(ctx context.Context, state *serviceState, observed *observation, listErr error) error {
	in, set := observed.kube.Input, &state.certificates
	b := observed.actual.Balancer
	observed.dropUnavailableAddresses()
	if trial := observed.findTrialBalancer(); trial != nil {
		observed.intent = observed.intent.Like(trial)
	}
	needs := observed.intent.Needs()
	if observed.isInternalButExposed() {
		needs.Subnets, needs.ExternalNetworks, needs.UsableNetworks = true, true, true
	}
	facts, err := c.inventory.Facts(ctx, &observed.intent, needs, in.Nodes, b)
	if err != nil {
		return cloud.Join(observed.invalidErr, err)
	}
	facts.Shared = b != nil && !observed.actual.Owned
	facts.Exposed = observed.isInternalButExposed()
	facts.Groups = observed.actual.SecurityGroups
	facts.Services = observed.kube.services
	facts.StoredCertificates = observed.actual.Certificates
	facts.Certificates = set.Choose(ctx, in.Cluster, observed.intent.Secrets(), b, listErr)
	facts.Previous, facts.RefusedMembers, facts.Now = observed.previousBalancers(), state.refusedMembers, time.Now()
	facts.MemberQuotaReached, facts.RejoinDelays = state.memberQuotaReached(), c.nodeFailures.rejoinDelays()
	observed.addLocalEndpoints(ctx, &facts)
	facts.Search, observed.nodeSearchWait = c.decideNodeSearch(ctx, &state.nodeSearch, observed, facts)

	observed.references = referenceChecker{in.Service.Annotations, facts}
	observed.intent = observed.intent.Recording(facts)
	internalOnly := false
	if observed.isInternalButExposed() {
		observed.intent, internalOnly = observed.intent.Confined(facts)
	}
	var problems error
	observed.desired, observed.notices, problems = observed.intent.Resolve(facts)
	observed.intent = observed.intent.RecordingPorts(observed.desired)
	observed.addDeniedError(observed.desired.Refusal)
	observed.reliableValues = plan.Certain{Members: !spec.MembersUndetermined(in, observed.invalidErr) && observed.kube.endpointsErr == nil, Ranges: !spec.RangesUndetermined(cloud.Join(observed.invalidErr, problems))}
	if observed.invalidErr == nil {
		observed.invalidErr = cloud.Join(problems, observed.checkCertificateNamespaces(ctx, set))
	} else if assign.Served(in.Service) && spec.RangesUndetermined(problems) { // always report that the source ranges cannot be enforced
		observed.invalidErr = cloud.Join(observed.invalidErr, problems)
	}
	if facts.Shared {
		observed.desired.Shared = b.ID
	}
	if b == nil {
		observed.inheritFromDeletedBalancer()
	}
	observed.limitToAssignedResources(internalOnly)
	observed.notices = append(observed.notices, observed.intent.AddressNotices(observed.desired, observed.actual, facts.Subnets)...)
	return nil
}

// previousBalancers returns the load balancers that the Service is leaving.
func (observed *observation) previousBalancers() []*tree.Balancer {
	if observed.replaced != nil {
		return []*tree.Balancer{observed.replaced}
	}
	return lists.Pointers(observed.actual.Former)
}

// checkCertificateNamespaces returns an error if the Service refers to a certificate of another namespace.
//
// If a Barbican call fails, checkCertificateNamespaces removes the unchecked listeners from the desired state, so that
// the other listeners can still be created. But if the plan would then delete a listener, or no listener would remain,
// it returns the Barbican error and leaves the desired state unchanged.
func (observed *observation) checkCertificateNamespaces(ctx context.Context, set *certificates.Set) error {
	var barbicanErr error
	checked := observed.desired
	checked.Balancer.Listeners = nil
	for _, l := range observed.desired.Balancer.Listeners {
		err := set.CheckForeign(ctx, []tree.Listener{l}, observed.actual.Balancer)
		if _, isCloudErr := errors.AsType[*cloud.Error](err); isCloudErr {
			barbicanErr = cmp.Or(barbicanErr, err)
		} else if err != nil {
			return err
		} else {
			checked.Balancer.Listeners = append(checked.Balancer.Listeners, l)
		}
	}
	if barbicanErr == nil || len(checked.Balancer.Listeners) == 0 || hasStep[plan.DeleteListener](plan.Plan(checked, observed.actual)) {
		return barbicanErr
	}
	observed.desired = checked
	observed.addDeniedError(barbicanErr)
	return nil
}

// readPorts reads the Neutron ports that have or need the Service's security groups. It also reads the VIP port if the
// controller manages that port's description.
func (c *Controller) readPorts(ctx context.Context, observed *observation) (err error) {
	var ids []string
	group, vip := observed.desired.SecurityGroup, ""
	if group != nil {
		ids = slices.Concat(group.PortIDs, group.OtherPortIDs)
	}
	if b := observed.actual.Balancer; b != nil && observed.desired.PortDescription != nil && b.Provisioning != tree.PendingDelete {
		vip = b.Public().PortID
		ids = append(ids, vip)
	}
	observed.actual.Ports, err = c.inventory.Ports(ctx, maxPortListAge, ids, observed.actual.SecurityGroups)
	if err == nil && vip != "" && !slices.ContainsFunc(observed.actual.Ports, func(p neutron.Port) bool { return p.ID == vip }) {
		// The VIP port is missing from the cached list, so read the ports again.
		observed.actual.Ports, err = c.inventory.Ports(ctx, 0, ids, observed.actual.SecurityGroups)
	}
	if err != nil || group == nil {
		return err
	}
	plan.ExtendGroupToAllNodes(&observed.desired, observed.actual, observed.projectGroups)
	if leftOut := plan.MatchGroups(group, &observed.actual, observed.projectGroups); len(leftOut) > 0 {
		observed.notices = append(observed.notices, spec.Notice{Reason: spec.NodesShutOut, Advice: true, Message: fmt.Sprintf(
			"the managed security group cannot be added to %d of %d node ports, because some ports have stateful groups and others stateless ones: %s, …",
			len(leftOut), len(leftOut)+len(group.PortIDs), leftOut[0])})
	}
	observed.checkDefaultRules()
	return nil
}
