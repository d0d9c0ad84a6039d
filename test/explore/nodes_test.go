package explore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
)

const (
	drainTaint = "karpenter.sh/disrupted"
	scaleTaint = "ToBeDeletedByClusterAutoscaler"
	// gracePeriod is how long kube-controller-manager waits for a kubelet before it sets the Ready condition to Unknown.
	gracePeriod = 50 * time.Second
	// rebootTime is how long a node that reboots forwards nothing.
	rebootTime = 90 * time.Second
	// flapPenalty is how long a node that has failed more than once may have to be Ready before it gets connections again.
	flapPenalty = 5 * time.Minute
)

// zones are the cloud's availability zones.
var zones = []string{"a", "b", "c"}

// stall is why a node forwards nothing: it hangs, or its network plugin has not started yet.
type stall struct{ hangs bool }

// node NAME WHAT [ZONE]. A node that leaves keeps its server. One that is unready still forwards.
func (w *world) node(args []string) {
	name, what, zone := args[0], args[1], strings.Join(args[2:], "")
	join := func(ready v1.ConditionStatus) { w.joinNode(name, zone, ready) }
	if _, exists := w.servers[name]; !exists {
		switch what {
		case "join", "replace":
			join(v1.ConditionTrue)
		case "boot":
			join(v1.ConditionFalse)
		}
		w.nodeChanged[name] = time.Now()
		return
	}
	change := func(do func(n *v1.Node)) func() {
		return func() { kubetest.Update(w.t, w.api.CoreV1().Nodes(), name, do) }
	}
	untaint := func(n *v1.Node) { n.Spec.Taints = slices.DeleteFunc(n.Spec.Taints, marksForRemoval) }
	taint := func(key string) func() {
		return change(func(n *v1.Node) {
			untaint(n)
			n.Spec.Taints = append(n.Spec.Taints, v1.Taint{Key: key, Effect: v1.TaintEffectNoSchedule})
		})
	}
	known(w, map[string]func(){
		"unready":    func() { w.failKubelet(name) },
		"ready":      func() { delete(w.stalled, name); w.setReady(name, v1.ConditionTrue) },
		"hang":       func() { w.hang(name) },
		"reboot":     func() { w.reboot(name) },
		"join":       func() {},
		"boot":       func() {},
		"leave":      func() { w.removeNode(name, false) },
		"vanish":     func() { w.removeNode(name, true) },
		"replace":    func() { w.removeNode(name, true); join(v1.ConditionTrue) },
		"cordon":     change(func(n *v1.Node) { n.Spec.Unschedulable = true }),
		"uncordon":   change(func(n *v1.Node) { n.Spec.Unschedulable = false }),
		"drain":      taint(drainTaint),
		"scale-down": taint(scaleTaint),
		"exclude":    change(func(n *v1.Node) { n.Labels[v1.LabelNodeExcludeBalancers] = "true" }),
		"restore":    change(func(n *v1.Node) { untaint(n); delete(n.Labels, v1.LabelNodeExcludeBalancers) }),
	}, what)()
	w.nodeChanged[name] = time.Now()
	// A node that drains or is cordoned still serves its own pods.
	w.unsteady[name] = w.unsteady[name] || !slices.Contains([]string{"drain", "scale-down", "cordon"}, what)
}

// zone ZONE WHAT does the same to each node of a zone.
func (w *world) zone(args []string) {
	for _, server := range w.cloud.Servers() {
		for _, name := range sorted(w.servers) {
			if w.servers[name].ID == server.ID && server.Zone == args[0] {
				w.node([]string{name, args[1], args[0]})
			}
		}
	}
}

// joinNode boots a server, whose kubelet registers. Without a zone, the node's number decides. Even nodes have the label
// pool=even. A node that is not Ready waits for its network plugin.
func (w *world) joinNode(name, zone string, ready v1.ConditionStatus) {
	i := number(strings.TrimPrefix(name, "node-"))
	server := w.bootNode(name+"-"+fmt.Sprint(len(w.cloud.Servers()), "-", w.serial), i, cmp.Or(zone, zones[i%w.zones]))
	w.serial++
	w.servers[name] = server
	node := kubetest.NewNode(name, w.perFamily(fmt.Sprintf("10.244.%d.0/24", i), fmt.Sprintf("fd00:244:%d::/64", i+1))...)
	node.UID, node.Spec.ProviderID, node.Status.NodeInfo.SystemUUID = "", "openstack:///"+server.ID, server.ID
	node.Labels = map[string]string{"pool": []string{"even", "odd"}[i%2]}
	node.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: ready, LastTransitionTime: metav1.Now()}}
	if ready != v1.ConditionTrue {
		w.stalled[name] = &stall{}
	}
	kubetest.Create(w.t, w.api.CoreV1().Nodes(), node)
	w.cached = nil
}

func (w *world) removeNode(name string, withServer bool) {
	w.evict(name)
	if withServer {
		w.cloud.DeleteServer(w.servers[name].ID)
	}
	delete(w.servers, name)
	delete(w.stalled, name)
	check(w.api.CoreV1().Nodes().Delete(w.t.Context(), name, metav1.DeleteOptions{}))
}

// evict removes the pods of a node.
func (w *world) evict(name string) {
	w.cached = nil
	for _, pod := range w.cluster().Pods {
		if pod.Spec.NodeName == name {
			w.removePod(&pod)
		}
	}
}

func (w *world) setReady(name string, status v1.ConditionStatus) {
	nodes := w.api.CoreV1().Nodes()
	node := must(nodes.Get(w.t.Context(), name, metav1.GetOptions{}))
	if c := find(node.Status.Conditions, func(c *v1.NodeCondition) bool { return c.Type == v1.NodeReady }); c.Status != status {
		c.Status, c.LastTransitionTime = status, metav1.Now()
		must(nodes.UpdateStatus(w.t.Context(), node, metav1.UpdateOptions{}))
		if w.transitions[node.UID]++; w.transitions[node.UID] > 2 && status == v1.ConditionTrue {
			w.restAfter(flapPenalty + calm)
		}
	}
	w.cached = nil
}

// failKubelet lets a kubelet report that its node is not ready. That of a stalled node reports nothing new.
func (w *world) failKubelet(name string) {
	if w.stalled[name] == nil {
		w.setReady(name, v1.ConditionFalse)
	}
}

// hang stalls a node whose server stays ACTIVE. Kubernetes notices after gracePeriod, and then gives up on its pods.
func (w *world) hang(name string) {
	if old := w.stalled[name]; old != nil && old.hangs {
		return
	}
	w.stalled[name] = &stall{hangs: true}
	w.whileStalled(name, gracePeriod, func() {
		w.journal.add("step", "%s has become NotReady", name)
		w.setReady(name, v1.ConditionUnknown)
		w.evict(name)
	})
}

// reboot lets a node hang for rebootTime.
func (w *world) reboot(name string) {
	w.hang(name)
	w.whileStalled(name, rebootTime, func() {
		w.journal.add("step", "%s has rebooted", name)
		w.node([]string{name, "ready"})
	})
}

// whileStalled makes a move after a time, unless the node's present stall has ended by then.
func (w *world) whileStalled(name string, after time.Duration, move func()) {
	present := w.stalled[name]
	w.restAfter(after + calm)
	time.AfterFunc(after, func() {
		w.locked(func() {
			if !w.ended && w.stalled[name] == present {
				move()
				w.syncPods()
				w.lastMove, w.nodeChanged[name] = time.Now(), time.Now()
			}
		})
	})
}

// silence keeps all kubelets from the API server, so that their nodes are NotReady for a time. They go on forwarding.
func (w *world) silence(d time.Duration) {
	set := func(status v1.ConditionStatus) {
		for _, name := range w.silent {
			w.setReady(name, status)
		}
	}
	w.locked(func() {
		if slices.ContainsFunc(sorted(w.stalled), func(name string) bool { return w.stalled[name].hangs }) {
			return // that node would go on reporting
		}
		w.silent = namesOf(w.cluster().Nodes, func(n *v1.Node) bool { return nodeReady(n) && w.stalled[n.Name] == nil })
		set(v1.ConditionUnknown)
	})
	w.pass(d)
	w.locked(func() {
		set(v1.ConditionTrue)
		w.silent, w.lastMove = nil, time.Now()
	})
	w.pass(time.Millisecond)
}

func marksForRemoval(t v1.Taint) bool { return t.Key == drainTaint || t.Key == scaleTaint }

func draining(node *v1.Node) bool { return slices.ContainsFunc(node.Spec.Taints, marksForRemoval) }

func excluded(node *v1.Node) bool { return node.Labels[v1.LabelNodeExcludeBalancers] != "" }

func nodeReady(node *v1.Node) bool { return kubetest.Condition(node, v1.NodeReady) == v1.ConditionTrue }

func anyNode(*v1.Node) bool { return true }

// namesOf returns the names of the nodes that match.
func namesOf(nodes []v1.Node, matches func(*v1.Node) bool) []string {
	var names []string
	for i := range nodes {
		if matches(&nodes[i]) {
			names = append(names, nodes[i].Name)
		}
	}
	return names
}
