package explain

import (
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/spec"
)

// byPods reports whether pods are the members, and NodePorts are not used.
func (f *serviceFacts) byPods() bool { return spec.UsesPodMembers(f.service) }

// nodePortsHop checks whether the members use the Service's NodePorts. It relies on Octavia's health checks and opens
// no connections.
func (f *serviceFacts) nodePortsHop(m *backends) Hop {
	if f.byPods() {
		return none(hopNodePorts, "the load balancer sends to the pods")
	}
	var ports, stale []string
	for _, p := range f.service.Spec.Ports {
		ports = append(ports, fmt.Sprint(p.NodePort))
		for i := range m.all {
			if b := &m.all[i]; b.key == keyOf(p) && b.member.Port != int(p.NodePort) {
				stale = append(stale, fmt.Sprintf("%s is sent to %d, and its NodePort is %d", b.key, b.member.Port, p.NodePort))
			}
		}
	}
	evidence := strings.Join(ports, ", ")
	if len(stale) > 0 {
		return broken(hopNodePorts, stale[0], "The members use a different NodePort than the Service. The controller manager corrects them within seconds, if it runs.", f.log()).
			degradedIf(len(f.service.Spec.Ports) > 1 && len(stale) < len(m.all))
	}
	silent := m.names((*backend).fails)
	switch {
	case f.members.err != nil || len(m.all) == 0:
		return none(hopNodePorts, evidence+", not checked: no members found")
	case len(silent) > 0:
		return affected(hopNodePorts, evidence+": "+joinTruncated(silent)+" silent",
			"The health checks of Octavia get no answer, though security groups let them in. On the node, kube-proxy or a firewall refuses them, or the pods do not answer.",
			"# from another node:", m.tryNodePort(silent[0]), "kubectl -n kube-system get pods -l k8s-app=kube-proxy -o wide").degradedIf(m.serving())
	case !m.answering():
		return ok(hopNodePorts, evidence+", not checked: no health monitor probes them")
	}
	return ok(hopNodePorts, evidence+", according to Octavia's health checks")
}

// tryNodePort is a command for another machine of the nodes' network.
func (m *backends) tryNodePort(name string) text.Command {
	for i := range m.all {
		if m.all[i].label() == name {
			return text.Commandf("curl --max-time 3 -v %s", fmt.Sprint("telnet://", m.all[i].member.Target))
		}
	}
	return ""
}

// proxyHop checks kube-proxy by what Kubernetes knows: the state of the nodes, and of its pods.
func (f *serviceFacts) proxyHop(m *backends) Hop {
	if f.nodes.err != nil {
		return unknown(hopProxy, f.nodes.err)
	}
	hosts := map[string]bool{}
	var down []string
	for i := range m.all {
		if b := &m.all[i]; b.host != nil && b.expected && !hosts[b.host.Name] {
			hosts[b.host.Name] = true
			if !ready(b.host) {
				down = append(down, b.host.Name)
			}
		}
	}
	if len(hosts) == 0 {
		return none(hopProxy, "no node that should answer")
	}
	if len(down) > 0 {
		slices.Sort(down)
		return broken(hopProxy, joinTruncated(down)+" not Ready", "The kubelet of the node is not reporting, so the state of its pods is unknown.", text.Commandf("underlay explain node %s", down[0])).degradedIf(len(down) < len(hosts))
	}
	var failing []string
	seen := 0
	for i := range f.proxies.value {
		pod := &f.proxies.value[i]
		if !hosts[pod.Spec.NodeName] {
			continue
		}
		if seen++; !podReady(pod) {
			failing = append(failing, pod.Name)
		}
	}
	if len(failing) > 0 && !f.byPods() {
		slices.Sort(failing)
		return broken(hopProxy, joinTruncated(failing)+" not ready", "Without kube-proxy a node cannot forward traffic to the pods.",
			text.Commandf("kubectl -n kube-system describe pod %s", failing[0]), text.Commandf("kubectl -n kube-system logs %s", failing[0])).degradedIf(len(failing) < len(hosts))
	}
	evidence := step.Count(len(hosts), "node") + " Ready"
	if seen > 0 {
		evidence += ", kube-proxy too"
	}
	if check := f.service.Spec.HealthCheckNodePort; f.local() && check != 0 {
		evidence += fmt.Sprintf("; Octavia probes it on port %d", check)
	}
	return ok(hopProxy, evidence)
}

// podsHop checks whether pods are there and ready.
func (f *serviceFacts) podsHop() Hop {
	if f.endpoints.err != nil {
		if m := f.backends(); m.answering() && !m.failing() {
			return ok(hopPods, "the members answer, so pods do")
		}
		return unknown(hopPods, f.endpoints.err)
	}
	s := f.service
	found, total := len(readyEndpoints(f.endpoints.value)), len(endpointsOf(f.endpoints.value, func(*discovery.Endpoint) bool { return true }))
	var labels []string
	for name, value := range s.Spec.Selector {
		labels = append(labels, name+"="+value)
	}
	slices.Sort(labels)
	selector := strings.Join(labels, ",")
	list := text.Commandf("kubectl -n %s get pods -l %s -o wide", s.Namespace, selector)
	if len(f.waiting.value) > 0 {
		return f.waitingHop(found, total)
	}
	switch {
	case found == 0 && selector == "":
		return broken(hopPods, "none", "The Service has no selector and no endpoints.",
			text.Commandf("kubectl -n %s get endpointslices -l kubernetes.io/service-name=%s", s.Namespace, s.Name))
	case found == 0 && total == 0:
		return broken(hopPods, "none", "No pod has the labels "+selector+".", list, text.Commandf("kubectl -n %s get pods --show-labels", s.Namespace))
	case found == 0:
		return broken(hopPods, fmt.Sprintf("0 of %d ready", total), "No pod of the Service is ready: their readiness probes fail, or they do not start.",
			list, text.Commandf("kubectl -n %s describe pods -l %s", s.Namespace, selector))
	case !f.portsServed():
		return broken(hopPods, step.Count(found, "pod")+" ready, none with the port", "No container has the port that targetPort names.",
			text.Commandf("kubectl -n %s get service %s -o jsonpath='{.spec.ports[*].targetPort}{\"\\n\"}'", s.Namespace, s.Name), list)
	}
	return ok(hopPods, fmt.Sprintf("%d of %d ready", found, total))
}

// waitingHop checks pods that are ready except for the load balancer's readiness gate. During a rolling update this
// lasts a few seconds.
func (f *serviceFacts) waitingHop(found, total int) Hop {
	var names []string
	var longest time.Duration
	for _, p := range f.waiting.value {
		names, longest = append(names, p.Name), max(longest, f.now.Sub(p.Since))
	}
	evidence := fmt.Sprintf("%d of %d ready, waiting for the load balancer: %s", found, total, joinTruncated(names))
	if longest < time.Minute {
		return waiting(hopPods, evidence)
	}
	return affected(hopPods, evidence,
		"The readiness gate "+string(readiness.Gate)+" of the pods opens when the load balancer has them as members. The event PodsWaitForLoadBalancer says why it has not.",
		text.Commandf("kubectl -n %s describe service %s", f.service.Namespace, f.service.Name), f.log()).degradedIf(found > 0)
}

// portsServed reports whether some port of the Service is one of its pods.
func (f *serviceFacts) portsServed() bool {
	for _, slice := range f.endpoints.value {
		if len(slice.Ports) > 0 {
			return true
		}
	}
	return false
}

// ready reports whether the node has the condition Ready.
func ready(n *v1.Node) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c v1.NodeCondition) bool {
		return c.Type == v1.NodeReady && c.Status == v1.ConditionTrue
	})
}

func podReady(p *v1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c v1.PodCondition) bool {
		return c.Type == v1.PodReady && c.Status == v1.ConditionTrue
	})
}
