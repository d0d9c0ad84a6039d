package verify

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"underlay/internal/step"
	"underlay/pkg/probe"
)

// receiversOf returns the indexes of the nodes that node i of n sends to: i itself, the next index, and an index about
// n/2 further on. The distant node is included because nodes with adjacent names often share a zone or a subnet.
func receiversOf(i, n int) []int {
	return appendNew(nil, i, (i+1)%n, (i+max(2, (n-1)/2))%n)
}

// kubeletPort returns the port of the node's kubelet, which the probes use because every node listens on it.
func kubeletPort(n *node) uint16 {
	return uint16(cmp.Or(n.Status.DaemonEndpoints.KubeletEndpoint.Port, 10250))
}

// pathsFrom returns the paths from the i-th node, in each address family that both ends have.
func pathsFrom(nodes []*node, i int) (toPods, toNodes []*path) {
	from := nodes[i]
	for _, at := range receiversOf(i, len(nodes)) {
		to := nodes[at]
		for _, own := range from.serverIPs {
			if address := firstInFamily(to.serverIPs, own.Is6()); address.IsValid() {
				toPods = append(toPods, &path{from: from, to: to, address: netip.AddrPortFrom(address, serverPort)})
			}
			if address := firstInFamily(to.internalIPs(), own.Is6()); address.IsValid() {
				toNodes = append(toNodes, &path{from: from, to: to, address: netip.AddrPortFrom(address, kubeletPort(to))})
			}
		}
	}
	return toPods, toNodes
}

func addressesOf(paths []*path) []netip.AddrPort {
	var all []netip.AddrPort
	for _, p := range paths {
		all = append(all, p.address)
	}
	return all
}

// checkNetwork runs a sender pod on each node that has a server pod, and sets the network checks from the results.
func (r *run) checkNetwork(ctx context.Context) {
	nodes := r.observed.nodesWithServer()
	jobs, toPods, toNodes := make([]*job, len(nodes)), make([][]*path, len(nodes)), make([][]*path, len(nodes))
	var looksUp bool
	for i, n := range nodes {
		toPods[i], toNodes[i] = pathsFrom(nodes, i)
		task := probe.Task{Pods: addressesOf(toPods[i]), Nodes: addressesOf(toNodes[i]), Egress: r.Egress}
		r.addDNSAndKeystone(&task)
		looksUp = task.Service != "" || task.Keystone != ""
		jobs[i] = &job{node: n, pod: r.newPod(roleSender, fmt.Sprintf("-%d", i), n, task)}
	}
	r.runJobs(ctx, roleSender, jobs, r.PodTimeout+maxProbeDuration, func(done int) {
		r.setState(CheckPods, Running, "results from %d of %s", done, step.Count(len(jobs), "node"))
	})
	if ctx.Err() != nil {
		return
	}
	for i, j := range jobs {
		switch {
		case j.err != nil:
			j.node.fail(j.err)
		case len(j.result.Pods) != len(toPods[i]) || len(j.result.Nodes) != len(toNodes[i]):
			j.node.problem = "the probe's result is incomplete"
		case looksUp && j.result.Outward == nil:
			j.node.fail(r.imageTooOld(j.node, "check DNS and Keystone"))
		default:
			r.observed.record(j.node, toPods[i], toNodes[i], j.result, r.Egress)
		}
	}
	for _, c := range r.observed.networkChecks() {
		r.setCheck(c)
	}
	if len(r.observed.podPaths) > 0 {
		r.setPassedOrSkippedLookupChecks()
	}
	r.findLostDirection(ctx)
	if slices.ContainsFunc(r.observed.egressPaths, func(p *path) bool { return gotNoReply(p.TCP) }) {
		r.observed.egressFromHere, _ = r.connect(ctx, r.Egress, probeTimeout)
	}
	if slices.ContainsFunc(r.observed.lookups, func(result lookupResult) bool { return gotNoReply(result.Keystone.TCP) }) {
		r.observed.keystoneFromHere, _ = r.connect(ctx, r.Keystone.Address, probeTimeout)
	}
}

// gotNoReply reports whether a connection has failed without any reply from its destination.
func gotNoReply(failure probe.Failure) bool {
	return failure == probe.Timeout || failure == probe.Unreachable
}

// findLostDirection finds out, for each path between nodes that got no answer, whether the request or the reply was lost. It
// starts a pod on the receiving node, which asks the server pod there which requests have arrived.
func (r *run) findLostDirection(ctx context.Context) {
	inbound := map[*node][]*path{}
	var jobs []*job
	for _, p := range r.observed.podPaths {
		if !p.allProtocolsFailed() || p.sameNode() {
			continue
		}
		if inbound[p.to] == nil {
			task := probe.Task{Ask: netip.AddrPortFrom(p.to.serverIPs[0], serverPort)}
			jobs = append(jobs, &job{node: p.to, pod: r.newPod(roleAsker, fmt.Sprintf("-%d", len(jobs)), p.to, task)})
		}
		inbound[p.to] = append(inbound[p.to], p)
	}
	if len(jobs) == 0 {
		return
	}
	r.setState(CheckCleanup, Waiting, "after the search for the causes")
	r.runJobs(ctx, roleAsker, jobs, r.PodTimeout+probeTimeout, func(int) {})
	for _, j := range jobs {
		if refused := refusalOf(j.err); refused != nil {
			r.addNote("The causes are less exact, because the probes that tell lost requests from lost replies were refused by %s.", refused.describeSource())
		}
		for _, p := range inbound[j.node] {
			p.requestArrived = j.result != nil && slices.Contains(j.result.Arrivals, probe.Arrival{Node: p.from.Name, IPv6: p.ipv6()})
		}
	}
}
