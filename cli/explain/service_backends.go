package explain

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/nodestate"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// backend is one member of the load balancer: a node at a NodePort, or a pod.
type backend struct {
	key    tree.Key
	poolID string
	member tree.Member
	// node is the node that has the member's address, or nil if the member is a pod. host is the same node, or the node
	// on which the pod runs.
	node, host *v1.Node
	// shouldRespond is true if the member should respond. With externalTrafficPolicy Local, that is true only for nodes with a
	// ready pod.
	shouldRespond bool
	// planned is true if the member gets new connections in the dry run.
	planned bool
	// unrecognized is true if the member is neither a node nor a pod of the Service.
	unrecognized bool
	// unreachable is true if the member's node has stopped reporting, although its server shows no fault. The EndpointSlices then
	// do not show which pods the node forwards to.
	unreachable bool
	// monitored is true if a health monitor decides whether the member receives connections.
	monitored bool
	// awaitsMonitor is true if the member is still marked as down because its node has only just got a ready pod, and another
	// member serves the port meanwhile.
	awaitsMonitor bool
}

func (b *backend) drained() bool { return b.member.Weight != nil && *b.member.Weight == 0 }

// inRotation reports whether the member is enabled and has a weight above 0. If it is also healthy, it receives new
// connections.
func (b *backend) inRotation() bool { return !b.drained() && !b.member.Disabled }

// getsClients reports whether the member is in rotation, and no health monitor has taken it out.
func (b *backend) getsClients() bool {
	return b.inRotation() && (!b.monitored || b.member.Operating != tree.Unhealthy)
}

// shouldServe reports whether the load balancer is configured to send the member new connections, and the member should
// respond to them.
func (b *backend) shouldServe() bool { return b.inRotation() && b.shouldRespond && !b.unrecognized }

func (b *backend) label() string {
	if b.node != nil {
		return b.node.Name
	}
	return cmp.Or(b.member.Name, b.member.Address)
}

func (b *backend) passesHealthChecks() bool { return b.monitored && b.member.Operating == tree.Online }

func (b *backend) failsHealthChecks() bool {
	return b.shouldServe() && b.member.Operating == tree.Unhealthy && !b.awaitsMonitor
}

// backends are all members that serve the Service.
type backends struct {
	all []backend
	// missing are the nodes and pods that the dry run would add to some pool.
	missing []string
}

// listenerKeys returns the protocol and the number of each port of the Service, which identify its listeners.
func (f *serviceFacts) listenerKeys() []tree.Key {
	var all []tree.Key
	for _, p := range f.service.Spec.Ports {
		all = append(all, keyOf(p))
	}
	return all
}

func keyOf(p v1.ServicePort) tree.Key {
	return tree.Key{Transport: tree.Protocol(cmp.Or(string(p.Protocol), "TCP")), Port: int(p.Port)}
}

// listener returns the listener of a port, or nil.
func (f *serviceFacts) listener(key tree.Key) *tree.Listener {
	return first(f.listeners.Value, func(l *tree.Listener) bool { return l.Key() == key })
}

// hasLocalPolicy reports whether the Service has externalTrafficPolicy Local, so that only nodes with one of its pods respond.
func (f *serviceFacts) hasLocalPolicy() bool {
	return f.service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal
}

// wantsOnlyNodesWithPods reports whether only the nodes with a pod should be members of a pool, which may be nil.
func (f *serviceFacts) wantsOnlyNodesWithPods(p *tree.Pool) bool {
	return f.balancer.Value != nil && spec.FollowsPods(f.service, f.balancer.Value.Provider, p)
}

// hasOwnPool reports whether a listener, which may be nil, is the Service's and has a pool.
func (f *serviceFacts) hasOwnPool(l *tree.Listener) bool {
	return l != nil && l.Pool != nil && !f.belongsToOtherService(l)
}

func (f *serviceFacts) backends() *backends {
	m := &backends{}
	podNodes, known := f.nodesWithPods()
	newPodNodes := f.nodesWithOnlyNewPods()
	for _, port := range f.service.Spec.Ports {
		l := f.listener(keyOf(port))
		if !f.hasOwnPool(l) || f.members.Err != nil {
			continue
		}
		podAt, planned := byTarget(f.targets(port)), f.plannedMembers(port)
		anyOnline := slices.ContainsFunc(f.members.Value[l.Pool.ID], func(member tree.Member) bool { return member.Operating == tree.Online })
		for _, member := range f.members.Value[l.Pool.ID] {
			b := backend{key: l.Key(), poolID: l.Pool.ID, member: member, shouldRespond: true, monitored: f.monitored(l)}
			if port.NodePort == 0 {
				f.matchMemberToPod(&b, podAt[member.Target])
			} else if n := f.nodeAt[member.Address]; n != nil {
				b.node, b.host, b.shouldRespond = n, n, !f.hasLocalPolicy() || known && podNodes[n.Name]
				hasNewLocalPod := f.hasLocalPolicy() && newPodNodes[n.Name]
				b.awaitsMonitor = hasNewLocalPod && member.Operating == tree.Unhealthy && anyOnline
			} else {
				b.unrecognized = f.nodes.Err == nil
			}
			b.unreachable = b.host != nil && nodestate.Unreachable(b.host) && f.hosts[b.host.Name].mayStillForward()
			b.shouldRespond = b.shouldRespond || b.unreachable && b.getsClients()
			_, b.planned = planned[memberIdentity(port, member)]
			delete(planned, memberIdentity(port, member))
			m.all = append(m.all, b)
		}
		m.missing = slices.AppendSeq(m.missing, maps.Values(planned))
	}
	m.missing = sortedUnique(m.missing)
	return m
}

// plannedMembers returns the names of the members that get a port's new connections in the dry run, by memberIdentity.
func (f *serviceFacts) plannedMembers(port v1.ServicePort) map[tree.Target]string {
	names := map[tree.Target]string{}
	for _, member := range f.preview.Value.Members[keyOf(port)] {
		if ptr.Deref(member.Weight, 1) > 0 {
			names[memberIdentity(port, member)] = cmp.Or(member.Name, member.Address)
		}
	}
	return names
}

// memberIdentity returns the address of a member and, for a pod, its port. nodePortsHop checks the ports of nodes.
func memberIdentity(port v1.ServicePort, member tree.Member) tree.Target {
	if port.NodePort != 0 {
		return tree.Target{Address: member.Address}
	}
	return member.Target
}

func (f *serviceFacts) monitored(l *tree.Listener) bool {
	p := f.pool(l)
	if p == nil || p.MonitorID == "" {
		return false
	}
	monitor, _ := f.monitor(p)
	return monitor == nil || !monitor.Disabled
}

// target is an endpoint of the Service, with the pod's address and its target port.
type target struct {
	tree.Target
	*discovery.Endpoint
}

func (t *target) ready() bool { return ptr.Deref(t.Conditions.Ready, true) }

// targets returns the endpoints for one port of the Service, whether they are ready or not.
func (f *serviceFacts) targets(port v1.ServicePort) (all []target) {
	for _, slice := range f.endpoints.Value {
		p := first(slice.Ports, func(p *discovery.EndpointPort) bool { return ptr.Deref(p.Name, "") == port.Name && p.Port != nil })
		for i := range slice.Endpoints {
			if e := &slice.Endpoints[i]; p != nil && len(e.Addresses) > 0 {
				all = append(all, target{tree.Target{Address: canonicalAddress(e.Addresses[0]), Port: int(*p.Port)}, e})
			}
		}
	}
	return all
}

// byTarget returns the first pod at each address and port.
func byTarget(pods []target) map[tree.Target]*target {
	all := map[tree.Target]*target{}
	for _, pod := range lists.Pointers(pods) {
		all[pod.Target] = cmp.Or(all[pod.Target], pod)
	}
	return all
}

// matchMemberToPod sets the fields of a member that should be a pod. pod is nil if the Service has no endpoint at the member's
// address.
func (f *serviceFacts) matchMemberToPod(b *backend, pod *target) {
	if pod == nil {
		b.unrecognized = f.endpoints.Err == nil
		return
	}
	if host := f.hosts[ptr.Deref(pod.NodeName, "")]; host != nil {
		b.host = host.node
	}
}

// nodesWithPods returns the nodes that have a ready pod of the Service. The second result is false if the endpoints
// could not be read.
func (f *serviceFacts) nodesWithPods() (map[string]bool, bool) {
	found := map[string]bool{}
	for _, e := range readyEndpoints(f.endpoints.Value) {
		if e.NodeName != nil {
			found[*e.NodeName] = true
		}
	}
	return found, f.endpoints.Err == nil
}

// nodesWithOnlyNewPods returns the nodes whose ready pods of the Service have all just become ready.
func (f *serviceFacts) nodesWithOnlyNewPods() map[string]bool {
	onlyNew := map[string]bool{}
	for _, pod := range lists.Pointers(f.pods.Value) {
		ready := first(pod.Status.Conditions, func(c *v1.PodCondition) bool { return c.Type == v1.PodReady && c.Status == v1.ConditionTrue })
		if soFar, seen := onlyNew[pod.Spec.NodeName]; ready != nil && (soFar || !seen) {
			onlyNew[pod.Spec.NodeName] = f.now.Sub(ready.LastTransitionTime.Time) < startupGracePeriod
		}
	}
	return onlyNew
}

// readyEndpoints returns one endpoint for each ready pod.
func readyEndpoints(all []*discovery.EndpointSlice) []*discovery.Endpoint {
	return endpointsOf(all, func(e *discovery.Endpoint) bool { return e.Conditions.Ready == nil || *e.Conditions.Ready })
}

// endpointsOf returns one matching endpoint for each pod. A pod can appear in several EndpointSlices, because each
// address family has its own.
func endpointsOf(all []*discovery.EndpointSlice, fits func(*discovery.Endpoint) bool) []*discovery.Endpoint {
	var found []*discovery.Endpoint
	seen := map[string]bool{}
	for _, slice := range all {
		for i := range slice.Endpoints {
			if e := &slice.Endpoints[i]; fits(e) && !seen[endpointName(e)] {
				seen[endpointName(e)] = true
				found = append(found, e)
			}
		}
	}
	return found
}

func endpointName(e *discovery.Endpoint) string {
	if e.TargetRef != nil {
		return e.TargetRef.Name
	}
	return strings.Join(e.Addresses, ",")
}

// anyFailing reports whether a member that should respond fails its health checks.
func (ba *backends) anyFailing() bool {
	return slices.ContainsFunc(ba.all, func(b backend) bool { return b.failsHealthChecks() })
}

// anyHealthy reports whether some member passes its health checks.
func (ba *backends) anyHealthy() bool {
	return slices.ContainsFunc(ba.all, func(b backend) bool { return b.monitored && b.member.Operating == tree.Online })
}

// anyServing reports whether some member can handle connections, according to Octavia.
func (ba *backends) anyServing() bool {
	return slices.ContainsFunc(ba.all, func(b backend) bool {
		return b.shouldServe() && b.member.Provisioning != tree.Failed && (b.member.Operating == tree.Online || b.member.Operating == tree.NoMonitor)
	})
}

// healthyMembersSuffice reports whether no connections are lost despite faulty members. That requires a working member for each
// port, and no unrecognized member that receives connections without a health monitor.
func (f *serviceFacts) healthyMembersSuffice(m *backends) bool {
	for _, key := range f.listenerKeys() {
		ofPort := backends{all: lists.Filter(m.all, func(b backend) bool { return b.key == key })}
		if !ofPort.anyServing() {
			return false
		}
	}
	return !slices.ContainsFunc(m.all, func(b backend) bool { return b.unrecognized && b.inRotation() && !b.monitored })
}

// names returns the sorted names of the matching members, without duplicates.
func (ba *backends) names(fits func(*backend) bool) []string {
	var all []string
	for i := range ba.all {
		if fits(&ba.all[i]) {
			all = append(all, ba.all[i].label())
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// joinTruncated joins the first five names, and replaces any others with an ellipsis.
func joinTruncated(names []string) string {
	const most = 5
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:most], ", ") + ", …"
}
