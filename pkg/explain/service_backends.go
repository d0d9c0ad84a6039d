package explain

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// backend is one member of the load balancer: a node at a NodePort, or a pod.
type backend struct {
	key    tree.Key
	poolID string
	member tree.Member
	// node has the address of the member; nil for a pod. host is that node, or the one of the pod.
	node, host *v1.Node
	// expected: it should answer. With externalTrafficPolicy Local, that is only where a pod is.
	expected bool
	// leaving: its node or pod is being removed or is down, so it need not take connections. stray: it is no node and no pod.
	leaving, stray bool
	// monitored: health checks decide whether it gets connections.
	monitored bool
}

func (b *backend) drained() bool { return b.member.Weight != nil && *b.member.Weight == 0 }

// chosen reports whether the load balancer sends it new connections, if it passes its health checks.
func (b *backend) chosen() bool { return !b.drained() && !b.member.Disabled }

// takes reports whether it gets new connections, and should answer them.
func (b *backend) takes() bool { return b.chosen() && b.expected && !b.stray }

func (b *backend) label() string {
	if b.node != nil {
		return b.node.Name
	}
	return cmp.Or(b.member.Name, b.member.Address)
}

func (b *backend) fails() bool { return b.takes() && b.member.Operating == tree.Unhealthy }

// backends are all members that serve the Service.
type backends struct {
	all []backend
	// missing are the nodes and pods that should be members of some pool and are not.
	missing []string
}

// keys are the ports of the Service as listeners have them.
func (f *serviceFacts) keys() []tree.Key {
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

// local reports whether only nodes with a pod of the Service answer.
func (f *serviceFacts) local() bool {
	return f.service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal
}

// followsPods reports whether only the nodes with a pod should be members of a pool, which may be nil.
func (f *serviceFacts) followsPods(p *tree.Pool) bool {
	return f.balancer.Value != nil && spec.FollowsPods(f.service, f.balancer.Value.Provider, p)
}

// hasOwnPool reports whether a listener, which may be nil, is the Service's and has a pool.
func (f *serviceFacts) hasOwnPool(l *tree.Listener) bool {
	return l != nil && l.Pool != nil && !f.foreign(l)
}

func (f *serviceFacts) backends() *backends {
	m := &backends{}
	podNodes, known := f.nodesWithPods()
	for _, port := range f.service.Spec.Ports {
		l := f.listener(keyOf(port))
		if !f.hasOwnPool(l) || f.members.Err != nil {
			continue
		}
		pods, has := f.targets(port), map[string]bool{}
		podAt := byTarget(pods)
		for _, member := range f.members.Value[l.Pool.ID] {
			b := backend{key: l.Key(), poolID: l.Pool.ID, member: member, expected: true, monitored: f.monitored(l)}
			if port.NodePort == 0 {
				f.placePod(&b, podAt[member.Target])
			} else if n := f.nodeAt[member.Address]; n != nil {
				b.node, b.host, b.leaving, b.expected = n, n, spec.Draining(n), !f.local() || known && podNodes[n.Name]
			} else {
				b.stray = f.nodes.Err == nil
			}
			m.all, has[b.label()], has[member.String()] = append(m.all, b), true, true
		}
		switch {
		case port.NodePort != 0 && f.followsPods(f.pool(l)):
			withPod := nodesOf(pods, (*target).ready)
			m.missing = append(m.missing, lists.Filter(f.missingFrom(has), withPod.Has)...)
		case port.NodePort != 0:
			m.missing = append(m.missing, f.missingFrom(has)...)
		case len(has) > 0:
			m.missing = append(m.missing, missingPods(pods, has)...)
		}
	}
	m.missing = distinct(m.missing)
	return m
}

func (f *serviceFacts) monitored(l *tree.Listener) bool {
	p := f.pool(l)
	if p == nil || p.MonitorID == "" {
		return false
	}
	monitor, _ := f.monitor(p)
	return monitor == nil || !monitor.Disabled
}

// target is an address of a pod, with the port at which it serves one of the Service.
type target struct {
	tree.Target
	*discovery.Endpoint
}

func (t *target) ready() bool { return ptr.Deref(t.Conditions.Ready, true) }

// targets are those of a port of the Service, ready or not.
func (f *serviceFacts) targets(port v1.ServicePort) (all []target) {
	for _, slice := range f.endpoints.Value {
		p := first(slice.Ports, func(p *discovery.EndpointPort) bool { return ptr.Deref(p.Name, "") == port.Name && p.Port != nil })
		for i := range slice.Endpoints {
			if e := &slice.Endpoints[i]; p != nil && len(e.Addresses) > 0 {
				all = append(all, target{tree.Target{Address: canonical(e.Addresses[0]), Port: int(*p.Port)}, e})
			}
		}
	}
	return all
}

// nodesOf returns the names of the nodes of the pods that fit.
func nodesOf(pods []target, fits func(*target) bool) sets.Set[string] {
	names := sets.New[string]()
	for _, pod := range Pointers(pods) {
		if fits(pod) {
			names.Insert(ptr.Deref(pod.NodeName, ""))
		}
	}
	return names
}

// byTarget returns the first pod at each address and port.
func byTarget(pods []target) map[tree.Target]*target {
	all := map[tree.Target]*target{}
	for _, pod := range Pointers(pods) {
		all[pod.Target] = cmp.Or(all[pod.Target], pod)
	}
	return all
}

// placePod completes a member that should be a pod. pod is nil if the Service has none at its address.
func (f *serviceFacts) placePod(b *backend, pod *target) {
	if pod == nil {
		b.stray = f.endpoints.Err == nil
		return
	}
	if host := f.hosts[ptr.Deref(pod.NodeName, "")]; host != nil {
		b.host = host.node
	}
	b.leaving = !pod.ready()
}

// missingPods returns the ready pods of which no address is a member.
func missingPods(pods []target, has map[string]bool) (names []string) {
	members := map[string]bool{}
	for _, t := range pods {
		members[endpointName(t.Endpoint)] = members[endpointName(t.Endpoint)] || has[t.Target.String()]
	}
	for _, t := range pods {
		if name := endpointName(t.Endpoint); t.ready() && !members[name] {
			names = append(names, name)
		}
	}
	return names
}

// missingFrom returns the nodes that should be members and are not.
func (f *serviceFacts) missingFrom(has map[string]bool) []string {
	var all []string
	for i := range f.nodes.Value {
		n := &f.nodes.Value[i]
		if !has[n.Name] && len(n.Status.Addresses) > 0 && !spec.Excluded(n) && !spec.Draining(n) && spec.Selects(f.service, f.config.LoadBalancer, n) {
			all = append(all, n.Name)
		}
	}
	return all
}

// nodesWithPods are the nodes that have a ready pod of the Service, where that is known.
func (f *serviceFacts) nodesWithPods() (map[string]bool, bool) {
	found := map[string]bool{}
	for _, e := range readyEndpoints(f.endpoints.Value) {
		if e.NodeName != nil {
			found[*e.NodeName] = true
		}
	}
	return found, f.endpoints.Err == nil
}

// readyEndpoints are the pods that serve, each once.
func readyEndpoints(all []*discovery.EndpointSlice) []*discovery.Endpoint {
	return endpointsOf(all, func(e *discovery.Endpoint) bool { return e.Conditions.Ready == nil || *e.Conditions.Ready })
}

// endpointsOf are the pods that fit, each once: there is a slice for each family, and for many pods.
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

// failing reports whether a member that should answer does not.
func (ba *backends) failing() bool {
	return slices.ContainsFunc(ba.all, func(b backend) bool { return b.fails() })
}

// answering reports whether health checks get an answer from some member.
func (ba *backends) answering() bool {
	return slices.ContainsFunc(ba.all, func(b backend) bool { return b.monitored && b.member.Operating == tree.Online })
}

// serving reports whether some member serves, as far as Octavia knows.
func (ba *backends) serving() bool {
	return slices.ContainsFunc(ba.all, func(b backend) bool {
		return b.takes() && b.member.Provisioning != tree.Failed && (b.member.Operating == tree.Online || b.member.Operating == tree.NoMonitor)
	})
}

// othersServe reports whether each port has a member that serves, and the load balancer sends to no stray one unchecked.
func (f *serviceFacts) othersServe(m *backends) bool {
	for _, key := range f.keys() {
		ofPort := backends{all: lists.Filter(m.all, func(b backend) bool { return b.key == key })}
		if !ofPort.serving() {
			return false
		}
	}
	return !slices.ContainsFunc(m.all, func(b backend) bool { return b.stray && b.chosen() && !b.monitored })
}

// names are those of the members that fit, each once.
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

// joinTruncated joins names, and counts those that would make the line too long.
func joinTruncated(names []string) string {
	const most = 5
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:most], ", ") + ", …"
}
