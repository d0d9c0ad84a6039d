package plan

import (
	"fmt"
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// Opens describes an access restriction that would be lost if the load balancer next replaced the Service's current
// one, such as "port TCP/443 requires a client certificate". It returns "" if none would be lost. A restriction that
// the desired state explicitly removes does not count.
func Opens(desired tree.Desired, actual tree.Actual, next *tree.Balancer) string {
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
	for _, l := range lists.Pointers(next.Listeners) {
		if what := pl.lostListenerRestriction(l); what != "" {
			return fmt.Sprintf("port %s %s", l.Key(), what)
		}
	}
	return ""
}

// lostListenerRestriction describes a restriction that the existing listener on the same port has and next lacks, such
// as "is disabled", or returns "".
func (pl *planner) lostListenerRestriction(next *tree.Listener) string {
	existing := pl.balancer.Listener(next.Key())
	if existing == nil || !pl.mayUseListener(existing) {
		return ""
	}
	if isAdminDown(existing.Settings.AdminUp) || existing.Pool != nil && isAdminDown(existing.Pool.Settings.AdminUp) {
		return "is disabled"
	}
	if existing.RequiresClientCertificate && next.Protocol == existing.Protocol {
		return "requires a client certificate"
	}
	allowed := existing.Settings.AllowedCIDRs
	if want := pl.desired.Balancer.Listener(next.Key()); want != nil && want.Settings.AllowedCIDRs != nil {
		allowed = want.Settings.AllowedCIDRs
	}
	if clients := pl.parseAllowedCIDRs(allowed); containsAllPrefixes(clients, pl.parseAllowedCIDRs(nil)) || containsAllPrefixes(clients, pl.parseAllowedCIDRs(next.Settings.AllowedCIDRs)) {
		return ""
	}
	return "allows only " + strings.Join(lists.Abridged(allowed, 3), ", ")
}

func isAdminDown(adminUp *bool) bool { return adminUp != nil && !*adminUp }
