package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Locate returns the objects that have an IP address or a DNS name. It first looks for Services, of which there can be
// several if they share a load balancer. It then looks for a node with that address, or with a pod CIDR that contains
// it. A port other than 0 restricts the result to the Services with that port or NodePort. If no object has a DNS name,
// Locate resolves the name and looks for its addresses.
func (r *Reader) Locate(ctx context.Context, host string, port int) ([]Object, error) {
	s := r.checkerForAll(metav1.NamespaceAll)
	all, err := s.locate(ctx, host, port)
	if !errors.Is(err, ErrNoObject) || parsePrefix(host).IsValid() || !dnsName.MatchString(host) {
		return all, err
	}
	addresses, _ := r.resolve(ctx, host) // a name that does not resolve is reported as not found
	for _, address := range addresses {
		if all, err := s.locate(ctx, address.Unmap().String(), port); err == nil {
			return all, nil
		}
	}
	return nil, err
}

func (s *checker) locate(ctx context.Context, host string, port int) ([]Object, error) {
	var services result[[]v1.Service]
	var nodes result[[]v1.Node]
	snapshot.Together(func() { services = s.snapshot.Services(ctx, metav1.NamespaceAll) }, func() { nodes = s.snapshot.Nodes(ctx) })
	found := func(has func(*v1.Service) bool) (all []Object) {
		for _, service := range filterResult(services, has).Value {
			if port == 0 || slices.ContainsFunc(service.Spec.Ports, func(p v1.ServicePort) bool { return int(p.Port) == port || int(p.NodePort) == port }) {
				all = append(all, Object{KindService, service.Namespace + "/" + service.Name})
			}
		}
		return all
	}
	if all := found(func(s *v1.Service) bool { return slices.Contains(addressesOf(s), canonicalAddress(host)) }); len(all) > 0 {
		return all, nil
	}
	address := parsePrefix(host)
	if n := first(nodes.Value, func(n *v1.Node) bool { return hasAddress(n, host, address) }); n != nil {
		if all := found(func(s *v1.Service) bool {
			return port != 0 && slices.ContainsFunc(s.Spec.Ports, func(p v1.ServicePort) bool { return int(p.NodePort) == port })
		}); len(all) > 0 {
			return all, nil
		}
		return []Object{{KindNode, n.Name}}, nil
	}
	var unlisted error
	// The address may be the VIP behind a floating IP, or a floating IP that is not in the Service's status.
	if address.IsSingleIP() {
		var ids []string
		ids, unlisted = s.balancersAt(ctx, canonicalAddress(host))
		if all := found(func(s *v1.Service) bool { return slices.Contains(ids, spec.BalancerID(s)) }); len(all) > 0 {
			return all, nil
		}
	}
	if port != 0 {
		host = fmt.Sprintf("%s and the port %d", host, port)
	}
	return nil, fmt.Errorf("find a Service or node with the address %s: %w", host, cmp.Or(services.Err, nodes.Err, unlisted, ErrNoObject))
}

// addressesOf returns the addresses and DNS names of a Service.
func addressesOf(s *v1.Service) []string {
	all := slices.Concat(s.Spec.ClusterIPs, s.Spec.ExternalIPs, []string{s.Spec.ClusterIP, s.Annotations[spec.LoadBalancerAddress]}, strings.Split(s.Annotations[externalDNS], ","))
	for _, ingress := range s.Status.LoadBalancer.Ingress {
		all = append(all, ingress.IP, ingress.Hostname)
	}
	for i := range all {
		all[i] = canonicalAddress(strings.TrimSpace(all[i]))
	}
	return nonEmpty(all)
}

func hasAddress(n *v1.Node, host string, address netip.Prefix) bool {
	return slices.ContainsFunc(n.Status.Addresses, func(a v1.NodeAddress) bool { return sameAddress(a.Address, host) }) ||
		slices.ContainsFunc(podCIDRs(n), func(cidr netip.Prefix) bool { return within(address, cidr) })
}

// balancersAt returns the IDs of the load balancers that have the address as a VIP or as a floating IP.
func (s *checker) balancersAt(ctx context.Context, address string) (ids []string, err error) {
	var balancers result[[]tree.Balancer]
	var floating result[[]tree.FloatingIP]
	snapshot.Together(func() { balancers = s.snapshot.Balancers(ctx, "") }, func() { floating = s.snapshot.FloatingIPs(ctx) })
	ip := first(floating.Value, func(ip *tree.FloatingIP) bool { return ip.Address == address && ip.PortID != "" })
	for _, b := range lists.Pointers(balancers.Value) {
		if b.HasVIP(address) || ip != nil && ip.PortID == b.Public().PortID {
			ids = append(ids, b.ID)
		}
	}
	return ids, cmp.Or(balancers.Err, floating.Err)
}
