package spec

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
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
	// VIP6 is the IPv6 address that it asks for, or "".
	VIP6 string
	// Ignored: FloatingIP has no effect, because the Service was taken over with another.
	Ignored bool
	// HadPortID is the port that it named, or whose floating IP it had inherited, at its last reconcile; or "".
	HadPortID string
	// Shown is the first of ShownAddresses, or "".
	Shown string
	// Recorded: the controller's annotation has an address that the Service shows.
	Recorded bool
	// SharedWith is the name of the load balancer that it shared at its last reconcile, or "".
	SharedWith string
	// Replaces is the id of a load balancer that it shared and has recreated as its own, or "".
	Replaces string
}

// ClaimOf reads the claim of in.Service. It needs neither nodes nor pods.
func ClaimOf(in Input) Claim {
	in.Nodes = nil
	in.Endpoints = nil
	in.PodRoutes = true
	intent, err := Read(in)
	shown := ShownAddresses(in.Service)
	c := Claim{
		Valid:      err == nil,
		Internal:   intent.internal,
		FloatingIP: intent.floating.address.value,
		VIP:        intent.vip.addresses[v1.IPv4Protocol].value,
		VIP6:       intent.vip.addresses[v1.IPv6Protocol].value,
		PortID:     intent.vip.port.value,
		Ignored:    intent.ignoredBefore(),
		Shown:      cmp.Or(shown...),
		SharedWith: intent.lastApplied.SharedWith.Value(),
		Replaces:   intent.lastApplied.Replaces.Value(),
	}
	if len(in.Service.Status.LoadBalancer.Ingress) > 0 { // a copy has the annotations, too
		recorded := in.Service.Annotations[LoadBalancerAddress]
		c.HadPortID = cmp.Or(intent.lastApplied.PortID.Value(), intent.lastApplied.SharedPortID.Value())
		c.Recorded = recorded == c.Shown || slices.Contains(shown, recorded)
	}
	for i := range intent.ports {
		c.Keys = append(c.Keys, intent.ports[i].key)
	}
	return c
}

// Mentions is what an index needs to know of a Service. It is much cheaper than a Claim, and may name more.
type Mentions struct {
	// Addresses are those that the Service shows or asks for, and the id of the port that it names.
	Addresses []string
	// SharedWith is as in Claim.
	SharedWith string
}

// MentionsOf reads the mentions of a Service.
func MentionsOf(service *v1.Service) Mentions {
	m := Mentions{Addresses: ShownAddresses(service)}
	for _, text := range split(AskedAddress(service)) {
		m.Addresses = append(m.Addresses, canonicalIP(text))
	}
	if text := strings.TrimSpace(service.Annotations[PortID]); text != "" {
		port, _ := config.ParseUUID(text)
		m.Addresses = append(m.Addresses, port)
	}
	m.SharedWith = stored.SharedWith(service.Annotations[LoadBalancerSettings])
	return m
}

// ShownAddresses are the addresses by which a Service is known: at most one of each family, IPv4 first.
func ShownAddresses(service *v1.Service) []string {
	known := knownAddresses(service)
	return slices.DeleteFunc([]string{known[v1.IPv4Protocol], known[v1.IPv6Protocol]}, func(address string) bool { return address == "" })
}

// ShownAddress is the IPv4 address by which a Service is known, or "".
func ShownAddress(service *v1.Service) string { return knownAddresses(service)[v1.IPv4Protocol] }

// AskedAddress is the text by which a Service asks for addresses, or "".
func AskedAddress(service *v1.Service) string {
	return cmp.Or(strings.TrimSpace(service.Annotations[Prefix+balancerIP]), strings.TrimSpace(service.Spec.LoadBalancerIP))
}

// PinnedAddress is the IPv4 address that a Service asks for, and that is therefore not released. It is "" if there is
// none, or if keep-floatingip is explicitly false.
func PinnedAddress(service *v1.Service) string {
	if DeclinesToKeep(service) {
		return ""
	}
	isIPv4 := func(text string) bool { return familyOfText(text) == v1.IPv4Protocol }
	return canonicalIP(cmp.Or(lists.Filter(split(AskedAddress(service)), isIPv4)...))
}

// AsksToKeep reports whether keep-floatingip is set, and is not false.
func AsksToKeep(service *v1.Service) bool {
	return strings.TrimSpace(service.Annotations[Prefix+keepFloatingIP]) != "" && !DeclinesToKeep(service)
}

// DeclinesToKeep reports whether keep-floatingip is explicitly false.
func DeclinesToKeep(service *v1.Service) bool {
	return strings.TrimSpace(service.Annotations[Prefix+keepFloatingIP]) == "false"
}

// WithoutKnownAddresses returns the intent of a Service whose status shows addresses that are another's now.
func (intent Intent) WithoutKnownAddresses(lost []string) Intent {
	intent.knownAddresses = maps.Clone(intent.knownAddresses)
	maps.DeleteFunc(intent.knownAddresses, func(_ v1.IPFamily, address string) bool { return slices.Contains(lost, address) })
	return intent
}

// BalancerID is the id of the load balancer that the Service names, or of the replacement that its status records, as
// the APIs write ids; a value that is not an id is returned unchanged, and "" where there is none.
func BalancerID(service *v1.Service) string {
	text := strings.TrimSpace(service.Annotations[LoadBalancerID])
	id, _ := config.ParseUUID(text)
	return stored.IDsOf(service).Resolve(cmp.Or(id, text))
}

// Internal reports whether the Service must not be reachable from outside: its annotation or internal-lb says so. An
// invalid annotation counts as unset, as in Read.
func Internal(service *v1.Service, conf config.LoadBalancer) bool {
	return Input{Service: service, Config: conf}.internal()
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
