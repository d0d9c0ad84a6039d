package plan

import (
	"fmt"
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// Opens describes an access restriction of the Service's load balancer that its replacement, next, would not have. It
// returns "" if there is none. A restriction that the Service's own settings remove does not count.
func Opens(desired tree.Desired, actual tree.Actual, next *tree.Balancer) string {
	v := newView(desired, actual)
	b := v.balancer
	switch {
	case b == nil:
		return ""
	case disabled(b.AdminUp):
		return "it is disabled"
	case len(b.VIPSecurityGroupIDs) > 0 && len(next.VIPSecurityGroupIDs) == 0 && desired.Balancer.VIPSecurityGroupIDs == nil:
		return "its VIP has the security groups " + strings.Join(b.VIPSecurityGroupIDs, ", ")
	}
	for _, l := range lists.Pointers(next.Listeners) {
		if what := v.portOpens(l); what != "" {
			return fmt.Sprintf("port %s %s", l.Key(), what)
		}
	}
	return ""
}

func (v *view) portOpens(next *tree.Listener) string {
	at := v.balancer.Listener(next.Key())
	if at == nil || !v.usable(at) {
		return ""
	}
	if disabled(at.Settings.AdminUp) || at.Pool != nil && disabled(at.Pool.Settings.AdminUp) {
		return "is disabled"
	}
	if at.RequiresClientCertificate && next.Protocol == at.Protocol {
		return "requires a client certificate"
	}
	allowed := at.Settings.AllowedCIDRs
	if want := v.desired.Balancer.Listener(next.Key()); want != nil && want.Settings.AllowedCIDRs != nil {
		allowed = want.Settings.AllowedCIDRs
	}
	if clients := v.clients(allowed); covers(clients, v.clients(nil)) || covers(clients, v.clients(next.Settings.AllowedCIDRs)) {
		return ""
	}
	return "allows only " + strings.Join(lists.Abridged(allowed, 3), ", ")
}

func disabled(adminUp *bool) bool { return adminUp != nil && !*adminUp }
