package plan

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/tree"
)

// Opens describes an access restriction that would be lost if the load balancer next, with the managed security group
// nextGroup, replaced the Service's current one. An example is "port TCP/443 requires a client certificate". It returns ""
// if none would be lost. A restriction that the desired state explicitly removes does not count.
func Opens(desired tree.Desired, actual tree.Actual, next *tree.Balancer, nextGroup *tree.DesiredSecurityGroup) string {
	pl := newPlanner(desired, actual)
	b := pl.balancer
	switch {
	case b == nil:
		return ""
	case isAdminDown(b.AdminUp):
		return "it is disabled"
	case len(b.VIPSecurityGroupIDs) > 0 && len(next.VIPSecurityGroupIDs) == 0 && desired.Balancer.VIPSecurityGroupIDs == nil:
		return "its VIP has the security groups " + strings.Join(b.VIPSecurityGroupIDs, ", ")
	}
	groups := access.DesiredGroup(nextGroup)
	for _, l := range lists.Pointers(next.Listeners) {
		if what := pl.lostListenerRestriction(l, access.Admitted(next, l, groups)); what != "" {
			return fmt.Sprintf("port %s %s", l.Key(), what)
		}
	}
	return ""
}

// lostListenerRestriction describes a restriction that the existing listener on the same port has and next lacks, such
// as "is disabled", or returns "". after describes the clients of next.
func (pl *planner) lostListenerRestriction(next *tree.Listener, after access.Admission) string {
	existing := pl.balancer.Listener(next.Key())
	if existing == nil || !pl.mayUseListener(existing) {
		return ""
	}
	if isAdminDown(existing.Settings.AdminUp) || existing.Pool != nil && isAdminDown(existing.Pool.Settings.AdminUp) {
		return "is disabled"
	}
	if existing.RequiresClientCertificate() && next.Protocol == existing.Protocol && !next.RequiresClientCertificate() {
		return "requires a client certificate"
	}
	allowed := existing.Settings.AllowedCIDRs
	if want := pl.desired.Balancer.Listener(next.Key()); want != nil && want.Settings.AllowedCIDRs != nil {
		allowed = want.Settings.AllowedCIDRs
	}
	// A managed group also admits the cluster's own addresses, so it counts as wider only if it admits all clients.
	isWider := func(added netip.Prefix) bool { return after.By != access.MemberGroups || added.Bits() == 0 }
	if !slices.ContainsFunc(after.AtMost().At(pl.balancer).Beyond(access.Listed(allowed)), isWider) {
		return ""
	}
	return "allows only " + strings.Join(lists.Abridged(allowed, 3), ", ")
}

func isAdminDown(adminUp *bool) bool { return adminUp != nil && !*adminUp }
