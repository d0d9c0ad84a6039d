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

// The resources of Neutron's quotas that the steps for a Service take.
const (
	quotaGroups      = "security_group"
	quotaRules       = "security_group_rule"
	quotaFloatingIPs = "floatingip"
)

var quotaNames = map[string]string{quotaGroups: "security groups", quotaRules: "security group rules", quotaFloatingIPs: "floating IPs"}

// demand returns how much of each resource the controller manager would take for the Service now.
func (f *serviceFacts) demand() map[string]int {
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

// fullQuota is a cause if the quota of one of the resources has no room for the Service; else "".
func (f *serviceFacts) fullQuota(resources ...string) string {
	demand := f.demand()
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

// fullGroupQuota is fullQuota for the Service's security group. Where the quotas are not known, an event tells.
func (f *serviceFacts) fullGroupQuota() string {
	if f.quotas.Err == nil && f.preview.Err == nil {
		return f.fullQuota(quotaGroups, quotaRules)
	}
	refusal := first(f.warnings.Value, func(e *v1.Event) bool { return refusedByQuota(e.Message) && strings.Contains(e.Message, quotaGroups) })
	if refusal == nil {
		return ""
	}
	return describeEvent(refusal)
}

// quotaRefusal matches the refusals of Neutron, Octavia and Cinder, which other controllers quote too.
var quotaRefusal = regexp.MustCompile(`Quota exceeded|Quota has been met|exceeds allowed .* quota|Maximum number of \w+ allowed`)

// refusedByQuota reports whether an event or a condition quotes a refusal of the cloud because of a quota. Kubernetes and
// the CSI sidecars write these with one reason for all errors, and Octavia's and Cinder's quotas are not read here.
func refusedByQuota(message string) bool {
	return quotaRefusal.MatchString(message) || cloud.TextHasClass(message, cloud.ErrQuota)
}

// quotaFix is quotaCommands if the message of a volume's event or condition has a refusal because of a quota; else nil.
func quotaFix(message string) []text.Command {
	if !refusedByQuota(message) {
		return nil
	}
	return quotaCommands("")
}

// quotaCommands show the quotas. With a project, they include those of Octavia.
func quotaCommands(project string) []text.Command {
	fix := []text.Command{"openstack quota show"}
	if project != "" {
		fix = append(fix, text.Commandf("openstack loadbalancer quota show %s", project))
	}
	return append(fix, "# delete unused resources, or ask your OpenStack administrator to raise the quota")
}
