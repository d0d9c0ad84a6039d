package explain

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

func (f *serviceFacts) listPods() text.Command {
	return text.Commandf("kubectl -n %s get pods -l %s -o wide", f.service.Namespace, labels.Set(f.service.Spec.Selector))
}

// targetPortsHop checks whether the ready pods have the targetPort of each port. The evidence of the result begins with
// the given evidence.
func (f *serviceFacts) targetPortsHop(m *backends, evidence string) Hop {
	hops := []Hop{}
	for i := range f.service.Spec.Ports {
		hops = append(hops, f.targetPortHop(i, m))
	}
	if len(hops) == 0 {
		return ok(hopPods, evidence)
	}
	h := mergeParallel(hops)
	h.Evidence = strings.Join(nonEmpty([]string{evidence, h.Evidence}), "; ")
	return h
}

func (f *serviceFacts) targetPortHop(index int, m *backends) Hop {
	port := f.service.Spec.Ports[index]
	all := f.podsByName()
	var pods []*v1.Pod
	served := false
	for _, t := range f.targets(port) {
		if pod := all[endpointName(t.Endpoint)]; t.ready() && pod != nil {
			pods = append(pods, pod)
		}
		served = served || t.ready()
	}
	noEndpoints := len(f.endpoints.Value) > 0 && len(readyEndpoints(f.endpoints.Value)) == 0
	switch {
	case !served && len(f.service.Spec.Selector) == 0:
		return broken(hopPods, "no endpoint has a port named "+strconv.Quote(port.Name), "The port names in the EndpointSlices must match those in the Service.",
			text.Commandf("kubectl -n %s describe endpointslices -l kubernetes.io/service-name=%s", f.service.Namespace, f.service.Name))
	case !served && port.TargetPort.Type != intstr.String && noEndpoints:
		return ok(hopPods)
	case !served:
		return broken(hopPods, "no pod has the targetPort "+port.TargetPort.String(), "No container has a port with the name in targetPort.", f.targetPortFix(index, lists.Pointers(f.pods.Value), m)...)
	case port.TargetPort.Type == intstr.String:
		return ok(hopPods)
	case f.pods.Err != nil:
		return uncheckedByError(hopPods, "the container ports", f.pods.Err)
	}
	return f.declaredPortHop(index, pods, m)
}

// declaredPortHop compares a targetPort that is a number with the ports that the ready pods declare.
func (f *serviceFacts) declaredPortHop(index int, pods []*v1.Pod, m *backends) Hop {
	port := f.service.Spec.Ports[index]
	key, number := keyOf(port), cmp.Or(port.TargetPort.IntVal, port.Port)
	var without []string
	for _, pod := range pods {
		if !usesPort(pod, key.Transport, number) {
			without = append(without, pod.Name)
		}
	}
	switch {
	case len(without) == 0:
		return ok(hopPods)
	case len(without) < len(pods):
		return broken(hopPods, fmt.Sprintf("%s/%d is not declared by %s", key.Transport, number, joinTruncated(sortedUnique(without))),
			"The Service also selects pods that do not declare its targetPort. Unless they listen on it anyway, they refuse their share of the connections.",
			text.Commandf("%s --show-labels", f.listPods()), seeManual(manualPortSettings)).degradedIf(true).losslessIf(!m.anyFailing())
	}
	var declared []string
	forClients := false
	for _, p := range slices.Concat(declaredPorts(pods[0], tree.TCP), declaredPorts(pods[0], tree.UDP), declaredPorts(pods[0], tree.SCTP)) {
		declared = append(declared, fmt.Sprintf("%s/%d", cmp.Or(p.Protocol, v1.ProtocolTCP), p.ContainerPort))
		forClients = forClients || !isAuxiliaryPort(pods[0], p)
	}
	switch {
	case len(declared) == 0:
		return ok(hopPods, "targetPort was not verified, because the pods declare no ports")
	case !forClients:
		return ok(hopPods, "targetPort was not verified, because the pods declare only ports for metrics or probes")
	}
	cause := "No container declares the Service's targetPort. Unless the pods listen on it anyway, they refuse every connection."
	h := broken(hopPods, fmt.Sprintf("targetPort is %s/%d, but the pods declare %s", key.Transport, number, joinTruncated(declared)), cause, f.targetPortFix(index, pods, m)...)
	if m.allFailHealthChecks(key) {
		return h
	}
	listens := !f.hasLocalPolicy() && slices.ContainsFunc(m.all, func(b backend) bool { return b.key == key && b.passesHealthChecks() })
	return h.degradedIf(listens).asUnconfirmed()
}

// declaredPorts returns the container ports of a pod that use the protocol, including those of its sidecar containers.
func declaredPorts(pod *v1.Pod, transport tree.Protocol) (all []v1.ContainerPort) {
	for _, c := range slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers) {
		for _, p := range c.Ports {
			if string(cmp.Or(p.Protocol, v1.ProtocolTCP)) == string(transport) {
				all = append(all, p)
			}
		}
	}
	return all
}

// usesPort reports whether the pod declares the port, or has a readiness or liveness probe that uses it.
func usesPort(pod *v1.Pod, transport tree.Protocol, port int32) bool {
	probes := func(p *v1.Probe) bool {
		return p != nil && (p.HTTPGet != nil && p.HTTPGet.Port.IntVal == port || p.TCPSocket != nil && p.TCPSocket.Port.IntVal == port || p.GRPC != nil && p.GRPC.Port == port)
	}
	return slices.ContainsFunc(declaredPorts(pod, transport), func(p v1.ContainerPort) bool { return p.ContainerPort == port }) ||
		transport == tree.TCP && slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool { return probes(c.ReadinessProbe) || probes(c.LivenessProbe) })
}

// auxiliaryPort matches the names of ports that are rarely meant for the clients of a Service.
var auxiliaryPort = regexp.MustCompile(`metric|prom|health|admin|debug|pprof|stat|manage|probe|monitor`)

// isAuxiliaryPort reports whether a port of a pod is rarely meant for the clients of a Service.
func isAuxiliaryPort(pod *v1.Pod, port v1.ContainerPort) bool {
	scraped := pod.Annotations["prometheus.io/port"] == strconv.Itoa(int(port.ContainerPort))
	return auxiliaryPort.MatchString(port.Name) || scraped && port.Name == ""
}

// targetPortFix returns the fix for a wrong targetPort. It suggests a patch only if the pods have exactly one port that the
// Service does not use yet. Otherwise the user must choose, because a wrong guess would expose the wrong port.
func (f *serviceFacts) targetPortFix(index int, pods []*v1.Pod, m *backends) []text.Command {
	var free []v1.ContainerPort
	if len(pods) > 0 {
		free = slices.DeleteFunc(declaredPorts(pods[0], keyOf(f.service.Spec.Ports[index]).Transport), func(c v1.ContainerPort) bool {
			return slices.ContainsFunc(f.service.Spec.Ports, func(p v1.ServicePort) bool {
				return p.TargetPort.IntVal == c.ContainerPort || c.Name != "" && p.TargetPort.StrVal == c.Name
			})
		})
	}
	if len(free) != 1 || isAuxiliaryPort(pods[0], free[0]) {
		return []text.Command{
			text.Commandf("kubectl -n %s get pods -l %s -o custom-columns='NAME:.metadata.name,PORTS:.spec.containers[*].ports'", f.service.Namespace, labels.Set(f.service.Spec.Selector)),
			"# set targetPort to the port on which the pods listen", seeManual(manualPortSettings),
		}
	}
	patch := fmt.Sprintf(`[{"op":"add","path":"/spec/ports/%d/targetPort","value":%d}]`, index, free[0].ContainerPort)
	return advice.NewRepair(fmt.Sprintf("set targetPort to %d if the pods listen there", free[0].ContainerPort),
		text.Commandf("kubectl -n %s patch service %s --type json --patch %s", f.service.Namespace, f.service.Name, patch),
		fmt.Sprintf("the clients of the Service reach port %d of the pods instead", free[0].ContainerPort), manualPortSettings).
		Lines(f.repairTarget(serviceRepair{mends: targetPortClosed, port: keyOf(f.service.Spec.Ports[index]), members: m}))
}
