package spec

import (
	"cmp"
	"encoding/json"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/tree"
)

// An exemption is a value that would be rejected, for example by the restrict option of cloud.conf, but that a Service
// is allowed to keep because its load balancer already uses it. While the load balancer is being recreated, the cloud
// does not show which values it used, so exemptions are also stored in a status condition. An annotation would not be
// safe, because anyone who can edit the Service could use it to add exemptions.

// ConditionExempt is the type of the Service condition that lists the values that the Service is allowed to keep only
// because it already uses them. The message is a JSON array. A Service without such values does not have the condition.
const ConditionExempt = "LoadBalancerExemptions"

// maxConditionMessage is the API server's limit on the length of a condition message, in bytes.
const maxConditionMessage = 32 << 10

// settingValue is one value of a setting, such as one subnet ID. Name is an annotation name, exemptCertificate or
// exemptFloatingIP.
type settingValue struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

const (
	// exemptCertificate is the settingValue.Name of both default and SNI certificates.
	exemptCertificate = "certificate"
	exemptFloatingIP  = "floating-ip"
)

// exemptions holds the values that the Service's load balancer uses, or used until it was deleted. The Service is
// allowed to keep them even if they would be rejected as new values, for example by the restrict option of cloud.conf.
type exemptions struct {
	// stored holds the values that the Service's ConditionExempt condition lists.
	stored sets.Set[settingValue]
	// inUse returns the values that the load balancer currently uses. It is called only when a value would be rejected.
	inUse func() sets.Set[settingValue]
	// hasFloatingIP is true if a floating IP is attached to the Service's load balancer.
	hasFloatingIP bool
}

// Using returns a copy of the input that includes actual, the Service's existing cloud resources. Read then accepts the
// values that these resources already use, even if the restrict option of cloud.conf forbids the values.
func (in Input) Using(actual tree.Actual) Input {
	in.actual = actual
	return in
}

func (in Input) exemptions() exemptions {
	b := in.actual.Balancer
	return exemptions{
		stored:        storedExemptions(in.Service),
		inUse:         sync.OnceValue(in.valuesInUse),
		hasFloatingIP: b != nil && slices.ContainsFunc(in.actual.FloatingIPs, b.Behind),
	}
}

// has reports whether the Service is allowed to keep the value. If the Service has a floating IP, this is true for any
// value of the floatingSubnetAnnotations, because they affect only new floating IPs.
func (e exemptions) has(value settingValue) bool {
	if e.stored.Has(value) || e.hasFloatingIP && slices.Contains(floatingSubnetAnnotations, value.Name) {
		return true
	}
	return e.inUse().Has(value)
}

func (e exemptions) hasAll(values []settingValue) bool {
	return !slices.ContainsFunc(values, func(value settingValue) bool { return !e.has(value) })
}

func storedExemptions(service *v1.Service) sets.Set[settingValue] {
	var all []settingValue
	condition := meta.FindStatusCondition(service.Status.Conditions, ConditionExempt)
	if condition == nil || json.Unmarshal([]byte(condition.Message), &all) != nil {
		return nil
	}
	return sets.New(all...)
}

// HadAddress reports whether the status of a Service proves that the Service has used the address. It ignores the
// LoadBalancerAddress annotation, which users can write.
func HadAddress(service *v1.Service, address string) bool {
	hasAddress := func(i v1.LoadBalancerIngress) bool { return i.IP != "" && ips.Canonical(i.IP) == address }
	return slices.ContainsFunc(service.Status.LoadBalancer.Ingress, hasAddress) || storedExemptions(service).Has(settingValue{exemptFloatingIP, address})
}

// valuesInUse returns the current setting values of the Service's load balancer and listeners. If the Service does not
// own the load balancer, the result is empty until the Service has a listener on it.
func (in Input) valuesInUse() sets.Set[settingValue] {
	all, b := sets.New[settingValue](), in.actual.Balancer
	if b == nil {
		return all
	}
	identity := Intent{cluster: in.Cluster, service: ServiceOf(in.Service)}
	listeners := lists.Filter(lists.Pointers(b.Listeners), func(l *tree.Listener) bool {
		services := owner.ServicesOfPart(l.Tags, l.Name)
		return len(services) == 0 && in.actual.Owned || slices.ContainsFunc(services, identity.owner().HasBalancerName)
	})
	if len(listeners) == 0 && !in.actual.Owned {
		return all
	}
	add := func(name string, values ...string) {
		for _, value := range values {
			all.Insert(settingValue{name, value})
		}
	}
	add(setting.FlavorID, b.FlavorID)
	add(setting.Zone, b.AvailabilityZone)
	add(setting.NetworkID, b.VIP.NetworkID)
	add(setting.PortID, b.VIP.PortID)
	add(setting.VipGroups, b.VIPSecurityGroupIDs...)
	for _, vip := range b.VIPs() {
		add(setting.SubnetID, vip.SubnetID)
		add(setting.AdditionalSubnetID, vip.SubnetID)
		add(setting.MemberSubnetID, vip.SubnetID)
	}
	for _, f := range lists.Filter(in.actual.FloatingIPs, b.Behind) {
		add(setting.FloatNetworkID, f.NetworkID)
	}
	for _, l := range listeners {
		add(exemptCertificate, l.Settings.Refs()...)
		for _, m := range ptr.Deref(l.Pool, tree.Pool{}).Members {
			add(setting.MemberSubnetID, ptr.Deref(m.SubnetID, ""))
		}
		for _, row := range lists.Pointers(portSettings()) {
			if text, ok := row.Get(l); ok {
				add(row.Name, text)
			}
		}
	}
	return all
}

// Exemptions returns the ConditionExempt condition, or nil if it would be empty. The condition lists the values that
// the Service is allowed to keep only because it already uses them. It also lists floatingIPs, the addresses that the
// Service keeps despite restrict=addresses in cloud.conf.
func (intent Intent) Exemptions(floatingIPs []string) *metav1.Condition {
	all := lists.Map(floatingIPs, func(address string) settingValue { return settingValue{exemptFloatingIP, address} })
	all = append(all, lists.Filter(slices.Concat(intent.allForbiddenValues(), intent.invalidManualValues()), intent.exemptions.has)...)
	if len(all) == 0 {
		return nil
	}
	slices.SortFunc(all, func(a, b settingValue) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Value, b.Value)) })
	all = slices.Compact(all)
	message, _ := json.Marshal(all) // strings always marshal
	for len(message) > maxConditionMessage {
		// The message is too long, so drop the first eighth of the sorted values. Certificates sort near the front, and
		// are the safest to drop because they can still be read from the listeners.
		all = all[len(all)/8+1:]
		message, _ = json.Marshal(all)
	}
	return &metav1.Condition{Type: ConditionExempt, Status: metav1.ConditionTrue, Reason: "AlreadyInUse", Message: string(message)}
}
