package explain

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/text"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// addressHop checks the first address or name that does not lead to the load balancer.
func (f *serviceFacts) addressHop() Hop {
	if len(f.service.Status.LoadBalancer.Ingress) == 0 {
		return f.noAddress()
	}
	var evidence []string
	for _, address := range f.shownAddresses() {
		h := f.ipHop(address)
		if h.State != OK {
			return h
		}
		evidence = append(evidence, h.Evidence)
	}
	names := ok(hopAddress)
	for _, name := range f.hostnames() {
		h := f.nameHop(name)
		if h.State == Broken || names.State == OK {
			names = h
		}
		evidence = append(evidence, h.Evidence)
	}
	names.Evidence = strings.Join(evidence, "; ")
	return names
}

// shownAddresses are the IP addresses that the Service shows: in its status or, where that has only a name, in an
// annotation or in the name.
func (f *serviceFacts) shownAddresses() []string {
	var all []string
	for _, ingress := range f.service.Status.LoadBalancer.Ingress {
		address := cmp.Or(ingress.IP, spec.ShownAddress(f.service), addressInName(ingress.Hostname))
		if prefixOf(address).IsSingleIP() {
			all = append(all, address)
		}
	}
	return withoutRepeats(all)
}

// addressInName returns the IP address in a name such as 203.0.113.7.nip.io, or "". Only the name has the address of
// a Service that has lost its annotations.
func addressInName(hostname string) string {
	labels := strings.SplitN(hostname, ".", 5)
	address, err := netip.ParseAddr(strings.Join(labels[:min(len(labels), 4)], "."))
	if err != nil {
		return ""
	}
	return address.String()
}

func (f *serviceFacts) noAddress() Hop {
	b := f.balancer
	switch {
	case b.Err != nil:
		return affected(hopAddress, "the Service has no address", "")
	case b.Value == nil || b.Value.Provisioning != tree.Active || f.service.DeletionTimestamp != nil:
		return affected(hopAddress, "the Service has no address yet", "")
	}
	h := f.waitsForController(hopAddress, "the Service has no address, but its load balancer has "+b.Value.VIP.Address,
		"The controller manager has not written the address to the Service: it is not running, or its requests are rejected.", "NoFloatingNetwork")
	h.State = Affected // perhaps by the router
	return h
}

// ipHop checks one address in the Service's status: a VIP, or a floating IP associated with one.
func (f *serviceFacts) ipHop(address string) Hop {
	vips := f.vips()
	if slices.ContainsFunc(vips, func(v tree.VIP) bool { return sameAddress(v.Address, address) }) {
		return f.vipAddressHop(address)
	}
	if f.floating.Err != nil {
		return unknown(hopAddress, f.floating.Err)
	}
	at := slices.IndexFunc(f.floating.Value, func(ip tree.FloatingIP) bool { return sameAddress(ip.Address, address) })
	if at < 0 && f.balancer.Err != nil {
		return unknown(hopAddress, f.balancer.Err) // it may be the VIP
	}
	if at < 0 && len(vips) == 0 {
		return affected(hopAddress, address+" does not point to a load balancer", "")
	}
	if at < 0 {
		return f.waitsForController(hopAddress, "the project has no floating IP "+address,
			"The floating IP was deleted, or moved to another project. If the controller manager is running, it assigns a new one within minutes.")
	}
	ip := &f.floating.Value[at]
	if f.balancer.Err != nil && ip.PortID != "" {
		return ok(hopAddress, "floating IP "+address+" points to "+ip.FixedIP)
	}
	if len(vips) == 0 || f.vipPortGone.Value {
		return affected(hopAddress, "floating IP "+address+" does not point to a load balancer", "")
	}
	public := f.balancer.Value.Public()
	attach := text.Commandf("openstack floating ip set --port %s --fixed-ip-address %s %s", public.PortID, public.Address, ip.ID)
	isVIP := func(v tree.VIP) bool {
		return v.PortID == ip.PortID && (ip.FixedIP == "" || sameAddress(v.Address, ip.FixedIP))
	}
	switch {
	case !slices.ContainsFunc(vips, isVIP) && (f.internal() || f.service.DeletionTimestamp != nil): // to attach it would publish the Service
		return f.waitsForController(hopAddress, "floating IP "+address+" does not point to the load balancer", "The Service's status still shows an address that it should no longer have.")
	case !slices.ContainsFunc(vips, isVIP) && f.refusesFloatingIP(public):
		return affected(hopAddress, "floating IP "+address+" cannot be associated with the load balancer", "")
	case ip.PortID == "":
		return broken(hopAddress, "floating IP "+address+" is not associated with a port", "The floating IP was disassociated from the load balancer.", attach)
	case !slices.ContainsFunc(vips, func(v tree.VIP) bool { return v.PortID == ip.PortID }):
		return broken(hopAddress, "floating IP "+address+" is associated with port "+ip.PortID, "That port does not belong to the load balancer.", "# this moves the floating IP away from that port:", attach)
	case !slices.ContainsFunc(vips, isVIP):
		return broken(hopAddress, "floating IP "+address+" points to "+ip.FixedIP, "That address is on the VIP port, but the load balancer does not use it.", attach)
	}
	return ok(hopAddress, "floating IP "+address+" points to "+cmp.Or(ip.FixedIP, public.Address))
}

// vipAddressHop checks a VIP in the Service's status. That of an internal Service may have a floating IP all the same.
func (f *serviceFacts) vipAddressHop(address string) Hop {
	h := f.holding
	if h.FloatingIP == "" {
		return ok(hopAddress, address+" (the load balancer's VIP)")
	}
	evidence := address + " is internal, but has floating IP " + h.FloatingIP
	if !h.Open {
		return ok(hopAddress, evidence+", which only some clients can use")
	}
	return broken(hopAddress, evidence, "The Service is internal, but can be reached from outside at "+h.FloatingIP+".",
		"# if the Service shares a load balancer, give it a separate one. Its events explain how:",
		f.kubectl("describe")).asWarning()
}

// nameHop checks a DNS name. A different target may be intended: a proxy, or split-horizon DNS.
func (f *serviceFacts) nameHop(name string) Hop {
	found, own := f.names[name], f.publicAddresses()
	fix := text.Commandf("# point %s to %s, then:", name, anyOf(own))
	switch {
	case errors.Is(found.Err, errNoDNSName):
		return broken(hopAddress, fmt.Sprintf("%q is not a DNS name", text.Short(name)), "The annotation "+externalDNS+" takes DNS names, separated by commas.",
			f.kubectl("edit")).asWarning()
	case found.Err != nil && !noSuchName(found.Err):
		return Hop{Hop: hopAddress, State: Unknown, Evidence: name + " " + reason(found.Err)}
	case found.Err != nil || len(found.Value) == 0:
		h := broken(hopAddress, name+" does not resolve", "The name "+name+" does not resolve from this machine.", fix, text.Commandf("getent ahosts %s", name))
		if !slices.ContainsFunc(f.service.Status.LoadBalancer.Ingress, func(i v1.LoadBalancerIngress) bool { return i.Hostname == name }) {
			return h.asWarning() // a name of external-dns may be known elsewhere only
		}
		return h
	case len(own) == 0:
		return ok(hopAddress, name+" resolves to "+joined(found.Value))
	case !slices.ContainsFunc(found.Value, func(a netip.Addr) bool { return slices.Contains(own, a.Unmap().String()) }):
		h := broken(hopAddress, name+" resolves to "+joined(found.Value), "The name does not resolve to the load balancer. This is expected only if there is a proxy in front of it.", fix, text.Commandf("getent ahosts %s", name))
		return h.asWarning()
	}
	return ok(hopAddress, name+" resolves to this address")
}

// anyOf names the addresses of a load balancer in a comment.
func anyOf(addresses []string) text.Command {
	if len(addresses) == 0 {
		return "the address of the load balancer"
	}
	all := text.Commandf("%s", addresses[0])
	for _, address := range addresses[1:] {
		all = text.Commandf("%s or %s", all, address)
	}
	return all
}

// hostnames are the DNS names of the Service, sorted.
func (f *serviceFacts) hostnames() []string {
	var all []string
	for name := range f.names {
		all = append(all, name)
	}
	slices.Sort(all)
	return all
}

// hostname is the name that clients ask the load balancer for, or "".
func (f *serviceFacts) hostname() string {
	for _, ingress := range f.service.Status.LoadBalancer.Ingress {
		if ingress.Hostname != "" {
			return ingress.Hostname
		}
	}
	name, _, _ := strings.Cut(f.service.Annotations[externalDNS], ",")
	return strings.TrimSpace(name)
}

// publicAddresses are those at which the load balancer is reached.
func (f *serviceFacts) publicAddresses() []string {
	var all []string
	for _, vip := range f.vips() {
		all = append(all, canonical(vip.Address))
		for i := range f.floating.Value {
			if f.floating.Value[i].PortID == vip.PortID {
				all = append(all, canonical(f.floating.Value[i].Address))
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
