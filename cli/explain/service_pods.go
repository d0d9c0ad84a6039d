package explain

import (
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/spec"
)

// usesPodMembers reports whether the load balancer's members are pods rather than nodes with NodePorts.
func (f *serviceFacts) usesPodMembers() bool { return spec.UsesPodMembers(f.service) }

// nodePortsHop checks whether the members use the Service's NodePorts. It relies on Octavia's health checks and opens
// no connections.
func (f *serviceFacts) nodePortsHop(m *backends) Hop {
	if !slices.ContainsFunc(f.service.Spec.Ports, func(p v1.ServicePort) bool { return p.NodePort != 0 }) {
		return none(hopNodePorts, "not used, because the load balancer sends traffic directly to the pods")
	}
	var ports, stale []string
	for _, p := range f.service.Spec.Ports {
		ports = append(ports, fmt.Sprint(p.NodePort))
		for i := range m.all {
			if b := &m.all[i]; p.NodePort != 0 && b.key == keyOf(p) && b.member.Port != int(p.NodePort) {
				stale = append(stale, fmt.Sprintf("%s is sent to port %d, but its NodePort is %d", b.key, b.member.Port, p.NodePort))
			}
		}
	}
	evidence := strings.Join(ports, ", ")
	if len(stale) > 0 {
		return f.notReconciledHop(hopNodePorts, stale[0], "The members use a different NodePort than the Service. If the controller manager is running, it corrects them within seconds.").
			degradedIf(len(stale) < len(m.all))
	}
	silent := m.names(func(b *backend) bool { return b.failsHealthChecks() && b.node != nil })
	switch {
	case f.members.Err != nil || len(m.all) == 0:
		return none(hopNodePorts, evidence+"; no members found")
	case len(silent) > 0:
		return f.unhealthyMembersHop(hopNodePorts, evidence+": no response from "+joinTruncated(silent),
			"Octavia's health checks get no response, although the security groups allow them. Either kube-proxy or a firewall on the node rejects them, or the pods do not respond.",
			m, f.proxy.listPodsCommand())
	case !m.anyHealthy():
		return ok(hopNodePorts, evidence+"; not probed by a health monitor")
	}
	return ok(hopNodePorts, evidence+"; Octavia's health checks pass")
}

// selectsNoPod reports whether the Service has a selector that matches no pod, or only pods that have terminated or are
// being deleted.
func (f *serviceFacts) selectsNoPod() bool {
	return len(f.service.Spec.Selector) > 0 && f.pods.Err == nil && first(f.pods.Value, isActive) == nil
}

// scaledToZero reports whether the Service has no pods because all of its workloads are scaled to zero.
func (f *serviceFacts) scaledToZero() bool {
	all := f.workloads
	wantsPods := slices.ContainsFunc(all.Value, func(w snapshot.Workload) bool { return w.Replicas > 0 })
	return all.Err == nil && len(all.Value) > 0 && !wantsPods
}

// unlessScaledToZero changes an Affected hop to None if the Service's workloads are scaled to zero, because the failure
// is then expected.
func (f *serviceFacts) unlessScaledToZero(h Hop) Hop {
	if h.State == Affected && f.scaledToZero() {
		return none(h.Hop, h.Evidence+"; the workload is scaled to zero")
	}
	return h
}

// podsHop checks whether the Service has ready pods.
func (f *serviceFacts) podsHop(m *backends) Hop {
	if f.endpoints.Err != nil {
		if m.anyHealthy() && !m.anyFailing() {
			return ok(hopPods, "the members pass their health checks, so the pods are responding")
		}
		return unknown(hopPods, f.endpoints.Err)
	}
	found, total := len(readyEndpoints(f.endpoints.Value)), len(endpointsOf(f.endpoints.Value, func(*discovery.Endpoint) bool { return true }))
	published := endpointsOf(f.endpoints.Value, func(e *discovery.Endpoint) bool {
		return ptr.Deref(e.Conditions.Ready, true) && !ptr.Deref(e.Conditions.Serving, true)
	})
	if len(f.gatedPods.Value) > 0 {
		return f.readinessGateHop(found, total)
	}
	switch {
	case found == 0:
		return f.noReadyEndpointHop(m, total)
	case len(published) > 0:
		return broken(hopPods, fmt.Sprintf("%d of %d ready", found-len(published), total), "Pods that are not ready receive connections, because the Service sets publishNotReadyAddresses.",
			f.listPods(), text.Commandf("kubectl -n %s describe pod %s", f.service.Namespace, endpointName(published[0]))).degradedIf(true)
	}
	return f.targetPortsHop(m, fmt.Sprintf("%d of %d ready", found, total))
}

// noReadyEndpointHop returns the hop for a Service none of whose endpoints is ready. total is their number.
func (f *serviceFacts) noReadyEndpointHop(m *backends, total int) Hop {
	s := f.service
	selector, list := labels.Set(s.Spec.Selector).String(), f.listPods()
	switch {
	case f.scaledToZero():
		return none(hopPods, f.workloads.Value[0].Kind+" "+f.workloads.Value[0].Name+" is scaled to zero")
	case s.Namespace == v1.NamespaceDefault && s.Name == "kubernetes":
		return unchecked(hopPods, "the API server is responding, but publishes no endpoints for this Service")
	case f.mayHaveLostOnlyAPIServer(m):
		return uncertain(hopPods, fmt.Sprintf("0 of %d ready, because their nodes do not report", total),
			"Connections may be lost, because no node of the Service reports to Kubernetes. If the nodes are cut off from only the API server, their pods still serve.",
			"kubectl get nodes")
	case selector == "":
		return broken(hopPods, "the Service has no endpoints", "The Service has no selector and no endpoints.",
			text.Commandf("kubectl -n %s get endpointslices -l kubernetes.io/service-name=%s", s.Namespace, s.Name))
	case total == 0 && first(f.pods.Value, podReady) != nil:
		return mergeWorst(f.targetPortsHop(m, ""), broken(hopPods, "pods are ready, but the Service has no endpoints",
			"The pods have no address in the Service's IP family, or kube-controller-manager is not running.", list, f.describeCommand()))
	case total == 0 && len(f.pods.Value) == 0:
		evidence := "no pod matches the selector"
		if err := f.workloads.Err; err != nil {
			evidence += "; the workload may be scaled to zero, but its replica count " + describeReadError(err)
		}
		return broken(hopPods, evidence, "No pod has the labels "+selector+".", list, text.Commandf("kubectl -n %s get pods --show-labels", s.Namespace))
	}
	return f.noReadyPodHop(fmt.Sprintf("0 of %d ready", max(total, len(f.pods.Value))), selector)
}

// mayHaveLostOnlyAPIServer reports whether all members that get connections are on nodes that have stopped reporting, and that
// may still forward to the pods that they last knew of.
func (f *serviceFacts) mayHaveLostOnlyAPIServer(m *backends) bool {
	serving := lists.Filter(m.all, func(b backend) bool { return b.getsClients() })
	return len(serving) > 0 && !slices.ContainsFunc(serving, func(b backend) bool { return !b.unreachable })
}

// noReadyPodHop returns the hop for a Service without a ready pod. It takes the cause from the status of one of the pods.
func (f *serviceFacts) noReadyPodHop(evidence, selector string) Hop {
	pod := worstUnreadyPod(f.pods.Value)
	if pod == nil {
		return broken(hopPods, evidence, "No pod of the Service is ready: their readiness probes fail, or they do not start.",
			f.listPods(), text.Commandf("kubectl -n %s describe pods -l %s", f.service.Namespace, selector))
	}
	trouble := podProblemOf(pod)
	return broken(hopPods, evidence+"; "+pod.Name+" "+trouble.evidence, "No pod of the Service is ready. "+trouble.cause, append([]text.Command{f.listPods()}, trouble.fix...)...)
}

// readinessGateHop checks pods that are ready except for the load balancer's readiness gate. During a rolling update this
// lasts a few seconds.
func (f *serviceFacts) readinessGateHop(found, total int) Hop {
	var names []string
	var longest time.Duration
	for _, p := range f.gatedPods.Value {
		names, longest = append(names, p.Name), max(longest, f.now.Sub(p.Since))
	}
	evidence := fmt.Sprintf("%d of %d ready, waiting for the load balancer: %s", found, total, joinTruncated(names))
	if longest < time.Minute {
		return waiting(hopPods, evidence)
	}
	return affected(hopPods, evidence,
		"The readiness gate "+string(readiness.Gate)+" becomes true when the pods are members of the load balancer. The PodsWaitForLoadBalancer event explains why they are not.",
		f.describeCommand(), f.grepLogsCommand()).degradedIf(found > 0)
}

func podReady(p *v1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c v1.PodCondition) bool {
		return c.Type == v1.PodReady && c.Status == v1.ConditionTrue
	})
}
