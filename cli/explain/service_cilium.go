package explain

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/tree"
)

// ciliumApp is the value of appLabel on Cilium's agents.
const ciliumApp = "cilium"

// cilium is what is known about Cilium in the cluster.
type cilium struct {
	// runs is true if a Cilium agent was found. unknown is true if the agents could not be listed.
	runs, unknown bool
	// settings is the data of Cilium's ConfigMap, or nil if that could not be read.
	settings map[string]string
}

// cilium looks for Cilium among the agents of all network plugins.
func (s *checker) cilium(ctx context.Context, agents result[[]v1.Pod]) cilium {
	agent := first(agents.Value, func(pod *v1.Pod) bool { return pod.Labels[appLabel] == ciliumApp })
	if agent == nil {
		return cilium{unknown: agents.Err != nil}
	}
	c := cilium{runs: true}
	if configMap := s.snapshot.ConfigMap(ctx, agent.Namespace, "cilium-config").Value; configMap != nil {
		c.settings = configMap.Data
	}
	return c
}

// ciliumModeAnnotation overrides loadBalancer.mode for one Service, if bpf.lbModeAnnotation is set.
const ciliumModeAnnotation = "service.cilium.io/forwarding-mode"

// usesDSR reports whether Cilium forwards a Service's connections with direct server return.
// Source: Cilium 1.20, pkg/loadbalancer, ToSVCForwardingMode.
func (c cilium) usesDSR(service *v1.Service, transport tree.Protocol) bool {
	if c.settings["kube-proxy-replacement"] != "true" {
		return false
	}
	own := strings.ToLower(service.Annotations[ciliumModeAnnotation])
	if c.settings["bpf-lb-mode-annotation"] == "true" && slices.Contains([]string{"dsr", "snat"}, own) {
		return own == "dsr"
	}
	mode := c.settings["bpf-lb-mode"]
	return mode == "dsr" || mode == "hybrid" && transport == tree.TCP
}

// directServerReturnHop checks whether a pod's node may reply with the address of the node that has received the connection, as
// it does with direct server return.
func (w *nodeToPodCheck) directServerReturnHop(host *nodeFacts, pod netip.Prefix) Hop {
	if !w.managesBalancer() || !w.proxy.cilium.usesDSR(w.service, keyOf(w.port).Transport) || w.hasLocalPolicy() {
		return ok(hopNodeToPod)
	}
	own := first(w.peersOf[host.node.Name], func(p *peer) bool { return sameFamily(p.address, pod) })
	dropped := own != nil && slices.ContainsFunc(w.entryNodes, func(entry *nodeFacts) bool {
		from := w.peerOf(entry.node.Name, own)
		return entry != host && from != nil && !own.port.Carries(from.address)
	})
	if !dropped {
		return ok(hopNodeToPod)
	}
	return broken(hopNodeToPod, "Cilium uses direct server return (DSR)",
		"With DSR, nodes send packets with source addresses that are not their own, and port security drops them. Only connections to a pod on the receiving node work.",
		seeManual(manualMemberRoutes)).degradedIf(true)
}
