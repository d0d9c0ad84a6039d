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
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/request"
	"underlay/pkg/loadbalancer/spec/internal/unknown"
	"underlay/pkg/loadbalancer/tree"
)

// Claim lists the resources that a Service requests or already uses and that other Services might compete for:
// addresses, a VIP port, listener ports and a shared load balancer.
type Claim struct {
	// Valid is true if Read returns no error for the Service.
	Valid    bool
	Internal bool
	// Undecided is true if an unknown key may mean that the Service is internal, and there is no record of whether it was.
	Undecided bool
	// Unenforced is true if the Service has source ranges that only the nodes' security groups can enforce, and was served
	// despite a missing protection at its last reconcile. It is false if cloud.conf allows unenforced ranges.
	Unenforced bool
	// Keys holds the transport protocol and port number of each of the Service's ports.
	Keys []tree.Key
	// FloatingIP, VIP and PortID are the requested floating IP address, internal IPv4 address and VIP port. Each is ""
	// if the Service does not request it.
	FloatingIP, VIP, PortID string
	// VIP6 is the requested IPv6 address, or "".
	VIP6 string
	// Ignored is true if the address requested in FloatingIP has no effect. That happens if the Service was migrated
	// from another controller with a different address, which it keeps. See Intent.KeepingAddress.
	Ignored bool
	// HadPortID is the ID of the VIP port that the Service used at its last reconcile. It is "" except in these cases:
	//   - The Service specified the port in its port-id annotation.
	//   - The Service shared another Service's load balancer, and owned the floating IP on that VIP port.
	HadPortID string
	// Shown is the first address in the Service's status (see ShownAddresses), or "".
	Shown string
	// Recorded is true if the LoadBalancerAddress annotation matches a published address of the Service.
	Recorded bool
	// SharedWith is the name of the other Service's load balancer that this Service shared at its last reconcile, or
	// "".
	SharedWith string
	// Replaces is the ID of a deleted load balancer that the Service shared before it created its own, or "".
	Replaces string
}

// ClaimOf returns the resources that in.Service requests or uses. It needs neither nodes nor pods.
func ClaimOf(in Input) Claim {
	in.Nodes = nil
	in.Endpoints = nil
	in.PodRoutes = true
	intent, err := Read(in)
	published := ShownAddresses(in.Service)
	c := Claim{
		Valid:      err == nil,
		Internal:   intent.request.Address.Internal,
		Undecided:  intent.request.MayBeMeantInternal && !intent.lastApplied.Exists(),
		FloatingIP: intent.request.Address.Floating.Address.Value,
		VIP:        intent.request.Address.VIP.Addresses[v1.IPv4Protocol].Value,
		VIP6:       intent.request.Address.VIP.Addresses[v1.IPv6Protocol].Value,
		PortID:     intent.request.Address.VIP.Port.Value,
		Ignored:    intent.adoptedAddress().WasIgnored(),
		Shown:      cmp.Or(published...),
		SharedWith: intent.lastApplied.SharedWith.Value(),
		Replaces:   intent.lastApplied.Replaces.Value(),
	}
	lackedProtection := intent.lastApplied.AdmittedPorts.HasValue() && intent.lastApplied.LimitedBy.Is(stored.ByNodes)
	c.Unenforced = intent.request.Clients.HasSourceRanges && lackedProtection && !in.Config.AllowUnenforcedRanges
	if len(in.Service.Status.LoadBalancer.Ingress) > 0 { // without a status, the annotations may be copied from another Service
		recorded := in.Service.Annotations[setting.LoadBalancerAddress]
		c.HadPortID = cmp.Or(intent.lastApplied.PortID.Value(), intent.lastApplied.SharedPortID.Value())
		c.Recorded = recorded == c.Shown || slices.Contains(published, recorded)
	}
	for i := range intent.request.Ports {
		c.Keys = append(c.Keys, intent.request.Ports[i].Key)
	}
	return c
}

// Mentions holds the addresses, VIP port and shared load balancer that a Service refers to. They serve as index keys,
// to find the Services that might compete for the same resource. Mentions is much cheaper to compute than a Claim, and
// can include values that the Claim does not.
type Mentions struct {
	// Addresses contains the Service's published and requested addresses, and the ID of its requested VIP port.
	Addresses []string
	// SharedWith is the name of the load balancer that the Service uses but does not own, or "".
	SharedWith string
}

// MentionsOf returns the addresses, VIP port and shared load balancer that a Service refers to.
func MentionsOf(service *v1.Service) Mentions {
	m := Mentions{Addresses: ShownAddresses(service)}
	for _, text := range setting.SplitCommas(AskedAddress(service)) {
		m.Addresses = append(m.Addresses, ips.Canonical(text))
	}
	if text := strings.TrimSpace(service.Annotations[PortID]); text != "" {
		port, _ := config.ParseUUID(text)
		m.Addresses = append(m.Addresses, port)
	}
	m.SharedWith = stored.ParseSharedWith(service.Annotations[setting.LoadBalancerSettings])
	return m
}

// ShownAddresses returns the addresses that a Service publishes in its status, at most one per IP family and IPv4
// first. If the status has a hostname instead, the address comes from the LoadBalancerAddress annotation.
func ShownAddresses(service *v1.Service) []string {
	known := request.PublishedAddresses(service)
	return slices.DeleteFunc([]string{known[v1.IPv4Protocol], known[v1.IPv6Protocol]}, func(address string) bool { return address == "" })
}

// ShownAddress returns the published IPv4 address of a Service, or "".
func ShownAddress(service *v1.Service) string {
	return request.PublishedAddresses(service)[v1.IPv4Protocol]
}

// AskedAddress returns the unparsed address request of a Service: its load-balancer-ip annotation if that is set, and
// otherwise spec.loadBalancerIP.
func AskedAddress(service *v1.Service) string {
	return cmp.Or(strings.TrimSpace(service.Annotations[setting.Prefix+setting.BalancerIP]), strings.TrimSpace(service.Spec.LoadBalancerIP))
}

// PinnedAddress returns the IPv4 address that a Service explicitly requests. The controller does not release a floating
// IP with that address. It returns "" if the Service requests none, or if keep-floatingip is explicitly false.
func PinnedAddress(service *v1.Service) string {
	if DeclinesToKeep(service) {
		return ""
	}
	isIPv4 := func(text string) bool { return ips.FamilyOf(text) == v1.IPv4Protocol }
	return ips.Canonical(cmp.Or(lists.Filter(setting.SplitCommas(AskedAddress(service)), isIPv4)...))
}

// AsksToKeep reports whether the Service requests that its floating IP be kept. Any non-empty value of keep-floatingip
// other than "false" counts, even an invalid one, and so does an unknown annotation that may mean keep-floatingip.
func AsksToKeep(service *v1.Service) bool {
	return strings.TrimSpace(service.Annotations[setting.Prefix+setting.KeepFloatingIP]) != "" && !DeclinesToKeep(service) ||
		unknown.MayAskToKeepFloatingIP(service)
}

// KeepsFloatingIP reports whether the Service's floating IP is kept, at its own request or by the default in cloud.conf.
func KeepsFloatingIP(service *v1.Service, conf config.LoadBalancer) bool {
	return conf.KeepFloatingIP && !DeclinesToKeep(service) || AsksToKeep(service)
}

// Retains reports whether the Service protects its floating IP with this address from deletion.
func Retains(service *v1.Service, conf config.LoadBalancer, address string) bool {
	return KeepsFloatingIP(service, conf) || PinnedAddress(service) == address
}

// DeclinesToKeep reports whether keep-floatingip is explicitly false.
func DeclinesToKeep(service *v1.Service) bool {
	return strings.TrimSpace(service.Annotations[setting.Prefix+setting.KeepFloatingIP]) == "false"
}

// WithoutKnownAddresses returns a copy of the intent that disregards the given published addresses. It is used when the
// Service's status still lists addresses that now belong to another Service.
func (intent Intent) WithoutKnownAddresses(lost []string) Intent {
	intent.publishedAddresses = maps.Clone(intent.publishedAddresses)
	maps.DeleteFunc(intent.publishedAddresses, func(_ v1.IPFamily, address string) bool { return slices.Contains(lost, address) })
	return intent
}

// BalancerID returns the ID in the Service's load-balancer-id annotation, in canonical form. If the Service's status
// says that a new load balancer has replaced that one, it returns the new ID. A value that is not a UUID is returned
// unchanged.
func BalancerID(service *v1.Service) string {
	text := strings.TrimSpace(service.Annotations[setting.LoadBalancerID])
	id, _ := config.ParseUUID(text)
	return stored.BalancerIDsOf(service).CurrentIDFor(cmp.Or(id, text))
}

// Internal reports whether the Service must not be reachable from outside, because of its
// openstack-internal-load-balancer annotation or internal-lb in cloud.conf. An invalid annotation counts as unset, as
// in Read.
func Internal(service *v1.Service, conf config.LoadBalancer) bool {
	return request.Internal(Input{Service: service, Config: conf})
}

// Differs reports whether two versions of a Service differ in UID, deletion state, spec or annotations. It ignores the
// address and settings annotations, which the controller writes.
func Differs(a, b *v1.Service) bool {
	userAnnotations := func(s *v1.Service) map[string]string {
		all := map[string]string{}
		maps.Copy(all, s.Annotations)
		delete(all, setting.LoadBalancerAddress)
		delete(all, setting.LoadBalancerSettings)
		return all
	}
	return a.UID != b.UID || (a.DeletionTimestamp == nil) != (b.DeletionTimestamp == nil) || !reflect.DeepEqual(a.Spec, b.Spec) || !maps.Equal(userAnnotations(a), userAnnotations(b))
}
