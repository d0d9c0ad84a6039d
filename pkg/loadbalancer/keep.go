package loadbalancer

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// The reasons to keep a load balancer that takes no change. Each follows "because".
const (
	showsLife       = "it accepts connections"
	onlyUpdateFails = "only an update has failed, and nothing shows that it is dead"
	inGracePeriod   = "it may still accept connections"
	cannotReplace   = "it cannot be replaced as it is"
)

// reasonToKeep returns why a load balancer that takes no change is not recreated; "" if it is. The first row that matches
// decides:
//
//	Octavia reports that it serves nothing                      recreate
//	it lacks something, and serves one Service                  recreate
//	it lacks nothing, and only an update has failed             keep
//	none of its members is a node any more                      recreate
//	it has had no traffic for the grace period                  recreate
//	anything else                                               keep
func (rec *record) reasonToKeep(seen *observation) string {
	if !seen.ours() || !seen.actual.Balancer.Serves() {
		return ""
	}
	switch lacks := rec.lacksSomething(seen); {
	case lacks && !seen.shared():
		return ""
	case !lacks && seen.onlyUpdateFailed():
		return onlyUpdateFails
	case lacks && seen.hasLostAllNodes(), rec.traffic.life == silent:
		return ""
	case rec.traffic.life == alive:
		return showsLife
	default:
		return inGracePeriod
	}
}

// dependsOnTraffic reports whether reasonToKeep may need the statistics, now or when failed parts prove to stay so.
func (seen *observation) dependsOnTraffic() bool {
	b := seen.actual.Balancer
	failed := seen.needsRepair() || seen.parts.Failed && !seen.desired.Gone
	if !failed || !seen.ours() || !b.Serves() {
		return false
	}
	return seen.shared() || b.Provisioning == tree.Failed && !seen.onlyUpdateFailed()
}

// noteInEffect remembers a load balancer whose parts are all settled. Octavia also shows the values of a change that has
// failed, so only such an observation tells what the amphora serves. Until there is one, the first has to do.
func (rec *record) noteInEffect(b *tree.Balancer) {
	if b == nil || b.Provisioning.Pending() {
		return
	}
	first := rec.inEffect == nil || rec.inEffect.ID != b.ID
	settled := b.Provisioning == tree.Active && len(b.Unsettled()) == 0
	if first || settled {
		rec.inEffect, rec.traffic = b, trafficWatch{}
	}
}

// lacksSomething reports whether the load balancer lacks something of the Service, or holds up one that leaves. An
// unresponsive one has failed to take a change of its parts, and is judged by what it had before.
func (rec *record) lacksSomething(seen *observation) bool {
	served := seen.actual
	if seen.actual.Unresponsive {
		served.Balancer = rec.inEffect
	}
	return plan.Lacks(seen.desired, served) != "" || seen.holdsLeavingService()
}

// holdsLeavingService reports whether a Service that has ended or moved still has a listener on the load balancer.
func (seen *observation) holdsLeavingService() bool {
	b := seen.actual.Balancer
	leaves := func(name string) bool {
		s := seen.serviceNamed(name)
		if s == nil || s.UID == seen.query.Service.UID {
			return false
		}
		return !assign.Wants(s) || cmp.Or(spec.BalancerID(s), b.ID) != b.ID
	}
	return slices.ContainsFunc(lists.Pointers(b.Listeners), func(l *tree.Listener) bool { return slices.ContainsFunc(servicesOfListener(l), leaves) })
}

// hasLostAllNodes reports whether the load balancer has members, and none of them is a node or in a node's pod CIDR. It
// then accepts connections, and has nobody to hand them to.
func (seen *observation) hasLostAllNodes() bool {
	nodes := spec.NodeAddresses(seen.query.Nodes)
	var podCIDRs []tree.Subnet
	for _, node := range seen.query.Nodes {
		podCIDRs = append(podCIDRs, lists.Map(node.Spec.PodCIDRs, func(cidr string) tree.Subnet { return tree.Subnet{CIDR: cidr} })...)
	}
	var members []tree.Member
	for _, pool := range seen.actual.Balancer.AllPools() {
		members = append(members, pool.Members...)
	}
	return len(members) > 0 && !slices.ContainsFunc(members, func(m tree.Member) bool {
		return nodes[m.Address] || slices.ContainsFunc(podCIDRs, func(s tree.Subnet) bool { return s.Contains(m.Address) })
	})
}

// onlyUpdateFailed reports whether the load balancer takes no change because one has failed. Only amphorae get into
// ERROR in another way: when Octavia misses their heartbeats, and fails to replace them.
func (seen *observation) onlyUpdateFailed() bool {
	b := seen.actual.Balancer
	return seen.actual.Unresponsive || updateFailed(b) || !tree.IsAmphora(b.Provider)
}

// updateFailed reports whether ERROR comes from an update of the load balancer itself, which marks its listeners too.
// Its amphora then runs on with the previous configuration. A failover would delete that amphora, and the cause may keep
// the next one from starting.
func updateFailed(b *tree.Balancer) bool {
	return len(b.Listeners) > 0 && !slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return l.Provisioning != tree.Failed })
}

// keepOrFailOver sets observation.kept for a load balancer that is not recreated, unless a failover is to be tried.
// attempted: the last repair was too recent for another.
func (c *Controller) keepOrFailOver(ctx context.Context, rec *record, seen *observation, because string, attempted bool) {
	b := seen.actual.Balancer
	var state string
	switch complete := !rec.lacksSomething(seen); {
	case complete && seen.actual.Unresponsive:
		state = "parts of it stay in ERROR, and their last change may not be in effect"
	case complete && updateFailed(b):
		state = "it is in ERROR after an update that has not reached its amphora"
	case c.repairs.FailoverDenied(b):
		state = "it is in ERROR, and a failover is denied"
	case attempted:
		state = "it is in ERROR, and the last repair has not helped"
	default:
		return
	}
	var next string
	switch blind := rec.traffic.err; {
	case because != inGracePeriod:
		next = "Ask the cloud's operators to repair it. " + c.adviceOnDeletion(ctx, seen)
	case blind != nil:
		next = fmt.Sprintf("It is recreated after %.0f minutes in which its statistics cannot be read: %s", blindGracePeriod.Minutes(), cloud.Text(blind))
	default:
		next = fmt.Sprintf("It is recreated if its statistics show none for %.0f minutes", gracePeriod.Minutes())
	}
	seen.keptBecause = because
	seen.kept = fmt.Errorf("load balancer %s takes no change: %s. It is kept, because %s. %s", b.Label(), state, because, next)
}

// adviceOnDeletion has the command that deletes the load balancer only if all its Services would be served again, at
// their addresses and to no more clients.
func (c *Controller) adviceOnDeletion(ctx context.Context, seen *observation) string {
	if err := c.whyNotDelete(ctx, seen); err != nil {
		return "Do not delete it: " + err.Error()
	}
	return fmt.Sprintf("If it does not answer, get a new one with the same addresses: %s",
		text.Commandf("openstack loadbalancer delete --cascade %s", seen.balancerID()))
}

// whyNotDelete returns what speaks against deleting the load balancer by hand, or nil.
func (c *Controller) whyNotDelete(ctx context.Context, seen *observation) error {
	if failed := seen.failedCreate(); failed != nil {
		return fmt.Errorf("the cloud has failed to create load balancer %s, and may fail again", failed.Label())
	}
	next := c.rehearse(ctx, seen)
	return cmp.Or(next.harm, next.loss)
}

// keepDespiteSilence sets and returns observation.kept for a load balancer whose recreation would do harm.
func (seen *observation) keepDespiteSilence(harm error) error {
	seen.keptBecause = cannotReplace
	seen.kept = fmt.Errorf("load balancer %s takes no change, and shows no sign of life in ERROR. It is kept, because %w. "+
		"Change that, or ask the cloud's operators to repair it", seen.actual.Balancer.Label(), harm)
	return seen.kept
}
