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
	"underlay/pkg/loadbalancer/tree"
)

// A Service keeps a value that would be refused today if its load balancer has that value. The cloud shows that, except
// while a lost or replaced load balancer is recreated. So such values are also stored in a condition of the Service:
// unlike its annotations, its status cannot be written by those who may only edit it.

// ConditionExempt is the type of the condition whose message lists those values, as a JSON array. Only a Service with
// such a value has it.
const ConditionExempt = "LoadBalancerExemptions"

// maxConditionMessage is the API server's limit, in bytes.
const maxConditionMessage = 32 << 10

// exemption is one value of a setting. Name is that of an annotation, or one of the constants below.
type exemption struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

const (
	// exemptCertificate is a reference, whether of the default certificate or of one for SNI.
	exemptCertificate = "certificate"
	exemptFloatingIP  = "floating-ip"
)

// exemptions are the values that a Service has, or had until its load balancer was deleted.
type exemptions struct {
	stored sets.Set[exemption]
	// inUse returns what the cloud shows. It is only called for a value that would be refused.
	inUse func() sets.Set[exemption]
	// hasFloatingIP: one leads to the Service's load balancer.
	hasFloatingIP bool
}

// Using returns the input of a Service that has these objects in the cloud. Read refuses no value that they have.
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

func (e exemptions) has(value exemption) bool {
	if e.stored.Has(value) || e.hasFloatingIP && slices.Contains(floatingSelectors, value.Name) {
		return true
	}
	return e.inUse().Has(value)
}

func (e exemptions) hasAll(values []exemption) bool {
	return !slices.ContainsFunc(values, func(value exemption) bool { return !e.has(value) })
}

func storedExemptions(service *v1.Service) sets.Set[exemption] {
	var all []exemption
	condition := meta.FindStatusCondition(service.Status.Conditions, ConditionExempt)
	if condition == nil || json.Unmarshal([]byte(condition.Message), &all) != nil {
		return nil
	}
	return sets.New(all...)
}

// HadAddress reports whether the status of a Service proves that an address has led to it. The annotation
// LoadBalancerAddress proves nothing.
func HadAddress(service *v1.Service, address string) bool {
	shown := func(i v1.LoadBalancerIngress) bool { return i.IP != "" && canonicalIP(i.IP) == address }
	return slices.ContainsFunc(service.Status.LoadBalancer.Ingress, shown) || storedExemptions(service).Has(exemption{exemptFloatingIP, address})
}

// valuesInUse returns those of the Service's load balancer and of its own listeners there. A load balancer that it only
// asks to share has none.
func (in Input) valuesInUse() sets.Set[exemption] {
	all, b := sets.New[exemption](), in.actual.Balancer
	if b == nil {
		return all
	}
	identity := Intent{cluster: in.Cluster, service: ServiceOf(in.Service)}
	listeners := lists.Filter(lists.Pointers(b.Listeners), func(l *tree.Listener) bool {
		services := owner.ServicesOfPart(l.Tags, l.Name)
		return len(services) == 0 && in.actual.Owned || slices.ContainsFunc(services, identity.isOwnName)
	})
	if len(listeners) == 0 && !in.actual.Owned {
		return all
	}
	add := func(name string, values ...string) {
		for _, value := range values {
			all.Insert(exemption{name, value})
		}
	}
	add(flavorID, b.FlavorID)
	add(zone, b.AvailabilityZone)
	add(networkID, b.VIP.NetworkID)
	add(portID, b.VIP.PortID)
	add(vipGroups, b.VIPSecurityGroupIDs...)
	for _, vip := range b.VIPs() {
		add(subnetID, vip.SubnetID)
		add(additionalID, vip.SubnetID)
		add(memberSubnetID, vip.SubnetID)
	}
	for _, f := range lists.Filter(in.actual.FloatingIPs, b.Behind) {
		add(floatNetworkID, f.NetworkID)
	}
	for _, l := range listeners {
		add(exemptCertificate, l.Settings.Refs()...)
		for _, m := range ptr.Deref(l.Pool, tree.Pool{}).Members {
			add(memberSubnetID, ptr.Deref(m.SubnetID, ""))
		}
		for _, row := range lists.Pointers(portSettings()) {
			if text, ok := row.get(l); ok {
				add(row.name, text)
			}
		}
	}
	return all
}

// Exemptions returns the condition ConditionExempt as it is to be; nil for none. floatingIPs are those that the Service
// may have only because it has them already.
func (intent Intent) Exemptions(floatingIPs []string) *metav1.Condition {
	all := lists.Map(floatingIPs, func(address string) exemption { return exemption{exemptFloatingIP, address} })
	all = append(all, lists.Filter(slices.Concat(intent.restrictedValues(), intent.invalidNotedValues()), intent.exemptions.has)...)
	if len(all) == 0 {
		return nil
	}
	slices.SortFunc(all, func(a, b exemption) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Value, b.Value)) })
	all = slices.Compact(all)
	message, _ := json.Marshal(all) // strings always marshal
	for len(message) > maxConditionMessage {
		all = all[len(all)/8+1:] // certificates come first; the cloud still shows them
		message, _ = json.Marshal(all)
	}
	return &metav1.Condition{Type: ConditionExempt, Status: metav1.ConditionTrue, Reason: "AlreadyInUse", Message: string(message)}
}
