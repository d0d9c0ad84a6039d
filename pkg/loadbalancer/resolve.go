package loadbalancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// portListAge is how old the list of ports may be that shows who carries a security group.
const portListAge = 30 * time.Second

// resolve computes the desired state of a Service that is to be served, within its grant.
func (c *Controller) resolve(ctx context.Context, seen *observation, set *certificates.Set, listErr error) error {
	in := seen.query.Input
	b := seen.actual.Balancer
	seen.narrowIntent()
	if trial := seen.trial(); trial != nil {
		seen.intent = seen.intent.Like(trial)
	}
	needs := seen.intent.Needs()
	if seen.exposed() {
		needs.Subnets, needs.ExternalNetworks, needs.UsableNetworks = true, true, true
	}
	facts, err := c.inventory.Facts(ctx, &seen.intent, needs, in.Nodes, b)
	if err != nil {
		return cloud.Join(seen.invalid, err)
	}
	facts.Shared = b != nil && !seen.actual.Owned
	facts.Exposed = seen.exposed()
	facts.Groups = seen.actual.SecurityGroups
	facts.Services = seen.query.services
	facts.StoredCertificates = seen.actual.Certificates
	facts.Certificates = set.Choose(ctx, in.Cluster, seen.intent.Secrets(), b, listErr)

	seen.references = references{in.Service.Annotations, facts}
	seen.intent = seen.intent.Recording(facts)
	confined := false
	if seen.exposed() {
		seen.intent, confined = seen.intent.Confined(facts)
	}
	var problems error
	seen.desired, seen.notices, problems = seen.intent.Resolve(facts)
	seen.certain = plan.Certain{Members: !spec.MembersUndetermined(in, seen.invalid) && seen.query.endpointsErr == nil, Ranges: !spec.RangesUndetermined(cloud.Join(seen.invalid, problems))}
	if seen.invalid == nil {
		seen.invalid = cloud.Join(problems, seen.checkCertificates(ctx, set))
	} else if assign.Served(in.Service) && spec.RangesUndetermined(problems) { // no other mistake may hide that the Service stays open
		seen.invalid = cloud.Join(seen.invalid, problems)
	}
	if facts.Shared {
		seen.desired.Shared = b.ID
	}
	if b == nil {
		seen.setOriginOfNew()
	}
	seen.restrict(confined)
	seen.notices = append(seen.notices, seen.intent.AddressNotices(seen.desired, seen.actual, facts.Subnets)...)
	return nil
}

// checkCertificates returns an error if the Service asks for the certificate of another namespace. While Barbican cannot
// tell, a new port is left out and the others are served. It is an error too if that would remove a listener, or leave none.
func (seen *observation) checkCertificates(ctx context.Context, set *certificates.Set) error {
	var unchecked error
	without := seen.desired
	without.Balancer.Listeners = nil
	for _, l := range seen.desired.Balancer.Listeners {
		err := set.CheckForeign(ctx, []tree.Listener{l}, seen.actual.Balancer)
		if _, ofCloud := errors.AsType[*cloud.Error](err); ofCloud {
			unchecked = cmp.Or(unchecked, err)
		} else if err != nil {
			return err
		} else {
			without.Balancer.Listeners = append(without.Balancer.Listeners, l)
		}
	}
	if unchecked == nil || len(without.Balancer.Listeners) == 0 || hasStep[plan.DeleteListener](plan.Plan(without, seen.actual)) {
		return unchecked
	}
	seen.desired = without
	seen.deny(unchecked)
	return nil
}

// readPorts reads the ports that carry the Service's groups or are to, and the VIP port where that is to be written.
func (c *Controller) readPorts(ctx context.Context, seen *observation) (err error) {
	var ids []string
	group, vip := seen.desired.SecurityGroup, ""
	if group != nil {
		ids = slices.Clone(group.PortIDs)
	}
	if b := seen.actual.Balancer; b != nil && seen.desired.PortDescription != nil && b.Provisioning != tree.PendingDelete {
		vip = b.Public().PortID
		ids = append(ids, vip)
	}
	seen.actual.Ports, err = c.inventory.Ports(ctx, portListAge, ids, seen.actual.SecurityGroups)
	if err == nil && vip != "" && !slices.ContainsFunc(seen.actual.Ports, func(p tree.Port) bool { return p.ID == vip }) {
		seen.actual.Ports, err = c.inventory.Ports(ctx, 0, ids, seen.actual.SecurityGroups) // it is newer than the list
	}
	if err != nil || group == nil {
		return err
	}
	if leftOut := plan.MatchGroups(group, &seen.actual, seen.groups); len(leftOut) > 0 {
		seen.notices = append(seen.notices, spec.Notice{Reason: spec.NodesShutOut, Advice: true, Message: fmt.Sprintf(
			"the managed security group cannot be added to %d of %d node ports, because some ports have stateful groups and others stateless ones: %s, …",
			len(leftOut), len(leftOut)+len(group.PortIDs), leftOut[0])})
	}
	return nil
}
