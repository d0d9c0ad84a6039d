package explain

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/advice"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// addressHop checks whether the Service's addresses and DNS names point to its load balancer.
func (f *serviceFacts) addressHop() Hop {
	if len(f.service.Status.LoadBalancer.Ingress) == 0 {
		return f.noAddressHop()
	}
	var evidence []string
	for _, address := range f.statusAddresses() {
		h := f.ipHop(address)
		if h.State != OK {
			return h
		}
		evidence = append(evidence, h.Evidence)
	}
	names := ok(hopAddress)
	for _, name := range f.hostnames() {
		h := f.dnsNameHop(name)
		if h.State == Broken || names.State == OK {
			names = h
		}
		evidence = append(evidence, h.Evidence)
	}
	names.Evidence = strings.Join(evidence, "; ")
	// A changed address also explains why a name resolves to another address.
	if recent := f.recentAddressesHop(); recent.Faulty() && (names.State == OK || names.State == Degraded) {
		return recent
	}
	return names
}

// statusAddresses returns the IP addresses in the Service's status. If the status has only a hostname, the address is
// taken from an annotation or from the hostname itself.
func (f *serviceFacts) statusAddresses() []string {
	var all []string
	for _, ingress := range f.service.Status.LoadBalancer.Ingress {
		address := cmp.Or(ingress.IP, spec.ShownAddress(f.service), addressInName(ingress.Hostname))
		if parsePrefix(address).IsSingleIP() {
			all = append(all, address)
		}
	}
	return withoutDuplicates(all)
}

// addressInName returns the IP address in a name such as 203.0.113.7.nip.io, or "". If a Service has lost its
// annotations, such a name is the only record of its address.
func addressInName(hostname string) string {
	labels := strings.SplitN(hostname, ".", 5)
	address, err := netip.ParseAddr(strings.Join(labels[:min(len(labels), 4)], "."))
	if err != nil {
		return ""
	}
	return address.String()
}

func (f *serviceFacts) noAddressHop() Hop {
	b := f.balancer
	switch {
	case b.Err != nil:
		return affected(hopAddress, "the Service has no address", "")
	case b.Value == nil || b.Value.Provisioning != tree.Active || f.service.DeletionTimestamp != nil:
		return affected(hopAddress, "the Service has no address yet", "")
	}
	h := f.notReconciledHop(hopAddress, "the Service has no address, but its load balancer has "+b.Value.VIP.Address,
		"The controller manager has not written the address to the Service: it is not running, or its requests are rejected.", "NoFloatingNetwork")
	h.State = Affected // the root cause may be the router
	return h
}

// ipHop checks one address in the Service's status: a VIP, or a floating IP associated with one.
func (f *serviceFacts) ipHop(address string) Hop {
	vips := f.vips()
	if f.isVIP(address) {
		return f.vipAddressHop(address)
	}
	if f.floatingIPs.Err != nil {
		return unknown(hopAddress, f.floatingIPs.Err)
	}
	if f.isForeignAddress(address) {
		return f.foreignAddressHop(address)
	}
	ip := f.floatingIP(address)
	if ip == nil && f.balancer.Err != nil {
		return unknown(hopAddress, f.balancer.Err) // it may be the VIP
	}
	if ip == nil && len(vips) == 0 {
		return affected(hopAddress, address+" does not point to a load balancer", "")
	}
	if ip == nil {
		return f.notReconciledHop(hopAddress, "the project has no floating IP "+address,
			"The floating IP was deleted, or moved to another project. If the controller manager is running, it assigns a new one within minutes.")
	}
	if f.balancer.Err != nil && ip.PortID != "" {
		return ok(hopAddress, "floating IP "+address+" points to "+ip.FixedIP)
	}
	if len(vips) == 0 || f.vipPortGone.Value {
		return affected(hopAddress, "floating IP "+address+" does not point to a load balancer", "")
	}
	public := f.balancer.Value.Public()
	attach := advice.NewRepair("associate floating IP "+address+" with "+public.Address+" on port "+public.PortID,
		text.Commandf("openstack floating ip set --port %s --fixed-ip-address %s %s", public.PortID, public.Address, ip.ID),
		"anything else that uses the floating IP by then loses it", manualFloatingIP).Lines(f.repairTarget(serviceRepair{mends: addressDown, reconciled: true}))
	switch {
	case f.pointsToVIP(ip):
		return ok(hopAddress, "floating IP "+address+" points to "+cmp.Or(ip.FixedIP, public.Address))
	// Do not suggest associating the floating IP here, because that would expose the Service.
	case f.internal() || f.service.DeletionTimestamp != nil:
		return f.notReconciledHop(hopAddress, "floating IP "+address+" does not point to the load balancer", "The Service's status still shows an address that it should no longer have.")
	case f.refusesFloatingIP(public):
		return affected(hopAddress, "floating IP "+address+" cannot be associated with the load balancer", "")
	case ip.PortID == "":
		return broken(hopAddress, "floating IP "+address+" is not associated with a port", "The floating IP was disassociated from the load balancer.", attach...)
	case !slices.ContainsFunc(vips, func(v tree.VIP) bool { return v.PortID == ip.PortID }):
		// Taking the floating IP back would interrupt the server or the load balancer that now uses it.
		return broken(hopAddress, "floating IP "+address+" is associated with port "+ip.PortID, "That port does not belong to the load balancer.",
			text.Commandf("openstack port show %s", ip.PortID), seeManual(manualFloatingIP))
	}
	return broken(hopAddress, "floating IP "+address+" points to "+ip.FixedIP, "That address is on the VIP port, but the load balancer does not use it.", attach...)
}

func (f *serviceFacts) isVIP(address string) bool {
	return slices.ContainsFunc(f.vips(), func(v tree.VIP) bool { return sameAddress(v.Address, address) })
}

// floatingIP returns the floating IP with an address, or nil if the project has none or they could not be read.
func (f *serviceFacts) floatingIP(address string) *tree.FloatingIP {
	return first(f.floatingIPs.Value, func(ip *tree.FloatingIP) bool { return sameAddress(ip.Address, address) })
}

// pointsToVIP reports whether a floating IP is associated with a VIP of the load balancer.
func (f *serviceFacts) pointsToVIP(ip *tree.FloatingIP) bool {
	return slices.ContainsFunc(f.vips(), func(v tree.VIP) bool {
		return v.PortID == ip.PortID && (ip.FixedIP == "" || sameAddress(v.Address, ip.FixedIP))
	})
}

// vipAddressHop checks a VIP in the Service's status. It warns if the Service is internal, but is open to all clients
// through a floating IP.
func (f *serviceFacts) vipAddressHop(address string) Hop {
	h := f.assignment
	if h.FloatingIP == "" {
		return ok(hopAddress, address+" (the load balancer's VIP)")
	}
	evidence := address + " is internal, but has floating IP " + h.FloatingIP
	if !h.Open {
		return ok(hopAddress, evidence+", which only some clients can use")
	}
	return broken(hopAddress, evidence, "The Service is internal, but can be reached from outside at "+h.FloatingIP+".",
		"# if the Service shares a load balancer, give it a separate one. Its events explain how:",
		f.describeCommand()).asWarning()
}

// dnsNameHop checks whether a DNS name resolves to the load balancer. Another address is only a warning, because it may be
// intended, as with a proxy or split-horizon DNS.
func (f *serviceFacts) dnsNameHop(name string) Hop {
	found, own := f.names[name], f.publicAddresses()
	fix := text.Commandf("# point %s to %s, then:", name, joinWithOr(own))
	switch {
	case errors.Is(found.Err, errNoDNSName):
		return broken(hopAddress, fmt.Sprintf("%q is not a DNS name", text.Short(name)), "The annotation "+externalDNS+" takes DNS names, separated by commas.",
			correctManifest).asWarning()
	case found.Err != nil && !isNameNotFound(found.Err):
		return Hop{Hop: hopAddress, State: Unknown, Evidence: name + " " + describeReadError(found.Err)}
	case found.Err != nil || len(found.Value) == 0:
		h := broken(hopAddress, name+" does not resolve", "The name "+name+" does not resolve from this machine.", fix, text.Commandf("getent ahosts %s", name))
		if !slices.ContainsFunc(f.service.Status.LoadBalancer.Ingress, func(i v1.LoadBalancerIngress) bool { return i.Hostname == name }) {
			return h.asWarning() // a name from external-dns may resolve only in other networks
		}
		return h
	case len(own) == 0:
		return ok(hopAddress, name+" resolves to "+joinAddresses(found.Value))
	case !slices.ContainsFunc(found.Value, func(a netip.Addr) bool { return slices.Contains(own, a.Unmap().String()) }):
		h := broken(hopAddress, name+" resolves to "+joinAddresses(found.Value), "The name does not resolve to the load balancer. This is expected only if there is a proxy in front of it.", fix, text.Commandf("getent ahosts %s", name))
		return h.asWarning()
	}
	return ok(hopAddress, name+" resolves to this address")
}

// joinWithOr joins the addresses of a load balancer with "or", for a comment in a fix.
func joinWithOr(addresses []string) text.Command {
	if len(addresses) == 0 {
		return "the address of the load balancer"
	}
	all := text.Commandf("%s", addresses[0])
	for _, address := range addresses[1:] {
		all = text.Commandf("%s or %s", all, address)
	}
	return all
}

// hostnames returns the DNS names of the Service, sorted.
func (f *serviceFacts) hostnames() []string {
	var all []string
	for name := range f.names {
		all = append(all, name)
	}
	slices.Sort(all)
	return all
}

// hostname returns the server name that TLS clients send to the load balancer, or "".
func (f *serviceFacts) hostname() string {
	for _, ingress := range f.service.Status.LoadBalancer.Ingress {
		if ingress.Hostname != "" {
			return ingress.Hostname
		}
	}
	name, _, _ := strings.Cut(f.service.Annotations[externalDNS], ",")
	return strings.TrimSpace(name)
}

// publicAddresses returns the VIPs of the load balancer, and the floating IPs on their ports.
func (f *serviceFacts) publicAddresses() []string {
	var all []string
	for _, vip := range f.vips() {
		all = append(all, canonicalAddress(vip.Address))
		for i := range f.floatingIPs.Value {
			if f.floatingIPs.Value[i].PortID == vip.PortID {
				all = append(all, canonicalAddress(f.floatingIPs.Value[i].Address))
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
