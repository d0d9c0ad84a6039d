package explore

import (
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

const keepsWorking = "What works keeps working"

// portSettings are the settings of an inherited port, each with the edits and keys of cloud.conf that may change it.
var portSettings = []struct {
	name  string
	edits []string
	of    func(t target) any
}{
	{"protocol", []string{"http", "tls", "proxy"}, func(t target) any { return t.listener.Protocol + " to " + t.pool.Protocol }},
	{"headers", []string{"http", "tls"}, func(t target) any { return t.listener.InsertHeaders }},
	{"timeout", []string{"timeout"}, func(t target) any { return t.listener.Attributes["timeout_client_data"] }},
	{"method", []string{"method", "affinity"}, func(t target) any { return t.pool.Algorithm }},
	{"persistence", []string{"affinity"}, func(t target) any { return t.pool.Persistence }},
	{"tag", nil, func(t target) any { return slices.Contains(t.balancer.Tags, handTag) }},
	{"monitor", []string{"monitor", "delay", "policy", "members", "http", "tls", "proxy"}, func(t target) any {
		if m := t.pool.Monitor; m != nil {
			return fmt.Sprint(m.Type, " every ", m.Delay)
		}
		return "none"
	}},
}

// judgeKept: on a load balancer of openstack-cloud-controller-manager, a write changes only what the Service or
// cloud.conf names.
func (w *world) judgeKept(before, after network) *breach {
	for _, s := range before.Services {
		r := w.record(key(&s))
		was, is := before.balancer(r.inherited), after.balancer(r.inherited)
		if was == nil || !wishOf(&s).served {
			continue
		}
		damaged := r.disturbed || failed(was) != ""
		if damaged || r.hasEdited("type", "share") || w.requestsReplacement(serviceIn(was.Name)) || r.leavesHost() {
			continue
		}
		if is == nil {
			return newBreach(keepsWorking, "the inherited load balancer of %s is deleted", key(&s))
		}
		for _, port := range s.Spec.Ports {
			if b := w.judgePortKept(key(&s), partsAt(was, port), partsAt(is, port)); b != nil {
				return b
			}
		}
	}
	return nil
}

// partsAt returns the listener and the pool for a port, as far as they exist.
func partsAt(b *simulator.LoadBalancerState, port v1.ServicePort) target {
	t := target{balancer: b, listener: listenerAt(b, port.Protocol, int(port.Port))}
	if t.listener != nil {
		t.pool = poolOf(b, t.listener)
	}
	return t
}

func (w *world) judgePortKept(name string, was, is target) *breach {
	if was.pool == nil || is.pool == nil {
		return nil // a port that closes is a matter of Continuity
	}
	if !w.inherited[was.listener.ID] || !holds(name, was.listener) {
		return nil
	}
	for _, setting := range portSettings {
		from, to := fmt.Sprint(setting.of(was)), fmt.Sprint(setting.of(is))
		if from != to && !w.record(name).hasEdited(setting.edits...) {
			return newBreach(keepsWorking, "a write changes the "+setting.name+" of %s unasked, from %q to %q", name, from, to)
		}
	}
	for _, m := range is.pool.Members {
		if w.disabled[m.ID] && m.AdminStateUp {
			return newBreach(keepsWorking, "a write enables the member %s of %s", m.Address, name)
		}
	}
	return nil
}

// clusterMark begins the mark of a cluster, in a tag or a description.
const clusterMark = "underlay_cluster_"

func marked(b *simulator.LoadBalancerState) bool {
	return slices.ContainsFunc(b.Tags, func(tag string) bool { return strings.HasPrefix(tag, clusterMark) })
}

// awaitsMark reports whether a load balancer is inherited, and not adopted yet.
func (w *world) awaitsMark(b *simulator.LoadBalancerState) bool {
	return w.inherited[b.ID] && !marked(b)
}

// unadopted counts the load balancers that await their mark.
func (w *world) unadopted() (count int) {
	for _, b := range w.cloud.LoadBalancers() {
		if w.awaitsMark(&b) {
			count++
		}
	}
	return count
}

// judgeAdopted: an inherited load balancer whose owner has no obstacle has the cluster's mark, unless Octavia has failed.
func (w *world) judgeAdopted(n network) *breach {
	for _, s := range n.Services {
		b := n.balancerAt(shown(&s))
		inherited := b != nil && b.ID == w.record(key(&s)).inherited && serviceIn(b.Name) == key(&s)
		if !inherited || !wishOf(&s).served || w.failures > 0 {
			continue
		}
		// After a hand has removed the tags, parts under another cluster name look like a guest's.
		hasFirstParts := slices.ContainsFunc(b.Pools, func(p simulator.PoolState) bool { return strings.HasSuffix(p.Name, b.Name) })
		provable := hasFirstParts || !w.renamed
		if provable && !marked(b) && len(w.obstacles(n, &s)) == 0 {
			return newBreach(keepsWorking, "the load balancer of %s is not adopted", key(&s))
		}
	}
	return nil
}

// judgeKeepRequest: a floating IP is not released if its Service has always asked to keep it, however unclearly.
func (w *world) judgeKeepRequest(ip simulator.FloatingIPState) *breach {
	name := describedService(ip.Description)
	keeps := func(wish wish) bool { return wish.keep || wish.uid == "" }
	if w.lastShown[name] == ip.Address && all(w.wishes[name], keeps) {
		return newBreach("Address", "floating IP %s is released, although %s asks to keep it", ip.Address, name)
	}
	return nil
}
