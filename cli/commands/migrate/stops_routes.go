package migrate

import (
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/nodestate"
	"underlay/internal/step"
	"underlay/pkg/routes"
)

// closingNodes returns the open nodes that the problems would close. It is pure.
func closingNodes(problems []routes.Problem, nodes []*v1.Node) []string {
	var stops []string
	for _, node := range lists.Filter(nodes, isOpen) {
		if problem := lists.First(problems, func(p routes.Problem) bool { return p.Node == node.Name }); problem != nil {
			stops = append(stops, fmt.Sprintf("Node %s would take no new pods (NetworkUnavailable): cannot %v.", node.Name, problem.Err))
		}
	}
	return stops
}

func isOpen(node *v1.Node) bool {
	closed := slices.ContainsFunc(node.Status.Conditions, func(c v1.NodeCondition) bool {
		return c.Type == v1.NodeNetworkUnavailable && c.Status == v1.ConditionTrue
	})
	down := nodestate.ReadyCondition(node).Status != "" && !nodestate.Ready(node)
	return !nodestate.Uninitialized(node) && !closed && !down
}

// routeStops returns the routes and address pairs that the steps remove although pods run behind them. The pods decide,
// not the nodes' pod CIDRs: a network plugin may assign other addresses. It is pure.
func routeStops(steps []step.Step, ports []neutron.Port, pods []v1.Pod) []string {
	var stops []string
	note := func(what, cidr string, port *neutron.Port) {
		if pod := podBehind(cidr, port, ports, pods); pod != nil {
			stops = append(stops, fmt.Sprintf("Node %s would lose its %s %s, which pod %s/%s uses.", pod.Spec.NodeName, what, cidr, pod.Namespace, pod.Name))
		}
	}
	for _, s := range steps {
		switch s := s.(type) {
		case routes.RemoveRoutes:
			for _, route := range s.Routes {
				note("route to", route.Destination, lists.First(ports, func(p neutron.Port) bool { return slices.Contains(p.Addresses(), route.NextHop) }))
			}
		case routes.SetPairs:
			for _, cidr := range s.Remove {
				note("allowed address pair", cidr, lists.First(ports, func(p neutron.Port) bool { return p.ID == s.PortID }))
			}
		}
	}
	return stops
}

// podBehind returns a pod that runs in the CIDR on the server of the port, or nil. port may be nil.
func podBehind(cidr string, port *neutron.Port, ports []neutron.Port, pods []v1.Pod) *v1.Pod {
	if port == nil {
		return nil
	}
	var hosts []string
	for _, sibling := range ports {
		if sibling.DeviceID == port.DeviceID {
			hosts = append(hosts, sibling.Addresses()...)
		}
	}
	prefix, _ := netip.ParsePrefix(cidr) // an invalid one contains nothing
	inside := func(ip v1.PodIP) bool {
		address, _ := netip.ParseAddr(ip.IP)
		return prefix.Contains(address)
	}
	return lists.First(pods, func(pod v1.Pod) bool {
		return pod.Status.Phase == v1.PodRunning && slices.Contains(hosts, pod.Status.HostIP) && slices.ContainsFunc(pod.Status.PodIPs, inside)
	})
}
