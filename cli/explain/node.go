package explain

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/advice"
	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/instances"
)

// These are the hops of a node.
const (
	hopKubelet      = "kubelet"
	hopServer       = "server"
	hopAddresses    = "addresses"
	hopPort         = "port"
	hopRoute        = "route"
	hopPairs        = "address pairs"
	hopNetwork      = "NetworkUnavailable"
	hopPodAddresses = "pod addresses"
	hopEgress       = "egress"
	hopQuota        = "quota"
)

// chain checks every hop, and appends others, which the caller has checked. It is a pure function.
func (f *nodeFacts) chain(controller Hop, others []Hop, strayPods []podAddress, drained bool) *Chain {
	if f.inOtherCloud() {
		return newChain(KindNode, f.node.Name, f.kubeletHop(), f.serverHop())
	}
	cidrs := podCIDRs(f.node)
	kubelet := f.kubeletHop()
	if f.uninitialized() && controller.Faulty() {
		kubelet.Cause, kubelet.Fix = controller.Cause, controller.Fix
	}
	hops := []Hop{
		kubelet, f.serverHop(), f.addressesHop(), f.portHop(), f.cachedRouterHop(), f.routeHop(cidrs), f.pairsHop(cidrs),
		f.cachedGroupsHop(), f.networkHop(), f.quotaHop(), controller,
	}
	f.allowForUpkeep(hops, drained)
	hops = append(hops, others...)
	if len(strayPods) > 0 {
		hops = append(hops, f.podAddressesHop(strayPods))
	}
	if f.lacksSNAT() {
		hops = append(hops, f.egressHop())
	}
	return newChain(KindNode, f.node.Name, hops...)
}

// inOtherCloud reports whether the node is a machine of another cloud or region, or a virtual kubelet.
func (f *nodeFacts) inOtherCloud() bool {
	id, err := nodeidentity.ParseProviderID(f.node.Spec.ProviderID)
	otherCloud := err != nil && f.node.Spec.ProviderID != "" && !strings.HasPrefix(f.node.Spec.ProviderID, "openstack:")
	otherRegion := id.Region != "" && f.config.Global.Region != "" && id.Region != f.config.Global.Region
	virtual := f.node.Labels["type"] == "virtual-kubelet"
	noServer := f.servers.Err == nil && len(f.servers.Value) == 0
	elsewhere := otherCloud || otherRegion || virtual
	return elsewhere && noServer
}

// machineHop checks whether packets for the node's address reach a running server. It combines the checks of the
// server, its addresses and its port.
func (f *nodeFacts) machineHop() Hop {
	if err := cmp.Or(f.ports.Err, f.servers.Err); err != nil {
		return unknownUnlessDenied(hopNodes, err)
	}
	switch h := mergeWorst(f.serverHop(), f.addressesHop(), f.portHop()); {
	case h.State == Unknown:
		return unchecked(hopNodes, f.node.Name+": "+h.Evidence)
	case h.severity() > 0:
		return f.asHop(hopNodes, h)
	}
	return ok(hopNodes)
}

// asHop relabels a result of the node's checks as the given hop, for the path of a Service that uses the node. It adds
// the node's name to the evidence.
func (f *nodeFacts) asHop(hop string, h Hop) Hop {
	if h.severity() == 0 {
		return ok(hop)
	}
	if h.Hop != hopRouter && !h.unchecked && h.State != Unknown && !strings.HasPrefix(h.Evidence, f.node.Name+": ") {
		h.Evidence = f.node.Name + ": " + h.Evidence
	}
	h.Hop = hop
	return h
}

func (f *nodeFacts) grepLogsCommand() text.Command { return f.controller.grepLogsCommand(f.node.Name) }

// uninitialized reports whether the controller manager has not initialized the node yet.
func (f *nodeFacts) uninitialized() bool { return nodestate.Uninitialized(f.node) }

func (f *nodeFacts) kubeletHop() Hop {
	name := f.node.Name
	if f.uninitialized() {
		reasons := []string{"NodeWithoutAddress", "NodeIPNotOnServer"}
		if f.server() == nil {
			reasons = append(reasons, "NodeServerNotFound", "NodeServerAmbiguous")
		}
		why := latestMessage(f.warnings.Value, reasons...)
		return affected(hopKubelet, "the node has the uninitialized taint",
			cmp.Or(why, "The controller manager has not initialized the node: it is not running, or OpenStack rejects its requests."),
			f.grepLogsCommand())
	}
	if isKubeletRestarting(f.node, f.now) {
		return waiting(hopKubelet, "the kubelet has just reported that it is not Ready, as it does when it restarts")
	}
	if !nodestate.Ready(f.node) {
		c := nodestate.ReadyCondition(f.node)
		why := cmp.Or(c.Message, c.Reason, string(c.Status), "the Ready condition is missing")
		if note := hiddenHypervisorNote(f.server()); nodestate.Unreachable(f.node) && note != "" {
			why = strings.TrimSuffix(why, ".") + "." + note
		}
		return affected(hopKubelet, "the node is not Ready", "Kubernetes reports: "+why,
			text.Commandf("kubectl describe node %s", name), f.consoleLogCommand(), "# on the node: journalctl -u kubelet --since -15min").
			losslessIf(true) // the other hops show whether the node is known to lose packets
	}
	if f.node.Spec.ProviderID == "" && !f.inOtherCloud() {
		return broken(hopKubelet, "the node is Ready, but has no provider ID",
			"The kubelet runs without --cloud-provider=external, so the node is not initialized: it has no instance type or zone labels.",
			seeManual(manualNoProviderID)).degradedIf(true).losslessIf(true)
	}
	return ok(hopKubelet, "Ready and initialized")
}

func (f *nodeFacts) server() *instances.Server {
	if len(f.servers.Value) != 1 || f.servers.Err != nil {
		return nil
	}
	return &f.servers.Value[0]
}

// consoleLogCommand returns the command that shows the end of the server's console log, or "" if the node has no server.
func (f *nodeFacts) consoleLogCommand() text.Command {
	if s := f.server(); s != nil {
		return text.Commandf("openstack console log show --lines 50 %s", s.ID)
	}
	return ""
}

// isRunning reports whether a server's operating system is running. That includes a live migration, and a resize that is
// not confirmed yet.
func isRunning(s *instances.Server) bool {
	return slices.Contains([]string{"ACTIVE", "MIGRATING", "PASSWORD", "VERIFY_RESIZE"}, s.Status)
}

func (f *nodeFacts) serverHop() Hop {
	if f.servers.Err != nil {
		return unknown(hopServer, f.servers.Err)
	}
	named := nodeidentity.Of(f.node).FromProviderID
	switch found := f.servers.Value; {
	case f.inOtherCloud():
		return unchecked(hopServer, "the node is in another cloud or region")
	case len(found) == 0 && named != "":
		return f.deletedServerHop(named)
	case len(found) == 0:
		return broken(hopServer, "no server has the node's name", "No server in the project has the node's system UUID or its name.",
			text.Commandf("openstack server list --name %s", f.node.Name), "# give the server and the node the same name, or correct the project and region in cloud.conf")
	case len(found) > 1:
		return broken(hopServer, step.Count(len(found), "server")+" have the node's name", "The name does not identify the node's server uniquely.",
			text.Commandf("openstack server list --name %s", f.node.Name), "# rename the other servers, or start the kubelet with --provider-id=openstack:///UUID")
	}
	s := f.server()
	evidence := s.ID + ", " + s.Status
	switch {
	case s.Status == "UNKNOWN":
		return Hop{Hop: hopServer, State: Unknown, Evidence: evidence + ": its Nova cell is not responding"}
	case cloud.IsHostDown(s.HostStatus):
		serves := isRunning(s) && nodestate.Ready(f.node)
		return hypervisorDownHop(evidence, cloud.Evacuation(s.ID).Lines(advice.Target{Fails: !serves})).unlessServing(serves)
	case !isRunning(s):
		return broken(hopServer, evidence, "The server is not running, or is in a state in which it cannot act as a node."+failoverNote(f.node, s), f.startServerFix(s)...)
	case named != "" && named != s.ID:
		return broken(hopServer, evidence+", but the provider ID refers to "+named,
			"The machine was rebuilt under the name of the old node. The provider ID is immutable: the node has to register again.",
			seeManual(instances.ManualRegisterAgain)).degradedIf(true).losslessIf(true)
	}
	return ok(hopServer, evidence)
}

// startServerFix returns the commands that return a server to ACTIVE, or that show its state if none does.
func (f *nodeFacts) startServerFix(s *instances.Server) []text.Command {
	command := text.Command("openstack server show %s")
	switch s.Status {
	case "SHUTOFF":
		command = "openstack server start %s"
	case "PAUSED":
		command = "openstack server unpause %s"
	case "SUSPENDED":
		command = "openstack server resume %s"
	case "SHELVED", "SHELVED_OFFLOADED":
		command = "openstack server unshelve %s"
	case "RESCUE":
		return advice.NewRepair("end the rescue mode of server "+s.ID,
			text.Commandf("openstack server unrescue %s", s.ID), "the rescue system stops, with any work that is in progress there", instances.ManualServerOrPort).
			Lines(f.repairTarget(nodeUnreachable))
	}
	return []text.Command{text.Commandf(command, s.ID)}
}

func (f *nodeFacts) addressesHop() Hop {
	own := internalIPs(f.node)
	s := f.server()
	if len(own) == 0 {
		if s == nil || f.uninitialized() && len(s.Addresses) > 0 {
			return affected(hopAddresses, "the node has no InternalIP address yet", "")
		}
		return broken(hopAddresses, "the node has no InternalIP address", cmp.Or(latestMessage(f.warnings.Value, "NodeWithoutAddress"), "The server has no address that is usable as a node address."),
			text.Commandf("openstack server show -c addresses %s", s.ID), "# check internal-network-name and public-network-name in [Networking] of cloud.conf")
	}
	if s == nil {
		return ok(hopAddresses, own...)
	}
	for _, address := range own {
		switch {
		case f.serverHasAddress(s, address):
		case len(s.Addresses) == 0:
			return affected(hopAddresses, "the server has no address", "")
		default:
			return broken(hopAddresses, address+" does not belong to the server",
				"The node shows an address that its server does not have: the address has changed, or the kubelet has the wrong --node-ip.",
				text.Commandf("openstack server show -c addresses %s", s.ID), f.grepLogsCommand(), seeManual(instances.ManualServerOrPort))
		}
	}
	return ok(hopAddresses, strings.Join(own, ", "))
}

// serverHasAddress reports whether the server has the address. It also looks at the server's ports, because Nova does not list the
// addresses of a trunk's subports.
func (f *nodeFacts) serverHasAddress(s *instances.Server, address string) bool {
	return slices.ContainsFunc(s.Addresses, func(a instances.Address) bool { return sameAddress(a.Address, address) }) ||
		slices.ContainsFunc(f.ownPorts, func(p neutron.Port) bool {
			return p.DeviceID == s.ID && slices.ContainsFunc(p.Addresses(), func(ip string) bool { return sameAddress(ip, address) })
		})
}

// portHop checks the port that has the node's address, and the ports that are next hops for its pod CIDRs.
func (f *nodeFacts) portHop() Hop {
	if f.ports.Err != nil {
		return unknown(hopPort, f.ports.Err)
	}
	s := f.server()
	if s == nil {
		return none(hopPort, "no server found")
	}
	own := internalIPs(f.node)
	var port *neutron.Port
	for _, p := range f.portIndex.OfDevice(s.ID) {
		if port == nil || len(own) > 0 && slices.Contains(p.Addresses(), own[0]) {
			port = p
		}
	}
	switch {
	case port == nil && len(f.ports.Value) == 0:
		return Hop{Hop: hopPort, State: Unknown, Evidence: "could not be read: no port is visible to these credentials"}
	case port == nil:
		return broken(hopPort, "the server has no port", "The server was detached from its network.", f.reattachFix(s)...)
	}
	hops := []Hop{f.checkPort(s, port)}
	for _, cidr := range podCIDRs(f.node) {
		if _, next := f.nextHop(cidr); next != nil && next.ID != port.ID && f.config.Route.Present {
			hops = append(hops, f.checkPort(s, next))
		}
	}
	return mergeWorst(hops...)
}

func (f *nodeFacts) checkPort(s *instances.Server, port *neutron.Port) Hop {
	disabled := f.disabledHop(hopPort, port.ID, port.NetworkID)
	switch {
	case disabled.Faulty():
		return disabled
	case !port.Active && s.Status != "ACTIVE":
		return affected(hopPort, "port "+port.ID+" is DOWN", "")
	case !port.Active:
		return broken(hopPort, "port "+port.ID+" is DOWN", "The network agent on the server's host has not connected the port. Only the ports of bare-metal servers can work while they are DOWN.",
			advice.NewRepair("drain node "+f.node.Name+" and reboot its server, if it cannot reach other nodes",
				text.Commandf("openstack server reboot --hard %s", s.ID), "the server and its pods restart without a clean shutdown", instances.ManualServerOrPort).
				Lines(f.repairTarget(nodeUnreachable))...)
	}
	return ok(hopPort, port.ID)
}

// reattachFix returns the commands that reconnect a server without a port. They attach the unused port that has the node's
// address, or else create a port with that address.
func (f *nodeFacts) reattachFix(s *instances.Server) []text.Command {
	for _, address := range internalIPs(f.node) {
		holder := cmp.Or(f.portIndex.WithAddress(address)...)
		subnets := filterResult(f.subnets, func(s *neutron.Subnet) bool { return s.Contains(address) }).Value
		switch {
		case holder != nil && holder.DeviceID == "":
			return []text.Command{text.Commandf("openstack server add port %s %s", s.ID, holder.ID)}
		case holder == nil && len(subnets) == 1:
			return []text.Command{text.Commandf("openstack server add fixed ip --fixed-ip-address %s %s %s", address, s.ID, subnets[0].NetworkID)}
		}
	}
	return []text.Command{text.Commandf("openstack server show %s", s.ID), "# attach the server to the network of the other nodes"}
}

func (f *nodeFacts) networkHop() Hop {
	at := slices.IndexFunc(f.node.Status.Conditions, func(c v1.NodeCondition) bool { return c.Type == v1.NodeNetworkUnavailable })
	if at < 0 {
		return ok(hopNetwork, "the condition is not set")
	}
	c := f.node.Status.Conditions[at]
	evidence := cmp.Or(c.Reason, string(c.Status))
	if c.Status != v1.ConditionTrue {
		return ok(hopNetwork, "False: "+evidence)
	}
	if c.Reason != "NoRouteCreated" || f.configAssumed {
		return affected(hopNetwork, "the condition is True: "+evidence, "The node's network is not set up: "+cmp.Or(c.Message, evidence), text.Commandf("kubectl describe node %s", f.node.Name))
	}
	if !f.config.Route.Present || f.routesDropped != "" || f.usesClusterCIDR(f.node) {
		return affected(hopNetwork, "the condition is True: "+evidence, "Pod routes were turned off, so no controller resets the condition, and no pods are scheduled on this node.",
			seeManual(manualNetworkUnavailable))
	}
	return affected(hopNetwork, "the condition is True: "+evidence, "The route exists, but the condition still blocks scheduling: the controller manager is not running, or is not allowed to update it.",
		f.grepLogsCommand())
}
