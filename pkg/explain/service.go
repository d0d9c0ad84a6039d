package explain

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/text"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// The hops of a Service.
const (
	hopAddress   = "address"
	hopVIP       = "VIP port"
	hopBalancer  = "load balancer"
	hopListeners = "listeners"
	hopPools     = "pools"
	hopMembers   = "members"
	hopGroups    = "security groups"
	hopNodePorts = "NodePorts"
	hopProxy     = "kube-proxy"
	hopPods      = "pods"
)

// stuckAfter is how long Octavia may work on one change before it is considered stuck.
const stuckAfter = 10 * time.Minute

// chain checks every hop. It is a pure function.
func (f *serviceFacts) chain() *Chain {
	name := f.service.Namespace + "/" + f.service.Name
	if !f.served() {
		return newChain("Service", name, f.notServed(), f.podsHop())
	}
	m := f.backends()
	return newChain("Service", name,
		f.addressHop(), f.vipHop(), f.balancerHop(m), f.listenersHop(), f.poolsHop(),
		f.membersHop(m), f.groupsHop(m), f.nodePortsHop(m), f.proxyHop(m), f.podsHop())
}

// served reports whether the controller manager gives the Service a load balancer.
func (f *serviceFacts) served() bool {
	return f.service.Spec.Type == v1.ServiceTypeLoadBalancer && f.service.Spec.LoadBalancerClass == nil && f.config.LoadBalancer.Enabled
}

func (f *serviceFacts) notServed() Hop {
	s := f.service
	switch {
	case s.Spec.Type != v1.ServiceTypeLoadBalancer:
		return broken(hopBalancer, "none: the Service is of type "+string(s.Spec.Type),
			"Only Services of type LoadBalancer are reached from outside.",
			text.Commandf(`kubectl -n %s patch service %s --patch '{"spec":{"type":"LoadBalancer"}}'`, s.Namespace, s.Name))
	case s.Spec.LoadBalancerClass != nil:
		return none(hopBalancer, "another controller serves the class "+*s.Spec.LoadBalancerClass)
	default:
		return broken(hopBalancer, "none: load balancers are off", "cloud.conf has enabled=false in [LoadBalancer].",
			"# set enabled=true in [LoadBalancer] of cloud.conf, then:", restartController)
	}
}

// Commands that several hops advise.
const (
	restartController = "kubectl -n kube-system rollout restart daemonset/openstack-cloud-controller-manager"
	controllerLog     = "kubectl -n kube-system logs daemonset/openstack-cloud-controller-manager --all-pods --since=15m | grep -F %s"
)

// logOf returns the command that shows the controller manager's log lines about an object.
func logOf(name string) text.Command { return text.Commandf(controllerLog, name) }

func (f *serviceFacts) log() text.Command { return logOf(f.service.Name) }

// vips are the addresses of the load balancer, each with its port.
func (f *serviceFacts) vips() []tree.VIP {
	b := f.balancer.value
	if b == nil {
		return nil
	}
	all := append([]tree.VIP{b.VIP}, b.AdditionalVIPs...)
	for i := range all {
		all[i].PortID = cmp.Or(all[i].PortID, b.VIP.PortID)
	}
	return all
}

// addressHop checks the first address or name that does not lead to the load balancer.
func (f *serviceFacts) addressHop() Hop {
	ingress := f.service.Status.LoadBalancer.Ingress
	if len(ingress) == 0 {
		return f.noAddress()
	}
	var evidence []string
	for _, i := range ingress {
		if i.IP == "" {
			continue
		}
		h := f.ipHop(i.IP)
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

func (f *serviceFacts) noAddress() Hop {
	b := f.balancer
	switch {
	case b.err != nil:
		return affected(hopAddress, "the Service has none", "")
	case b.value == nil || b.value.Provisioning != tree.Active:
		return affected(hopAddress, "the Service has none yet", "")
	}
	why := latestMessage(f.warnings.value, "NoFloatingNetwork", "SyncLoadBalancerFailed")
	return broken(hopAddress, "the Service has none, and its load balancer has "+b.value.VIP.Address,
		cmp.Or(why, "The controller manager has not written the address to the Service: it is not running, or its requests are rejected."),
		f.log(), text.Commandf("kubectl -n %s describe service %s", f.service.Namespace, f.service.Name))
}

// ipHop checks one address in the Service's status: a VIP, or a floating IP associated with one.
func (f *serviceFacts) ipHop(address string) Hop {
	vips := f.vips()
	if slices.ContainsFunc(vips, func(v tree.VIP) bool { return sameAddress(v.Address, address) }) {
		return f.vipAddressHop(address)
	}
	if f.floating.err != nil {
		return unknown(hopAddress, f.floating.err)
	}
	at := slices.IndexFunc(f.floating.value, func(ip tree.FloatingIP) bool { return sameAddress(ip.Address, address) })
	if at < 0 && f.balancer.err != nil {
		return unknown(hopAddress, f.balancer.err) // it may be the VIP
	}
	if at < 0 && len(vips) == 0 {
		return affected(hopAddress, address+" leads nowhere", "")
	}
	if at < 0 {
		return broken(hopAddress, address+": the project has no such floating IP",
			"The floating IP was deleted, or moved to another project. The controller manager gives the Service another one within minutes, if it runs.",
			f.log(), text.Commandf("kubectl -n %s get service %s --watch", f.service.Namespace, f.service.Name))
	}
	ip := &f.floating.value[at]
	if f.balancer.err != nil && ip.PortID != "" {
		return ok(hopAddress, "floating IP "+address+" on "+ip.FixedIP)
	}
	if len(vips) == 0 || f.vipPortGone.value {
		return affected(hopAddress, "floating IP "+address+" leads nowhere", "")
	}
	public := f.balancer.value.Public()
	attach := text.Commandf("openstack floating ip set --port %s --fixed-ip-address %s %s", public.PortID, public.Address, ip.ID)
	switch {
	case ip.PortID == "":
		return broken(hopAddress, "floating IP "+address+" is not associated with a port", "The floating IP was disassociated from the load balancer.", attach)
	case !slices.ContainsFunc(vips, func(v tree.VIP) bool { return v.PortID == ip.PortID }):
		return broken(hopAddress, "floating IP "+address+" is on port "+ip.PortID, "That port does not belong to the load balancer.", attach)
	}
	return ok(hopAddress, "floating IP "+address+" on "+cmp.Or(ip.FixedIP, public.Address))
}

// vipAddressHop checks a VIP in the Service's status. That of an internal Service may have a floating IP all the same.
func (f *serviceFacts) vipAddressHop(address string) Hop {
	h := f.holding
	if h.FloatingIP == "" {
		return ok(hopAddress, address+", the VIP itself")
	}
	evidence := address + ", internal, but behind floating IP " + h.FloatingIP
	if !h.Open {
		return ok(hopAddress, evidence+" and limited to some clients")
	}
	return broken(hopAddress, evidence, "The Service is internal, but can be reached from outside at "+h.FloatingIP+".",
		"# if it shares its load balancer, give it one of its own. Its events say how:",
		text.Commandf("kubectl -n %s describe service %s", f.service.Namespace, f.service.Name)).degradedIf(true)
}

// nameHop checks a DNS name. A different target may be intended: a proxy, or split-horizon DNS.
func (f *serviceFacts) nameHop(name string) Hop {
	found, own := f.names[name], f.publicAddresses()
	fix := text.Commandf("# point %s to %s, then:", name, anyOf(own))
	switch {
	case errors.Is(found.err, errNoDNSName):
		return broken(hopAddress, fmt.Sprintf("%q is not a DNS name", text.Short(name)), "The annotation "+externalDNS+" takes DNS names, separated by commas.",
			text.Commandf("kubectl -n %s edit service %s", f.service.Namespace, f.service.Name)).degradedIf(true)
	case found.err != nil && !noSuchName(found.err):
		return Hop{Hop: hopAddress, State: Unknown, Evidence: name + " " + reason(found.err)}
	case found.err != nil || len(found.value) == 0:
		// A name of external-dns may be known elsewhere only.
		return broken(hopAddress, name+" has no address", "The name "+name+" does not resolve from this machine.", fix, text.Commandf("getent ahosts %s", name)).
			degradedIf(!slices.ContainsFunc(f.service.Status.LoadBalancer.Ingress, func(i v1.LoadBalancerIngress) bool { return i.Hostname == name }))
	case len(own) == 0:
		return ok(hopAddress, name+" has "+joined(found.value))
	case !slices.ContainsFunc(found.value, func(a netip.Addr) bool { return slices.Contains(own, a.Unmap().String()) }):
		h := broken(hopAddress, name+" leads to "+joined(found.value), "The name does not lead to the load balancer, unless a proxy in front of it does.", fix, text.Commandf("getent ahosts %s", name))
		return h.degradedIf(true)
	}
	return ok(hopAddress, name+" leads there")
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
		for i := range f.floating.value {
			if f.floating.value[i].PortID == vip.PortID {
				all = append(all, canonical(f.floating.value[i].Address))
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// missingHop is a hop of a load balancer that is not there, or could not be read.
func (f *serviceFacts) missingHop(hop string) Hop {
	if f.balancer.err != nil {
		return unknown(hop, f.balancer.err)
	}
	return none(hop, "no load balancer")
}

func (f *serviceFacts) vipHop() Hop {
	b := f.balancer.value
	if b == nil {
		return f.missingHop(hopVIP)
	}
	port := b.VIP.PortID
	rebuild := []text.Command{text.Commandf("openstack loadbalancer failover %s", b.ID), "# in most clouds only administrators may do that. This gives the Service a new one, perhaps with another address:", text.Commandf("openstack loadbalancer delete --cascade %s", b.ID)}
	if f.vipPortGone.value {
		return broken(hopVIP, "port "+port+" of "+b.VIP.Address+" does not exist", "The VIP port was deleted, so nothing responds at this address.", rebuild...)
	}
	at := slices.IndexFunc(f.ports.value, func(p tree.Port) bool { return p.ID == port })
	switch {
	case port == "":
		return ok(hopVIP, b.VIP.Address)
	case at < 0 && cmp.Or(f.ports.err, f.vipPortGone.err) != nil:
		return unknown(hopVIP, cmp.Or(f.ports.err, f.vipPortGone.err))
	case at < 0:
		return ok(hopVIP, b.VIP.Address+" on port "+port+" of another project")
	case !slices.ContainsFunc(f.ports.value[at].FixedIPs, func(ip tree.FixedIP) bool { return sameAddress(ip.Address, b.VIP.Address) }):
		return broken(hopVIP, "port "+port+" has lost the address "+b.VIP.Address, "The addresses of the port were changed.",
			text.Commandf("openstack port set --fixed-ip ip-address=%s %s", b.VIP.Address, port))
	}
	return ok(hopVIP, b.VIP.Address+" on port "+port)
}

func (f *serviceFacts) balancerHop(m *backends) Hop {
	b := f.balancer.value
	if f.balancer.err != nil {
		return unknown(hopBalancer, f.balancer.err)
	}
	if b == nil {
		return f.noBalancer()
	}
	evidence := fmt.Sprintf("%s, %s, %s", b.ID, b.Provisioning, b.Operating)
	switch {
	case b.Provisioning == tree.Failed:
		return broken(hopBalancer, evidence, "The last operation on it failed in Octavia. Underlay repairs it, with backoff; the logs of Octavia have the reason.",
			text.Commandf("openstack loadbalancer failover %s", b.ID), "# if that is denied, give the ID to the operators of the cloud", f.log())
	case b.Provisioning.Pending() && f.stuck(b.UpdatedAt):
		return broken(hopBalancer, evidence+" since "+b.UpdatedAt, "An Octavia operation has been pending for more than ten minutes and blocks all changes. Only the cloud's operators can end that.",
			text.Commandf("openstack loadbalancer show %s", b.ID), "# give the ID to the operators of the cloud")
	case b.Provisioning.Pending():
		return waiting(hopBalancer, evidence+": an Octavia operation is in progress")
	case b.AdminUp != nil && !*b.AdminUp:
		return broken(hopBalancer, evidence+", disabled", "The load balancer was disabled.", text.Commandf("openstack loadbalancer set --enable %s", b.ID))
	case m.failing() || b.Operating == tree.Unhealthy || b.Operating == tree.Degraded:
		return affected(hopBalancer, evidence, "")
	case b.Operating == tree.Offline:
		return affected(hopBalancer, evidence, "Octavia's health manager receives no heartbeats from it: its amphorae are gone, or cannot reach Octavia.",
			text.Commandf("openstack loadbalancer failover %s", b.ID), "# if that is denied, give the ID to the operators of the cloud")
	}
	return ok(hopBalancer, evidence)
}

// noBalancer finds the reason in the Service, else in its events.
func (f *serviceFacts) noBalancer() Hop {
	describe := text.Commandf("kubectl -n %s describe service %s", f.service.Namespace, f.service.Name)
	evidence := "none yet"
	if id := f.holding.MissingID; id != "" {
		evidence = id + " does not exist"
	}
	var nodes []*v1.Node
	for i := range f.nodes.value {
		nodes = append(nodes, &f.nodes.value[i])
	}
	_, invalid := spec.Read(spec.Input{
		Service: f.service, Nodes: nodes, Config: f.config.LoadBalancer, Classes: f.config.LoadBalancerClasses, Cluster: f.cluster, Endpoints: f.endpoints.value,
	})
	why := latestMessage(f.warnings.value, "SyncLoadBalancerFailed")
	switch {
	case f.service.DeletionTimestamp != nil:
		return waiting(hopBalancer, evidence+": the Service is being deleted")
	case invalid != nil:
		return broken(hopBalancer, evidence, "The Service's configuration is invalid: "+strings.Join(strings.Fields(invalid.Error()), " "),
			text.Commandf("kubectl -n %s edit service %s", f.service.Namespace, f.service.Name))
	case f.holding.Refused != nil:
		return broken(hopBalancer, evidence, "The Service is refused: "+f.holding.Refused.Error(), text.Commandf("kubectl -n %s edit service %s", f.service.Namespace, f.service.Name))
	case why != "":
		return broken(hopBalancer, evidence, why, describe, f.log())
	case f.now.Sub(f.service.CreationTimestamp.Time) < time.Minute:
		return waiting(hopBalancer, evidence+": the Service is new")
	}
	return broken(hopBalancer, evidence, "The Service is not being reconciled: the controller manager is not running, or its log shows the reason.",
		"kubectl -n kube-system get lease cloud-controller-manager", f.log(), describe)
}

// stuck reports whether an operation that began at the given time should have finished.
func (f *serviceFacts) stuck(since string) bool {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05"} {
		if at, err := time.Parse(layout, since); err == nil {
			return f.now.Sub(at) > stuckAfter
		}
	}
	return false
}
