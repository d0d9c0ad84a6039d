package explain

import (
	"slices"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// These sections of the manual describe the repairs for Services.
const (
	manualFloatingIP     advice.Section = "docs/how-to/troubleshoot-load-balancers.md#the-floating-ip-does-not-point-to-the-load-balancer"
	manualAddressChanged advice.Section = "docs/reference/load-balancers.md#if-the-address-is-lost"
	manualStatusWriter   advice.Section = "docs/how-to/troubleshoot-load-balancers.md#another-controller-overwrites-the-status"
	manualServiceRouter  advice.Section = "docs/how-to/troubleshoot-load-balancers.md#the-router-does-not-connect-the-clients"
	manualVIPPort        advice.Section = "docs/how-to/troubleshoot-load-balancers.md#the-vip-port-was-deleted"
	manualFailover       advice.Section = "docs/how-to/troubleshoot-load-balancers.md#fail-over-a-load-balancer"
	manualPartInError    advice.Section = "docs/how-to/troubleshoot-load-balancers.md#a-listener-pool-member-or-health-monitor-is-in-error"
	manualDrift          advice.Section = "docs/how-to/troubleshoot-load-balancers.md#allowed-cidrs-or-weights-were-changed-in-octavia"
	manualIdleNodes      advice.Section = "docs/how-to/troubleshoot-load-balancers.md#traffic-goes-to-nodes-without-a-pod"
	manualMemberRoutes   advice.Section = "docs/how-to/troubleshoot-load-balancers.md#the-load-balancer-cannot-reach-its-members"
	manualPortSettings   advice.Section = "docs/how-to/troubleshoot-load-balancers.md#a-protocol-timeout-or-targetport-looks-wrong"
	manualAccess         advice.Section = "docs/how-to/troubleshoot-load-balancers.md#the-service-allows-too-many-clients"
	manualCloudConf      advice.Section = "docs/how-to/change-cloud-conf.md"
)

// seeManual returns the comment that names a section of the manual, for a fault whose repair is never printed.
func seeManual(section advice.Section) text.Command { return text.Command("# see " + section) }

// serviceFailure is a way in which a Service can be seen to lose connections.
type serviceFailure int

const (
	// addressDown means that the Service has no address, or that one of its addresses does not lead to the load balancer.
	addressDown serviceFailure = iota + 1
	// balancerDown means that no address leads to the load balancer, and that no other Service uses it.
	balancerDown
	// clientsBlocked means that a port's listener rejects clients that the Service allows.
	clientsBlocked
	// portDown means that no member can take the connections to a port.
	portDown
	// targetPortClosed means that no pod has a port's targetPort, or that all members in rotation fail their health checks.
	targetPortClosed
	// sentToIdleNodes means that some connections to a port go to nodes without a pod, although other members have one.
	sentToIdleNodes
	// membersUnreachable means that the load balancer has no route to any member.
	membersUnreachable
)

// serviceRepair describes a repair for repairTarget.
type serviceRepair struct {
	// mends is the failure that the repair ends. Another failure of the same Service is no reason to show the repair.
	mends serviceFailure
	// port is required if mends concerns one port, and members if it concerns the members.
	port    tree.Key
	members *backends
	// reconciled is true if a working controller manager makes the same repair.
	reconciled bool
}

// repairTarget decides for every repair of a Service whether the Service is seen to fail, and whether Underlay repairs
// it. The status ERROR or OFFLINE is no failure, because Octavia shows both for resources that still forward traffic.
func (f *serviceFacts) repairTarget(r serviceRepair) advice.Target {
	t := advice.Target{RepairedAutomatically: r.reconciled && f.isReconciled()}
	switch addresses := f.statusAddresses(); r.mends {
	case addressDown:
		t.Fails = len(f.service.Status.LoadBalancer.Ingress) == 0 || slices.ContainsFunc(addresses, f.leadsNowhere)
	case balancerDown:
		allDown := len(addresses) > 0 && len(lists.Filter(addresses, f.leadsNowhere)) == len(addresses)
		t.Fails = (allDown || len(f.service.Status.LoadBalancer.Ingress) == 0) && f.isOnlyUser()
	case clientsBlocked:
		t.Fails = f.blocksClients(f.listener(r.port))
	case portDown:
		t.Fails = r.members.noneUsable(r.port)
	case targetPortClosed:
		t.Fails = f.lacksEndpointPort(r.port) || r.members.allFailHealthChecks(r.port)
	case sentToIdleNodes:
		t.Fails = len(f.idleMembers(r.port, r.members)) > 0 && r.members.anyShouldServe(r.port)
	case membersUnreachable:
		t.Fails = f.noMemberReachable.get(func() bool {
			return !slices.ContainsFunc(r.members.all, func(b backend) bool { return b.shouldServe() && (b.host == nil || !f.routeToNodeHop(&b).Faulty()) })
		})
	}
	return t
}

// isReconciled reports whether the controller manager can be expected to apply the Service's pending changes. That is
// assumed if its state cannot be read.
func (f *serviceFacts) isReconciled() bool {
	if f.controllerHop.Faulty() || f.syncFails() || f.managedByOtherController() {
		return false
	}
	return f.preview.Err != nil || len(f.preview.Value.Steps) > 0
}

// isOnlyUser reports whether all listeners of the load balancer are known to belong to the Service.
func (f *serviceFacts) isOnlyUser() bool {
	return f.listeners.Err == nil && len(f.listeners.Value) == len(f.assignment.Listeners)
}

// leadsNowhere reports whether an address in the Service's status is known not to lead to its load balancer. An amphora
// may keep responding at its VIP without the VIP port, because its own port also carries that address.
func (f *serviceFacts) leadsNowhere(address string) bool {
	if f.isVIP(address) {
		return f.vipPortGone.Value && f.balancer.Value.Provider == tree.OVN
	}
	ip := f.floatingIP(address)
	return ip != nil && !f.pointsToVIP(ip)
}

// lacksEndpointPort reports whether the Service has ready pods, but none of them has the targetPort of a port.
func (f *serviceFacts) lacksEndpointPort(key tree.Key) bool {
	for _, port := range f.service.Spec.Ports {
		if keyOf(port) == key && slices.ContainsFunc(f.targets(port), func(t target) bool { return t.ready() }) {
			return false
		}
	}
	return f.endpoints.Err == nil && (len(readyEndpoints(f.endpoints.Value)) > 0 || first(f.pods.Value, podReady) != nil)
}

// noneUsable reports whether a port has members, but each is out of rotation, has no pod or fails its health checks.
func (ba *backends) noneUsable(key tree.Key) bool {
	ofPort := lists.Filter(ba.all, func(b backend) bool { return b.key == key })
	return len(ofPort) > 0 && !slices.ContainsFunc(ofPort, func(b backend) bool { return b.getsClients() && b.shouldRespond })
}

// allFailHealthChecks reports whether a port has members that should respond, and each of them fails its health checks.
func (ba *backends) allFailHealthChecks(key tree.Key) bool {
	passes := func(b backend) bool { return b.key == key && b.shouldServe() && !b.failsHealthChecks() }
	return ba.anyShouldServe(key) && !slices.ContainsFunc(ba.all, passes)
}

// anyShouldServe reports whether a port has a member that should respond.
func (ba *backends) anyShouldServe(key tree.Key) bool {
	return slices.ContainsFunc(ba.all, func(b backend) bool { return b.key == key && b.shouldServe() })
}
