package explain

import (
	"cmp"
	"fmt"

	discovery "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"underlay/cli/finding"
	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// costOfHealthChecks is the cost of a repair that turns a health monitor on.
const costOfHealthChecks = "every member that the health checks cannot reach stops receiving connections"

// monitorHop checks a pool's health monitor, and whether the pool sends connections to nodes that cannot respond.
func (f *serviceFacts) monitorHop(key tree.Key, p *tree.Pool, m *backends) Hop {
	monitor, described := f.monitor(p)
	idle := f.idleMembers(key, m)
	show := func(repair advice.Repair) []text.Command {
		return repair.Lines(f.repairTarget(serviceRepair{mends: sentToIdleNodes, port: key, members: m}))
	}
	// A UDP health check treats a missing reply as success, and kube-proxy does not reply on a node without a pod.
	checksByUDP := monitor != nil && monitor.Type == "UDP-CONNECT"
	wouldCheckByUDP := p.MonitorID == "" && key.Transport != tree.TCP && f.balancer.Value.Provider == tree.OVN
	blind := checksByUDP || wouldCheckByUDP
	switch {
	case monitor != nil && monitor.Provisioning == tree.Failed:
		return broken(hopPools, "the health monitor for "+key.String()+" is in ERROR", "Octavia could not apply the health monitor. Underlay repairs it within minutes.",
			f.partInErrorFix()...).degradedIf(true).losslessIf(len(idle) == 0)
	case monitor != nil && monitor.Disabled:
		enable := advice.NewRepair("let the health checks reach the nodes, and enable health monitor "+monitor.ID,
			text.Commandf("openstack loadbalancer healthmonitor set --enable --wait %s", monitor.ID), costOfHealthChecks, manualIdleNodes).
			Requires(f.allowHealthChecks(m)...)
		return broken(hopPools, "the health monitor for "+key.String()+" is disabled", "The health monitor was disabled, so unhealthy members also receive connections.",
			f.whenActive(show(enable)...)...).asIndependentFault().losslessIf(len(idle) == 0)
	case f.wantsOnlyNodesWithPods(p):
		return f.nodesWithPodsHop(key, m, idle, described)
	case blind && len(idle) > 0:
		usePolicyCluster := advice.NewRepair("run a pod on every node, or set externalTrafficPolicy to Cluster",
			text.Commandf("kubectl -n %s patch service %s --patch %s", f.service.Namespace, f.service.Name, `{"spec":{"externalTrafficPolicy":"Cluster"}}`),
			"the pods no longer see the source IP of the clients, on any port of the Service", manualIdleNodes)
		return broken(hopPools, key.String()+" is also sent to nodes without a pod: "+joinTruncated(idle),
			"With externalTrafficPolicy Local, only nodes with a pod respond, and this load balancer cannot detect which nodes those are. It needs a pod on every node, or the policy Cluster.",
			show(usePolicyCluster)...).asIndependentFault()
	case p.MonitorID == "" && len(idle) > 0:
		add := advice.NewRepair("let the health checks reach the nodes, and set the annotation enable-health-monitor to true",
			text.Commandf("kubectl -n %s annotate service %s %s --overwrite", f.service.Namespace, f.service.Name, spec.Prefix+"enable-health-monitor=true"),
			costOfHealthChecks, manualIdleNodes).Requires(f.allowHealthChecks(m)...)
		return broken(hopPools, key.String()+" has no health monitor, and there is no pod on "+joinTruncated(idle), "With externalTrafficPolicy Local, only nodes with a pod respond, and the load balancer needs a health monitor to find them.",
			show(add)...).asIndependentFault()
	}
	return ok(hopPools, described)
}

// idleMembers returns the members that receive connections to a port, although they have no ready pod to forward them to.
func (f *serviceFacts) idleMembers(key tree.Key, m *backends) []string {
	return m.names(func(b *backend) bool {
		return b.key == key && b.getsClients() && !b.shouldRespond && f.endpoints.Err == nil
	})
}

// allowHealthChecks returns the steps that let health checks reach all members. It includes the nodes without a pod,
// because pods move. If the security groups cannot be checked, the step is a comment.
func (f *serviceFacts) allowHealthChecks(m *backends) []text.Command {
	return f.healthCheckSteps.get(func() []text.Command {
		var steps finding.MergedFix
		readable := cmp.Or(f.ports.Err, f.groups.Err, f.subnets.Err) == nil
		for _, b := range lists.Pointers(m.all) {
			if b.host == nil {
				continue
			}
			transport, port := f.healthCheckPort(b)
			h := unchecked(hopGroups, unseenGroups)
			if at := f.receivingPeer(b); at != nil && readable {
				h = f.balancerFlowHop(b, at, flowTo(transport, port, f.proxySubnet(b)))
			}
			steps.Add(commands(h.Fix))
			if h.unchecked {
				steps.Add([]text.Command{text.Commandf("# first make sure that the security groups of all nodes allow %s port %s from the subnet of the load balancer", transport, port)})
			}
		}
		if f.balancer.Value.Provider == tree.OVN && len(f.policies.Value) > 0 {
			steps.Add([]text.Command{"# first make sure that the NetworkPolicies allow the health checks, which come from the subnet of the nodes"})
		}
		return steps.Lines()
	})
}

// healthCheckPort returns the port at which a health monitor would check a member.
func (f *serviceFacts) healthCheckPort(b *backend) (tree.Protocol, int) {
	port := ptr.Deref(b.member.MonitorPort, 0)
	if b.node != nil && f.balancer.Value.Provider != tree.OVN {
		port = cmp.Or(port, int(f.service.Spec.HealthCheckNodePort))
	}
	if port == 0 {
		return b.key.Transport, b.member.Port
	}
	return tree.TCP, port
}

// nodesWithPodsHop checks a pool whose members should be only the nodes with a pod. idle are its members without a ready
// pod. Such a member is not a fault while its pod is terminating. If no member has a ready pod, other hops report that.
func (f *serviceFacts) nodesWithPodsHop(key tree.Key, m *backends, idle []string, monitor string) Hop {
	for _, e := range endpointsOf(f.endpoints.Value, func(e *discovery.Endpoint) bool { return ptr.Deref(e.Conditions.Serving, false) }) {
		idle = lists.Filter(idle, func(node string) bool { return node != ptr.Deref(e.NodeName, "") })
	}
	if len(idle) == 0 || !m.anyShouldServe(key) {
		return ok(hopPools, monitor+"; the members follow the pods")
	}
	return f.notReconciledHop(hopPools, key.String()+" is also sent to nodes without a pod: "+joinTruncated(idle),
		"The members are out of date. If the controller manager is running and may list and watch EndpointSlices, it updates them within seconds.", spec.UnwatchedTraffic).asIndependentFault()
}

// monitor returns the health monitor of a pool and a description of it. The monitor is nil if there is none, or if it
// could not be read.
func (f *serviceFacts) monitor(p *tree.Pool) (*tree.Monitor, string) {
	if p == nil || p.MonitorID == "" {
		return nil, "no health monitor"
	}
	if m := first(f.monitors, func(m *tree.Monitor) bool { return m.ID == p.MonitorID && m.Delay != nil }); m != nil {
		return m, fmt.Sprintf("%s health check every %d s", m.Type, *m.Delay)
	}
	return nil, "health monitor " + p.MonitorID
}
