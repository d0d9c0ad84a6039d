package explain

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/nodestate"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// proxy is the program that forwards connections from a node's NodePorts to the pods.
type proxy struct {
	// name is "kube-proxy" or the name of a network plugin. app is the value of appLabel on its pods.
	name, app, namespace string
	// pods has the proxy's pod on each node, preferably a ready one. It is empty if the cluster does not run the proxy in
	// pods.
	pods map[string]*v1.Pod
	// cilium is also set if Cilium runs alongside kube-proxy.
	cilium cilium
}

// appLabel is the label by which kubeadm, most distributions and the network plugins mark their agents.
const appLabel = "k8s-app"

const kubeProxy = "kube-proxy"

// kubeProxyReplacements are the network plugins that can replace kube-proxy, by their value of appLabel.
var kubeProxyReplacements = map[string]string{ciliumApp: "Cilium", "calico-node": "Calico", "kube-router": "kube-router"}

// proxy finds the pods of kube-proxy or, in a cluster without any, those of a replacement.
func (s *checker) proxy(ctx context.Context) *proxy {
	return s.sharedProxy.get(func() *proxy {
		apps := append([]string{kubeProxy}, slices.Sorted(maps.Keys(kubeProxyReplacements))...)
		var found result[[]v1.Pod]
		if s.snapshot.Namespace == metav1.NamespaceAll { // Calico's operator has its own namespace
			found = s.snapshot.PodsWithOneOf(ctx, metav1.NamespaceAll, appLabel, apps)
		}
		if s.snapshot.Namespace != metav1.NamespaceAll || found.Err != nil {
			found = s.snapshot.PodsWithOneOf(ctx, metav1.NamespaceSystem, appLabel, apps)
		}
		p := proxyOf(lists.Pointers(found.Value))
		p.cilium = s.cilium(ctx, found)
		return p
	})
}

// proxyOf returns the proxy that the first pod belongs to. It ignores kube-proxy pods outside kube-system, because they
// serve a nested cluster.
func proxyOf(pods []*v1.Pod) *proxy {
	pods = lists.Filter(pods, func(pod *v1.Pod) bool {
		return pod.Labels[appLabel] != kubeProxy || pod.Namespace == metav1.NamespaceSystem
	})
	if len(pods) == 0 {
		return &proxy{}
	}
	app := pods[0].Labels[appLabel]
	p := &proxy{name: cmp.Or(kubeProxyReplacements[app], app), app: app, namespace: pods[0].Namespace, pods: map[string]*v1.Pod{}}
	for _, pod := range pods {
		same := pod.Labels[appLabel] == app && pod.Namespace == p.namespace
		if same && (p.pods[pod.Spec.NodeName] == nil || podReady(pod)) {
			p.pods[pod.Spec.NodeName] = pod
		}
	}
	return p
}

// listPodsCommand returns the command that lists the proxy's pods, or "" if it has none.
func (p *proxy) listPodsCommand() text.Command {
	if len(p.pods) == 0 {
		return ""
	}
	return text.Commandf("kubectl -n %s get pods -l %s -o wide", p.namespace, appLabel+"="+p.app)
}

// causes returns the cause to report for a node whose proxy pod is not ready, and the cause for a node without a proxy
// pod.
func (p *proxy) causes() (notReady, missing string) {
	if p.app == kubeProxy {
		return "Without kube-proxy, a node cannot forward traffic to the pods.",
			"Unlike other nodes, this node has no kube-proxy pod. Unless the network plugin replaces it there, nothing forwards traffic to the pods."
	}
	replaces := "The cluster has no kube-proxy pods, so " + p.name + " probably replaces it. "
	return replaces + "A node whose agent is not ready does not learn about new Services or pods, and forwards no traffic after a restart.",
		replaces + "A node without its agent forwards no traffic to the pods."
}

// proxyHop checks whether the member nodes and their kube-proxy pods are ready.
func (f *serviceFacts) proxyHop(m *backends) Hop {
	if f.nodes.Err != nil {
		return unknown(hopProxy, f.nodes.Err)
	}
	hosts := f.hostsOf(m, func(*backend) bool { return true })
	if len(hosts) == 0 {
		return none(hopProxy, "no node is expected to receive traffic")
	}
	ready := lists.Filter(hosts, func(host *nodeFacts) bool { return nodestate.Ready(host.node) }) // the others show no pod as ready
	h := f.proxyPodsHop(m, ready)
	if down := f.hostsOf(m, func(b *backend) bool { return !nodestate.Ready(b.host) && !b.passesHealthChecks() }); len(down) > 0 {
		return mergeWorst(h, f.notReadyHop(m, down).degradedIf(len(down) < len(hosts)))
	}
	switch {
	case len(ready) == 0:
		return ok(hopProxy, "no node is Ready, but the members pass their health checks")
	case h.State != OK:
		return h
	}
	h.Evidence = step.Count(len(ready), "node") + " Ready" + h.Evidence
	if check := f.service.Spec.HealthCheckNodePort; f.hasLocalPolicy() && check != 0 && f.balancer.Value.Provider != tree.OVN {
		h.Evidence += fmt.Sprintf("; Octavia probes it on port %d", check)
	}
	return h
}

// notReadyHop returns the hop for member nodes that are not Ready, and pass no health check.
func (f *serviceFacts) notReadyHop(m *backends, down []*nodeFacts) Hop {
	evidence := "nodes that are not Ready: " + joinTruncated(lists.Map(down, func(host *nodeFacts) string { return host.node.Name }))
	fix := text.Commandf("underlay explain node %s", down[0].node.Name)
	unmonitored := f.hostsOf(m, func(b *backend) bool { return !b.monitored && f.hosts[b.host.Name].mayStillForward() })
	if len(unmonitored) > 0 {
		return uncertain(hopProxy, evidence, "Connections through these nodes may be lost, and no health monitor checks them. "+
			"They may hang, or may only be cut off from the API server.", fix)
	}
	h := affected(hopProxy, evidence, "The node's kubelet is not reporting, so the state of its pods is unknown.", fix)
	h.node = down[0].node.Name
	return h.losslessIf(f.healthyMembersSuffice(m))
}

// proxyNameLabel assigns a Service to a proxy other than kube-proxy.
const proxyNameLabel = "service.kubernetes.io/service-proxy-name"

// proxyPodsHop checks the pods of kube-proxy, or of its replacement.
func (f *serviceFacts) proxyPodsHop(m *backends, hosts []*nodeFacts) Hop {
	if _, other := f.service.Labels[proxyNameLabel]; other && !f.usesPodMembers() {
		return unchecked(hopProxy, "kube-proxy ignores a Service with the label "+proxyNameLabel)
	}
	p := f.proxy
	if len(p.pods) == 0 || f.usesPodMembers() {
		return ok(hopProxy)
	}
	// The rules of a proxy stay in the kernel while its pod is replaced. Passing health checks show that they do.
	unproven := sets.New(f.hostsOf(m, func(b *backend) bool { return !b.passesHealthChecks() })...)
	var failing, without, starting []string
	allForward := true
	for _, host := range hosts {
		switch pod := p.pods[host.node.Name]; {
		case pod == nil && host.node.Labels[v1.LabelOSStable] != "windows": // on Windows, the proxy's pods have different labels
			without, allForward = append(without, host.node.Name), allForward && !unproven.Has(host)
		case pod == nil, podReady(pod):
		case !podProblemOf(pod).inPod && f.now.Sub(pod.CreationTimestamp.Time) < startupGracePeriod:
			starting = append(starting, pod.Name)
		default:
			failing, allForward = append(failing, pod.Name), allForward && !unproven.Has(host)
		}
	}
	serves := allForward || len(failing)+len(without) < len(hosts)
	notReady, missing := p.causes()
	findPods := []text.Command{
		"# compare the node selector and tolerations of the DaemonSet with the node:",
		text.Commandf("kubectl -n %s describe daemonset -l %s", p.namespace, appLabel+"="+p.app),
	}
	switch {
	case len(failing) > 0:
		return broken(hopProxy, "pods that are not ready: "+joinTruncated(failing), notReady,
			text.Commandf("kubectl -n %s describe pod %s", p.namespace, failing[0]), text.Commandf("kubectl -n %s logs %s", p.namespace, failing[0])).
			degradedIf(serves).losslessIf(allForward)
	case len(without) > 0 && allForward:
		return uncertain(hopProxy, p.name+" has no pod on "+joinTruncated(without)+", but the health checks pass", missing, findPods...)
	case len(without) > 0:
		return broken(hopProxy, p.name+" has no pod on "+joinTruncated(without), missing, findPods...).degradedIf(serves)
	case len(starting) > 0:
		return waiting(hopProxy, "pods that are starting: "+joinTruncated(starting))
	}
	return ok(hopProxy, " and running "+p.name)
}
