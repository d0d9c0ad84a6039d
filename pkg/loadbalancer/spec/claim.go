package spec

import (
	"cmp"
	"maps"
	"reflect"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
)

// Claim is what a Service asks for, or has had, of the things that other Services may want as well.
type Claim struct {
	// Valid: Read finds no problem.
	Valid    bool
	Internal bool
	// Keys are those of its ports.
	Keys []tree.Key
	// FloatingIP is the address of the one that it asks for, VIP the internal IPv4 address, PortID the port; or "".
	FloatingIP, VIP, PortID string
	// HadPortID is the port that it named and had at its last reconcile, or "".
	HadPortID string
	// Shown is the IPv4 address by which it is known, or "".
	Shown string
	// Recorded: the controller's annotation has Shown, too.
	Recorded bool
	// SharedWith is the name of the load balancer that it shared at its last reconcile, or "".
	SharedWith string
	// Replaces is the id of a load balancer that it shared and has recreated as its own, or "".
	Replaces string
}

// ClaimOf reads the claim of in.Service. It needs neither nodes nor pods.
func ClaimOf(in Input) Claim {
	in.Nodes, in.Endpoints, in.PodRoutes = nil, nil, true
	intent, err := Read(in)
	c := Claim{
		Valid: err == nil, Internal: intent.internal, FloatingIP: intent.floating.address.value, VIP: intent.vip.addresses[v1.IPv4Protocol].value,
		PortID: intent.vip.port.value, Shown: intent.knownAddresses[v1.IPv4Protocol], SharedWith: intent.lastApplied[sharedWith], Replaces: intent.lastApplied[replaces],
	}
	if len(in.Service.Status.LoadBalancer.Ingress) > 0 { // a copy has the annotations, too
		c.HadPortID, c.Recorded = intent.lastApplied[portID], c.Shown == in.Service.Annotations[LoadBalancerAddress]
	}
	for i := range intent.ports {
		c.Keys = append(c.Keys, intent.ports[i].key)
	}
	return c
}

// ShownAddress is Claim.Shown alone.
func ShownAddress(service *v1.Service) string { return knownAddresses(service)[v1.IPv4Protocol] }

// AskedAddress is the text by which a Service asks for addresses, or "".
func AskedAddress(service *v1.Service) string {
	return cmp.Or(strings.TrimSpace(service.Annotations[Prefix+balancerIP]), strings.TrimSpace(service.Spec.LoadBalancerIP))
}

// AskedFor names the addresses and the VIP port that a Service asks for, in this order.
func AskedFor(service *v1.Service) (all []string) {
	if address := AskedAddress(service); address != "" {
		all = append(all, "address "+address)
	}
	if port := strings.TrimSpace(service.Annotations[PortID]); port != "" {
		all = append(all, "port "+strings.ToLower(port))
	}
	return all
}

// WithoutKnownAddresses returns the intent of a Service whose status shows addresses that are another's now.
func (intent Intent) WithoutKnownAddresses() Intent {
	intent.knownAddresses = nil
	return intent
}

// BalancerID is the id of the load balancer that the Service names, as the APIs write ids; a value that is not an id is
// returned unchanged, and "" where there is none.
func BalancerID(service *v1.Service) string {
	text := strings.TrimSpace(service.Annotations[LoadBalancerID])
	id, _ := config.ParseUUID(text)
	return cmp.Or(id, text)
}

// Internal reports whether the Service must not be reachable from outside: its annotation or internal-lb says so. An
// invalid annotation counts as unset, as in Read.
func Internal(service *v1.Service, conf config.LoadBalancer) bool {
	return conf.InternalLB || strings.TrimSpace(service.Annotations[internalLB]) == "true"
}

// Differs reports whether two versions of a Service ask for different things.
func Differs(a, b *v1.Service) bool {
	asked := func(s *v1.Service) map[string]string {
		all := map[string]string{}
		maps.Copy(all, s.Annotations)
		delete(all, LoadBalancerAddress)
		delete(all, LoadBalancerSettings)
		return all
	}
	return a.UID != b.UID || (a.DeletionTimestamp == nil) != (b.DeletionTimestamp == nil) || !reflect.DeepEqual(a.Spec, b.Spec) || !maps.Equal(asked(a), asked(b))
}
