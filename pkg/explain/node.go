package explain

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/nodeidentity"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/instances"
	"underlay/pkg/routes"
)

// The hops of a node.
const (
	hopKubelet   = "kubelet"
	hopServer    = "server"
	hopAddresses = "addresses"
	hopPort      = "port"
	hopRoute     = "route"
	hopPairs     = "address pairs"
	hopNetwork   = "NetworkUnavailable"
	hopQuota     = "quota"
)

// defaultRouteLimit is Neutron's max_routes, unless the cloud's operators raise it
// (neutron/conf/db/extraroute_db.py). The API does not tell it.
const defaultRouteLimit = 30

// chain checks every hop. It is a pure function.
func (f *nodeFacts) chain() *Chain {
	return newChain("Node", f.node.Name,
		f.kubeletHop(), f.serverHop(), f.addressesHop(), f.portHop(),
		f.routeHop(), f.pairsHop(), f.networkHop(), f.quotaHop())
}

// uninitialized reports whether the controller manager has yet to work on the node.
func (f *nodeFacts) uninitialized() bool { return routes.Uninitialized(f.node) }

func (f *nodeFacts) kubeletHop() Hop {
	name := f.node.Name
	if f.uninitialized() {
		why := latestMessage(f.warnings.value, "NodeServerNotFound", "NodeServerAmbiguous", "NodeWithoutAddress", "NodeIPNotOnServer")
		return affected(hopKubelet, "tainted as uninitialized",
			cmp.Or(why, "The controller manager has not initialized the node: it is not running, or the cloud refuses its calls."),
			"kubectl -n kube-system get lease cloud-controller-manager", logOf(name))
	}
	if !ready(f.node) {
		why := "no condition Ready"
		for _, c := range f.node.Status.Conditions {
			if c.Type == v1.NodeReady {
				why = cmp.Or(c.Message, c.Reason, string(c.Status))
			}
		}
		return affected(hopKubelet, "not Ready", "Kubernetes reports for the node: "+why,
			text.Commandf("kubectl describe node %s", name), text.Commandf("openstack console log show --lines 50 %s", cmp.Or(f.serverID(), name)), text.Commandf("ssh %s journalctl -u kubelet --since -15min", name))
	}
	if f.node.Spec.ProviderID == "" {
		return broken(hopKubelet, "Ready, without a provider ID",
			"The kubelet runs without --cloud-provider=external, so the node is not initialized: it has no instance type and zone labels, and is not removed when its server is deleted.",
			text.Commandf("kubectl taint nodes %s node.cloudprovider.kubernetes.io/uninitialized=true:NoSchedule", name)).degradedIf(true)
	}
	return ok(hopKubelet, "Ready, initialized")
}

func (f *nodeFacts) server() *instances.Server {
	if len(f.servers.value) != 1 || f.servers.err != nil {
		return nil
	}
	return &f.servers.value[0]
}

func (f *nodeFacts) serverID() string {
	if s := f.server(); s != nil {
		return s.ID
	}
	return ""
}

func (f *nodeFacts) serverHop() Hop {
	if f.servers.err != nil {
		return unknown(hopServer, f.servers.err)
	}
	named := nodeidentity.Of(f.node).FromProviderID
	switch found := f.servers.value; {
	case len(found) == 0 && named != "":
		return broken(hopServer, named+" does not exist", "The server was deleted, or belongs to another project than that of cloud.conf. Underlay removes a node whose server is gone, unless many are gone at once.",
			text.Commandf("openstack server show %s", named), "# if it is deleted:", text.Commandf("kubectl delete node %s", f.node.Name))
	case len(found) == 0:
		return broken(hopServer, "none of that name", "No server of the project has the node's system UUID or its name.",
			text.Commandf("openstack server list --name %s", f.node.Name), "# give server and node the same name, or correct project and region in cloud.conf")
	case len(found) > 1:
		return broken(hopServer, step.Count(len(found), "server")+" of that name", "The name does not identify the node's server uniquely.",
			text.Commandf("openstack server list --name %s", f.node.Name), "# rename or delete the others, or start the kubelet with --provider-id=openstack:///UUID")
	}
	s := f.server()
	evidence := s.ID + ", " + s.Status
	switch {
	case s.Status == "UNKNOWN":
		return Hop{Hop: hopServer, State: Unknown, Evidence: evidence + ": Nova's cell does not answer"}
	case s.Status != "ACTIVE":
		fix := map[string]text.Command{"SHUTOFF": "start", "PAUSED": "unpause", "SUSPENDED": "resume", "SHELVED": "unshelve", "SHELVED_OFFLOADED": "unshelve", "RESCUE": "unrescue", "VERIFY_RESIZE": "resize confirm"}[s.Status]
		return broken(hopServer, evidence, "The server is not running, or is in a state in which it cannot act as a node.", text.Commandf("openstack server %s %s", cmp.Or(fix, "show"), s.ID))
	case named != "" && named != s.ID:
		return broken(hopServer, evidence+", and the provider ID names "+named,
			"The machine was rebuilt under the name of the old node. The provider ID is immutable: the node has to register again.",
			text.Commandf("kubectl drain --ignore-daemonsets --delete-emptydir-data %s", f.node.Name), text.Commandf("kubectl delete node %s", f.node.Name), text.Commandf("ssh %s systemctl restart kubelet", f.node.Name)).degradedIf(true)
	}
	return ok(hopServer, evidence)
}

func (f *nodeFacts) addressesHop() Hop {
	own := internalIPs(f.node)
	s := f.server()
	if len(own) == 0 {
		if s == nil || f.uninitialized() && len(s.Addresses) > 0 {
			return affected(hopAddresses, "the node shows none yet", "")
		}
		return broken(hopAddresses, "the node shows none", cmp.Or(latestMessage(f.warnings.value, "NodeWithoutAddress"), "The server has no address that is usable as a node address."),
			text.Commandf("openstack server show -c addresses %s", s.ID), "# check internal-network-name and public-network-name in [Networking] of cloud.conf")
	}
	if s == nil {
		return ok(hopAddresses, own...)
	}
	for _, address := range own {
		if !f.has(s, address) {
			return broken(hopAddresses, address+" does not belong to the server",
				"The node shows an address that its server does not have: the address has changed, or the kubelet has another --node-ip.",
				text.Commandf("openstack server show -c addresses %s", s.ID), text.Commandf("ssh %s systemctl restart kubelet", f.node.Name), logOf(f.node.Name))
		}
	}
	return ok(hopAddresses, strings.Join(own, ", "))
}

// has reports whether the server has the address. Nova does not list those of a trunk's subports.
func (f *nodeFacts) has(s *instances.Server, address string) bool {
	return slices.ContainsFunc(s.Addresses, func(a instances.Address) bool { return sameAddress(a.Address, address) }) ||
		slices.ContainsFunc(f.ports.value, func(p instances.Port) bool {
			return p.DeviceID == s.ID && slices.ContainsFunc(p.Addresses(), func(ip string) bool { return sameAddress(ip, address) })
		})
}

// portHop checks the port that has the address of the node.
func (f *nodeFacts) portHop() Hop {
	if f.ports.err != nil {
		return unknown(hopPort, f.ports.err)
	}
	s := f.server()
	if s == nil {
		return none(hopPort, "no server")
	}
	own := internalIPs(f.node)
	var first *instances.Port
	for i := range f.ports.value {
		p := &f.ports.value[i]
		holds := slices.ContainsFunc(p.Addresses(), func(ip string) bool { return slices.Contains(own, canonical(ip)) })
		if p.DeviceID == s.ID && (first == nil || holds) {
			first = p
		}
	}
	switch {
	case first == nil && len(f.ports.value) == 0:
		return Hop{Hop: hopPort, State: Unknown, Evidence: "could not be read: no port is visible to these credentials"}
	case first == nil:
		return broken(hopPort, "the server has none", "The server was detached from its network.", text.Commandf("openstack port list --server %s", s.ID), text.Commandf("openstack server add port %s PORT", s.ID))
	case !first.Active && s.Status != "ACTIVE":
		return affected(hopPort, first.ID+" is down", "")
	case !first.Active:
		return broken(hopPort, first.ID+" is down", "The port is disabled, or the network agent of the server's host has not connected it.",
			text.Commandf("openstack port set --enable %s", first.ID), "# if that does not help, this connects it again:", text.Commandf("openstack server reboot --hard %s", s.ID))
	}
	return ok(hopPort, first.ID)
}

// cidrs are the pod CIDRs of the node.
func (f *nodeFacts) cidrs() []string {
	if len(f.node.Spec.PodCIDRs) == 0 && f.node.Spec.PodCIDR != "" {
		return []string{f.node.Spec.PodCIDR}
	}
	return f.node.Spec.PodCIDRs
}

// unrouted are the pod CIDRs without a route to the node, with the next hop that they have.
func (f *nodeFacts) unrouted() (cidrs, hops []string) {
	if f.config.Route.AddressPairsOnly {
		return nil, nil
	}
	own := AddressesOf(f.node, f.ports.value)
	var present []routes.Route
	for _, router := range f.routers.value {
		present = append(present, router.Routes...)
	}
	for _, cidr := range f.cidrs() {
		if hop, leads := RouteTo(cidr, own, present); !leads {
			cidrs, hops = append(cidrs, cidr), append(hops, hop)
		}
	}
	return cidrs, hops
}

func (f *nodeFacts) routeHop() Hop {
	switch {
	case !f.config.Route.Present:
		return none(hopRoute, "pod routes are off: cloud.conf has no [Route] section")
	case f.config.Route.AddressPairsOnly && len(f.cidrs()) > 0:
		return none(hopRoute, "the network plugin routes between the nodes")
	case f.routers.err != nil:
		return unknown(hopRoute, f.routers.err)
	case len(f.cidrs()) == 0:
		return broken(hopRoute, "the node has no pod CIDR", "kube-controller-manager allocates pod CIDRs: it has none left, or runs without --allocate-node-cidrs and --cluster-cidr.",
			"kubectl get events --all-namespaces --field-selector reason=CIDRNotAvailable", "kubectl -n kube-system get pods -l component=kube-controller-manager -o yaml | grep -E 'cidr'")
	case f.foreignRouter != "":
		return broken(hopRoute, "the router is not this project's", "No route can be written: "+f.foreignRouter+".", "openstack router list", "openstack subnet list --long")
	case len(f.routers.value) == 0 && f.config.Route.RouterID != "":
		return broken(hopRoute, "router "+f.config.Route.RouterID+" does not exist", "The project has no router with the router-id of cloud.conf.", "openstack router list", "# correct router-id in [Route] of cloud.conf, then:", restartController)
	case len(f.routers.value) == 0 && f.server() == nil:
		return affected(hopRoute, "no router found", "")
	case len(f.routers.value) == 0:
		return broken(hopRoute, "no router on the node's subnet", "Pod packets cross a router, and the subnet of the node has none.", "openstack router list", "openstack router add subnet ROUTER SUBNET")
	}
	missing, hops := f.unrouted()
	if len(missing) == 0 {
		return ok(hopRoute, strings.Join(f.cidrs(), ", ")+" on router "+f.routers.value[0].ID)
	}
	evidence := "none for " + missing[0]
	if hops[0] != "" {
		evidence = missing[0] + " leads to " + hops[0]
	}
	switch {
	case f.full():
		return affected(hopRoute, evidence, "")
	case f.uninitialized() || f.server() == nil && f.servers.err == nil:
		return affected(hopRoute, evidence, "")
	}
	router := f.routers.value[0].ID
	var fix []text.Command
	if hops[0] != "" {
		fix = append(fix, text.Commandf("openstack router remove route --route destination=%s,gateway=%s %s", missing[0], hops[0], router))
	}
	if hop := f.nextHop(missing[0]); hop != "" {
		fix = append(fix, text.Commandf("openstack router add route --route destination=%s,gateway=%s %s", missing[0], hop, router))
	}
	why := latestMessage(f.warnings.value, "FailedToCreateRoute", "RoutesBlocked", "ForeignNextHop")
	return broken(hopRoute, evidence, cmp.Or(why, "Pods on this node receive no packets from other nodes. The controller manager writes the route within a minute, if it runs and is allowed to."),
		append([]text.Command{logOf(f.node.Name)}, fix...)...)
}

// nextHop is the address of the node for a pod CIDR, or "".
func (f *nodeFacts) nextHop(cidr string) string {
	prefix, err := netip.ParsePrefix(cidr)
	for _, text := range internalIPs(f.node) {
		if address, bad := netip.ParseAddr(text); err == nil && bad == nil && address.Is4() == prefix.Addr().Is4() {
			return text
		}
	}
	return ""
}

// blockingPort is the first port of the node that drops packets of its pods, with the CIDR; nil for none.
func (f *nodeFacts) blockingPort() (*routes.Port, string) {
	own := internalIPs(f.node)
	for _, port := range portsOf(f.node, f.ports.value) {
		if !port.PortSecurity || !slices.ContainsFunc(port.FixedIPs, func(ip routes.FixedIP) bool { return slices.Contains(own, canonical(ip.Address)) }) {
			continue
		}
		for _, cidr := range f.cidrs() {
			if f.hasAddressFamily(&port, cidr) && !allowed(&port, cidr) {
				return &port, cidr
			}
		}
	}
	return nil, ""
}

// hasAddressFamily reports whether the port has an address of the CIDR's family.
func (f *nodeFacts) hasAddressFamily(port *routes.Port, cidr string) bool {
	hop := f.nextHop(cidr)
	return slices.ContainsFunc(port.FixedIPs, func(ip routes.FixedIP) bool { return sameAddress(ip.Address, hop) })
}

// allowed reports whether an address pair of the port lets the whole CIDR through.
func allowed(port *routes.Port, cidr string) bool {
	want, err := netip.ParsePrefix(cidr)
	return err != nil || routes.CoveredBy(port.AddressPairs, want.Masked())
}

func (f *nodeFacts) pairsHop() Hop {
	switch {
	case !f.config.Route.Present:
		return none(hopPairs, "pod routes are off")
	case f.ports.err != nil:
		return unknown(hopPairs, f.ports.err)
	case len(f.cidrs()) == 0:
		return none(hopPairs, "no pod CIDR")
	}
	all := portsOf(f.node, f.ports.value)
	if len(all) == 0 {
		return none(hopPairs, "no port found")
	}
	port, cidr := f.blockingPort()
	switch {
	case port == nil && !slices.ContainsFunc(all, func(p routes.Port) bool { return p.PortSecurity }):
		return ok(hopPairs, "none needed: port security is off")
	case port == nil:
		return ok(hopPairs, strings.Join(f.cidrs(), ", ")+" allowed")
	case f.uninitialized() || latestMessage(f.warnings.value, "AddressPairLimitReached") != "":
		return affected(hopPairs, cidr+" is not allowed on port "+port.ID, "")
	}
	return broken(hopPairs, cidr+" is not allowed on port "+port.ID, "Neutron drops packets from the node's pods. The controller manager writes the pair within a minute, if it runs.",
		text.Commandf("openstack port set --allowed-address ip-address=%s %s", cidr, port.ID), logOf(f.node.Name))
}

func (f *nodeFacts) networkHop() Hop {
	at := slices.IndexFunc(f.node.Status.Conditions, func(c v1.NodeCondition) bool { return c.Type == v1.NodeNetworkUnavailable })
	if at < 0 {
		return ok(hopNetwork, "not set")
	}
	c := f.node.Status.Conditions[at]
	evidence := cmp.Or(c.Reason, string(c.Status))
	if c.Status != v1.ConditionTrue {
		return ok(hopNetwork, "no: "+evidence)
	}
	if !f.config.Route.Present {
		return affected(hopNetwork, "yes: "+evidence, "Pod routes were turned off, and without them no controller resets the condition: no pod is scheduled here.",
			"kubectl proxy --port=8001 &",
			text.Commandf("curl -X PATCH -H 'Content-Type: application/strategic-merge-patch+json' http://127.0.0.1:8001/api/v1/nodes/%s/status -d %s", f.node.Name,
				`{"status":{"conditions":[{"type":"NetworkUnavailable","status":"False","reason":"RoutesOff","message":"pod routes are off"}]}}`))
	}
	return affected(hopNetwork, "yes: "+evidence, "The route exists, but the condition still blocks scheduling: the controller manager is not running, or is not allowed to update it.",
		"kubectl -n kube-system get lease cloud-controller-manager", logOf(f.node.Name))
}

// full reports whether the route is missing because the router has reached its limit.
func (f *nodeFacts) full() bool {
	missing, _ := f.unrouted()
	if len(missing) == 0 || len(f.routers.value) == 0 {
		return false
	}
	other := latestMessage(f.warnings.value, "FailedToCreateRoute")
	return latestMessage(f.warnings.value, "RouteLimitReached") != "" ||
		len(f.routers.value[0].Routes) == defaultRouteLimit && (other == "" || strings.Contains(other, "maximum"))
}

func (f *nodeFacts) quotaHop() Hop {
	port, _ := f.blockingPort()
	pairs := latestMessage(f.warnings.value, "AddressPairLimitReached")
	switch {
	case !f.config.Route.Present:
		return none(hopQuota, "pod routes are off")
	case f.routers.err != nil || len(f.routers.value) == 0:
		return none(hopQuota, "no router found")
	case f.full():
		router := f.routers.value[0]
		return broken(hopQuota, fmt.Sprintf("%s on router %s, and no room for this node's", step.Count(len(router.Routes), "route"), router.ID),
			cmp.Or(latestMessage(f.warnings.value, "RouteLimitReached"), fmt.Sprintf("Neutron allows %d routes per router, unless the cloud's operators raise that.", defaultRouteLimit)),
			text.Commandf("openstack router show -c routes %s", router.ID), "# remove unused routes, or ask the operators of the cloud to raise max_routes in neutron.conf")
	case port != nil && pairs != "":
		return broken(hopQuota, fmt.Sprintf("port %s has %s, and no room", port.ID, step.Count(len(port.AddressPairs), "address pair")), pairs,
			text.Commandf("openstack port show -c allowed_address_pairs %s", port.ID), "# remove unused pairs, or ask the operators of the cloud to raise max_allowed_address_pair")
	}
	return ok(hopQuota, fmt.Sprintf("%s on the router; Neutron's default limit is %d", step.Count(len(f.routers.value[0].Routes), "route"), defaultRouteLimit))
}
