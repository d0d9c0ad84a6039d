package restriction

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
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/tree"
)

// An exemption is a value that would be rejected, for example by the restrict option of cloud.conf, but that a Service
// is allowed to keep because its load balancer already uses it. While the load balancer is being recreated, the cloud
// does not show which values it used, so exemptions are also stored in a status condition. An annotation would not be
// safe, because anyone who can edit the Service could use it to add exemptions.

// ConditionType is the type of the Service condition that lists the exemptions, as a JSON array.
const ConditionType = "LoadBalancerExemptions"

// maxConditionMessage is the API server's limit on the length of a condition message, in bytes.
const maxConditionMessage = 32 << 10

// Exemptions holds the values that the Service's load balancer uses, or used until it was deleted. The Service is
// allowed to keep them even if they would be rejected as new values.
type Exemptions struct {
	// HasFloatingIP is true if a floating IP is attached to the Service's load balancer.
	HasFloatingIP bool

	// stored holds the values that the Service's condition lists.
	stored sets.Set[Value]
	// inUse returns the values that the load balancer currently uses. It is called only when a value would be rejected.
	inUse func() sets.Set[Value]
}

// FindExemptions returns the exemptions of a Service whose cloud resources are actual.
func FindExemptions(service *v1.Service, own existing.Owner, actual tree.Actual) Exemptions {
	b := actual.Balancer
	return Exemptions{
		stored:        Stored(service),
		inUse:         sync.OnceValue(func() sets.Set[Value] { return valuesInUse(own, actual) }),
		HasFloatingIP: b != nil && slices.ContainsFunc(actual.FloatingIPs, b.Behind),
	}
}

// has reports whether the Service is allowed to keep the value. If the Service has a floating IP, this is true for any
// value of the FloatingSubnetAnnotations.
func (e Exemptions) has(value Value) bool {
	if e.stored.Has(value) || e.HasFloatingIP && slices.Contains(FloatingSubnetAnnotations, value.Name) {
		return true
	}
	return e.inUse().Has(value)
}

// HasAll reports whether the Service is allowed to keep all the values.
func (e Exemptions) HasAll(values []Value) bool {
	return !slices.ContainsFunc(values, func(value Value) bool { return !e.has(value) })
}

// Allow reports whether cloud.conf permits the value of the named setting, or the Service already uses it.
func (e Exemptions) Allow(conf *config.LoadBalancer, name, value string) bool {
	return e.HasAll(Forbidden(conf, name, value))
}

// Stored returns the values that the Service's condition lists.
func Stored(service *v1.Service) sets.Set[Value] {
	var all []Value
	condition := meta.FindStatusCondition(service.Status.Conditions, ConditionType)
	if condition == nil || json.Unmarshal([]byte(condition.Message), &all) != nil {
		return nil
	}
	return sets.New(all...)
}

// valuesInUse returns the current setting values of the Service's load balancer and listeners. If the Service does not
// own the load balancer, the result is empty until the Service has a listener on it.
func valuesInUse(own existing.Owner, actual tree.Actual) sets.Set[Value] {
	all, b := sets.New[Value](), actual.Balancer
	if b == nil {
		return all
	}
	listeners := lists.Filter(lists.Pointers(b.Listeners), func(l *tree.Listener) bool {
		services := owner.ServicesOfPart(l.Tags, l.Name)
		return len(services) == 0 && actual.Owned || slices.ContainsFunc(services, own.HasBalancerName)
	})
	if len(listeners) == 0 && !actual.Owned {
		return all
	}
	add := func(name string, values ...string) {
		for _, value := range values {
			all.Insert(Value{name, value})
		}
	}
	add(setting.FlavorID, b.FlavorID)
	add(setting.Zone, b.AvailabilityZone)
	add(setting.NetworkID, b.VIP.NetworkID)
	add(setting.PortID, b.VIP.PortID)
	add(setting.VIPGroups, b.VIPSecurityGroupIDs...)
	for _, vip := range b.VIPs() {
		add(setting.SubnetID, vip.SubnetID)
		add(setting.AdditionalSubnetID, vip.SubnetID)
		add(setting.MemberSubnetID, vip.SubnetID)
	}
	for _, f := range lists.Filter(actual.FloatingIPs, b.Behind) {
		add(setting.FloatNetworkID, f.NetworkID)
	}
	for _, l := range listeners {
		for _, m := range ptr.Deref(l.Pool, tree.Pool{}).Members {
			add(setting.MemberSubnetID, ptr.Deref(m.SubnetID, ""))
		}
		for _, row := range setting.Rows {
			switch text, ok := row.Get(l); {
			case ok && !row.Certificate:
				add(row.Name, text)
			case text != "":
				all.Insert(Split(row.Name, text)...)
			}
		}
	}
	return all
}

// Condition returns the condition that lists those of the rejected values that the Service is allowed to keep, and
// floatingIPs, the addresses that it keeps despite restrict=addresses. It returns nil if the list would be empty.
func (e Exemptions) Condition(rejected []Value, floatingIPs []string) *metav1.Condition {
	all := append(lists.Map(floatingIPs, FloatingIP), lists.Filter(rejected, e.has)...)
	if len(all) == 0 {
		return nil
	}
	slices.SortFunc(all, func(a, b Value) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Value, b.Value)) })
	all = slices.Compact(all)
	message, _ := json.Marshal(all) // strings always marshal
	for len(message) > maxConditionMessage {
		// The message is too long, so drop the first eighth of the sorted values. Certificates sort near the front, and
		// are the safest to drop because they can still be read from the listeners.
		all = all[len(all)/8+1:]
		message, _ = json.Marshal(all)
	}
	return &metav1.Condition{Type: ConditionType, Status: metav1.ConditionTrue, Reason: "AlreadyInUse", Message: string(message)}
}
