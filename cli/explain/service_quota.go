package explain

import (
	"fmt"
	"regexp"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/plan"
)

// These are Neutron's names for the quotas that a Service can use up.
const (
	quotaGroups      = "security_group"
	quotaRules       = "security_group_rule"
	quotaFloatingIPs = "floatingip"
)

var quotaNames = map[string]string{quotaGroups: "security groups", quotaRules: "security group rules", quotaFloatingIPs: "floating IPs"}

// pendingQuotaUse returns how many resources of each quota the pending changes for the Service would create.
func (f *serviceFacts) pendingQuotaUse() map[string]int {
	demand := map[string]int{}
	for _, one := range f.preview.Value.Steps {
		switch one := one.(type) {
		case plan.CreateSecurityGroup:
			demand[quotaGroups]++
		case plan.CreateRules:
			demand[quotaRules] += len(one.Rules)
		case plan.CreateFloatingIP:
			demand[quotaFloatingIPs]++
		}
	}
	return demand
}

// quotaCause returns a cause if the pending changes would exceed the quota of one of the resources, and otherwise "".
func (f *serviceFacts) quotaCause(resources ...string) string {
	demand := f.pendingQuotaUse()
	for _, resource := range resources {
		quota, known := f.quotas.Value[resource]
		limited := known && quota.Limit >= 0
		if limited && demand[resource] > 0 && quota.Used+demand[resource] > quota.Limit {
			return fmt.Sprintf("The project's quota for %s is exhausted (%d of %d), so the controller manager cannot create what the Service needs.",
				quotaNames[resource], quota.Used, quota.Limit)
		}
	}
	return ""
}

// groupQuotaCause is like quotaCause for security groups and their rules. If the quotas or the pending changes are
// unknown, it looks for a quota error in the Service's events.
func (f *serviceFacts) groupQuotaCause() string {
	if f.quotas.Err == nil && f.preview.Err == nil {
		return f.quotaCause(quotaGroups, quotaRules)
	}
	refusal := first(f.warnings.Value, func(e *v1.Event) bool { return refusedByQuota(e.Message) && strings.Contains(e.Message, quotaGroups) })
	if refusal == nil {
		return ""
	}
	return describeEvent(refusal)
}

// quotaRefusal matches the quota errors of Neutron, Octavia and Cinder, also when another controller quotes them in a
// message.
var quotaRefusal = regexp.MustCompile(`Quota exceeded|Quota has been met|exceeds allowed .* quota|Maximum number of \w+ allowed`)

// refusedByQuota reports whether the message of an event or a condition contains a quota error from the cloud. Only the
// text shows that, because Kubernetes and the CSI sidecars use the same reason for all errors, and this package does
// not read the quotas of Octavia and Cinder.
func refusedByQuota(message string) bool {
	return quotaRefusal.MatchString(message) || cloud.TextHasClass(message, cloud.ErrQuota)
}

// quotaFix returns quotaCommands if the message of a volume's event or condition contains a quota error, and otherwise
// nil.
func quotaFix(message string) []text.Command {
	if !refusedByQuota(message) {
		return nil
	}
	return quotaCommands("")
}

// quotaCommands returns the commands that show the project's quotas. They include Octavia's quotas unless project is
// "".
func quotaCommands(project string) []text.Command {
	fix := []text.Command{"openstack quota show"}
	if project != "" {
		fix = append(fix, text.Commandf("openstack loadbalancer quota show %s", project))
	}
	return append(fix, "# delete unused resources, or ask your OpenStack administrator to raise the quota")
}
