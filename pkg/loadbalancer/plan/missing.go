package plan

import (
	"slices"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/tree"
)

// Lacks describes the first requested resource or setting that the load balancer is missing, such as "the listener of
// port TCP/80", or returns "" if nothing is missing. Callers use it to decide whether a risky repair is justified. It
// therefore ignores minor differences: tags, names, members that are not drained yet, and leftover settings such as an
// extra header.
//
// The status ERROR alone does not make a listener count as missing. A failed update of the load balancer puts every
// listener in ERROR, so the status does not show that this listener is broken.
func Lacks(desired tree.Desired, actual tree.Actual) string {
	pl := newPlanner(desired, actual)
	if pl.balancer == nil {
		return "a load balancer"
	}
	groups := changedSet(&differences{}, "", desired.Balancer.VIPSecurityGroupIDs, pl.balancer.VIPSecurityGroupIDs)
	if actual.Owned && groups != nil {
		return "the security groups of the VIP"
	}
	for _, want := range lists.Pointers(desired.Balancer.Listeners) {
		if what := pl.describeMissingInListener(want); what != "" {
			return what + " of port " + want.Key().String()
		}
	}
	for _, l := range pl.ownListeners() {
		if !pl.isPortDesired(l) {
			return "the removal of port " + l.Key().String()
		}
	}
	return ""
}

// describeMissingInListener describes what the load balancer is missing for one desired listener, such as "the
// protocol", or returns "". See Lacks.
func (pl *planner) describeMissingInListener(want *tree.Listener) string {
	existing := pl.balancer.Listener(want.Key())
	switch {
	case existing == nil, existing.Provisioning == tree.PendingCreate:
		return "the listener"
	case !pl.mayUseListener(existing):
		return "" // Another Service has the port, and a repair would not change that.
	case existing.Protocol != want.Protocol:
		return "the protocol"
	case pl.sourceRangesMayDiffer(want.Settings.AllowedCIDRs, existing):
		return "the source ranges"
	case setting.Lacks(&want.Settings, &existing.Settings):
		return "a setting"
	case want.Pool == nil:
		return ""
	case existing.Pool != nil && monitorMismatchAffectsTraffic(want.Pool, existing.Pool):
		return "the health monitor"
	default:
		return describeMissingInPool(want.Pool, existing.Pool)
	}
}

// sourceRangesMayDiffer reports whether the clients that a listener allows might differ from the desired ones. It is
// true if the reported CIDRs differ. It is also true if a restriction is desired and the listener's own update has
// failed, because Octavia can then report CIDRs that are not in effect.
func (pl *planner) sourceRangesMayDiffer(want []string, existing *tree.Listener) bool {
	if want == nil || existing.Settings.AllowedCIDRs == nil {
		return false
	}
	wanted, reported := access.Listed(want).At(pl.balancer), access.Listed(existing.Settings.AllowedCIDRs).At(pl.balancer)
	ownUpdateFailed := existing.Provisioning == tree.Failed && pl.balancer.Provisioning != tree.Failed
	return !wanted.Equal(reported) || ownUpdateFailed && !wanted.Equal(access.All().At(pl.balancer))
}

// monitorMismatchAffectsTraffic reports whether the health monitor differs from the desired one in a situation where
// that affects clients: a member is marked as down, or the monitor is what selects the nodes that have a pod
// (externalTrafficPolicy: Local).
func monitorMismatchAffectsTraffic(want, existing *tree.Pool) bool {
	asksKubeProxy := slices.ContainsFunc(want.Members, func(m tree.Member) bool { return isNonZero(m.MonitorPort) })
	if !existing.HasMemberDown() && !asksKubeProxy {
		return false
	}
	if want.Monitor == nil || existing.Monitor == nil {
		return (want.Monitor != nil) != (existing.MonitorID != "")
	}
	return want.Monitor.Type != existing.Monitor.Type || setting.Lacks(want.Monitor, existing.Monitor)
}

// describeMissingInPool describes what the existing pool is missing, such as "the members", or returns "". See Lacks.
func describeMissingInPool(want, existing *tree.Pool) string {
	if existing == nil || existing.Protocol != want.Protocol || existing.Provisioning == tree.Failed {
		return "the pool"
	}
	if setting.Lacks(&want.Settings, &existing.Settings) {
		return "a setting"
	}
	monitored := existing.MonitorID != ""
	serves := func(want, existing tree.Member) bool {
		wrongCheck := monitored && bothSetAndDiffer(want.MonitorPort, existing.MonitorPort)
		wronglyDrained := isNonZero(want.Weight) && existing.Weight != nil && *existing.Weight == 0
		inEffect := want.Target == existing.Target && existing.Provisioning != tree.Failed
		return inEffect && !wrongCheck && !wronglyDrained
	}
	if want.Members != nil && !slices.EqualFunc(want.Members, existing.Members, serves) {
		return "the members"
	}
	return ""
}

func isNonZero[T comparable](value *T) bool {
	var none T
	return value != nil && *value != none
}
