package verify

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/probe"
)

// path is the result of probing one address from a pod. The field from is the node of that pod. The field to is the
// node that has the address or runs the pod with that address, and is nil for an address outside the cluster.
type path struct {
	from, to *node
	address  netip.AddrPort
	// fromHost is true if the sending pod is on the host network.
	fromHost bool
	probe.Path
	// requestArrived is true if no answer came but the request is known to have arrived, which means that the reply was
	// lost.
	requestArrived bool
}

func (p *path) ipv6() bool     { return p.address.Addr().Is6() }
func (p *path) sameNode() bool { return p.from == p.to }

// toNode reports whether the address is the receiving node's own.
func (p *path) toNode() bool { return slices.Contains(p.to.internalIPs(), p.address.Addr()) }

// anyProtocolFailed reports whether TCP or UDP got no answer on a path to a pod. allProtocolsFailed reports whether
// neither got one.
func (p *path) anyProtocolFailed() bool  { return p.TCP != "" || p.UDP != "" }
func (p *path) allProtocolsFailed() bool { return p.TCP != "" && p.UDP != "" }

func (p *path) masqueraded() bool { return p.TCP == "" && p.Seen != p.Local }
func (p *path) belowMTU() bool    { return p.UDP == "" && p.Largest < p.MTU }

// nodeUnreachable reports whether a path to a node got no reply. A refused connection counts as a reply, because it comes
// from the node and so proves that packets pass in both directions.
func (p *path) nodeUnreachable() bool { return p.TCP != "" && p.TCP != probe.Refused }

// source returns the address of a pod on the sending node, in the path's address family.
func (p *path) source() netip.Addr { return firstInFamily(p.from.serverIPs, p.ipv6()) }

func (p *path) String() string {
	return fmt.Sprintf("%s to %s (%s)", p.from.Name, p.to.Name, p.address.Addr())
}

// observation holds the results of all probes of a run.
type observation struct {
	scope runScope
	nodes []*node
	// podPaths, nodePaths and egressPaths are the paths to pods, to nodes and to the egress address.
	podPaths, nodePaths, egressPaths []*path
	egress                           string
	// hostPaths are the paths from the host network of nodes to the pods of other nodes.
	hostPaths []*path
	// lookups has the DNS and Keystone results of each sender.
	lookups []lookupResult
	dns     clusterDNS
	// egressFromHere and keystoneFromHere are the results of connecting from the machine that runs this command. That is
	// tried only if a pod got no answer.
	egressFromHere, keystoneFromHere probe.Failure
	balancer, volume                 checkOutcome
	// volumeNode is the node that has read the test file back in the volume check.
	volumeNode *node
	snapshot   snapshotOutcome
}

// checkOutcome describes how the load balancer check or the volume check has failed. It is the zero value after a
// success.
type checkOutcome struct {
	failure string
	// provisioned is true if the check failed although the load balancer got an address, or the volume was mounted.
	provisioned bool
	// refusal is set if the API server has refused to create an object, and refusedObject names that object.
	refusal       *refusal
	refusedObject string
}

// These are the names for a run's objects in the text of a finding.
const (
	objectProbes  = "the probes"
	objectService = "the Service"
	objectClaim   = "the PVC"

	objectSnapshot      = "the VolumeSnapshot"
	objectSnapshotClass = "the copy of the VolumeSnapshotClass"
)

// recordFailure records the error. If the API server has refused the object, it also records the refusal.
func (o *checkOutcome) recordFailure(err error, object string) {
	o.failure = err.Error()
	o.refusal = refusalOf(err)
	o.refusedObject = object
}

// hasRefusal reports whether the API server has refused to create any object of the run.
func (o *observation) hasRefusal() bool {
	ofNode := slices.ContainsFunc(o.nodes, func(n *node) bool { return n.refusal != nil })
	return ofNode || o.balancer.refusal != nil || o.volume.refusal != nil || refusalOf(o.snapshot.err) != nil
}

// hasLostPackets reports whether a packet from or to a probe got no answer.
func (o *observation) hasLostPackets() bool {
	lookupFailed := slices.ContainsFunc(o.lookups, func(result lookupResult) bool { return result.serviceLookupFailed() || result.keystoneFailed() })
	return lookupFailed || o.balancer.provisioned || slices.ContainsFunc(slices.Concat(o.podPaths, o.nodePaths, o.hostPaths, o.egressPaths), (*path).anyProtocolFailed)
}

// nodesWithServer returns the nodes whose server pod is ready.
func (o *observation) nodesWithServer() []*node {
	return lists.Filter(o.nodes, func(n *node) bool { return n.serverIPs != nil })
}

func (o *observation) record(from *node, toPods, toNodes []*path, result *probe.Result, egress string) {
	for i, p := range toPods {
		p.Path = result.Pods[i]
	}
	for i, p := range toNodes {
		p.Path = result.Nodes[i]
	}
	o.podPaths, o.nodePaths = append(o.podPaths, toPods...), append(o.nodePaths, toNodes...)
	if result.Outward != nil {
		o.lookups = append(o.lookups, lookupResult{from, *result.Outward})
	}
	if o.egress = egress; egress != "" {
		o.egressPaths = append(o.egressPaths, &path{from: from, Path: result.Egress})
	}
}

func (o *observation) probesCheck() Check {
	var without []string
	for _, n := range o.nodes {
		if n.problem != "" {
			without = append(without, n.Name)
		}
	}
	if len(without) > 0 {
		return Check{CheckProbes, Failed, "none on " + Names(without)}
	}
	return Check{CheckProbes, Passed, "on " + step.Count(len(o.nodes), "node")}
}

func (o *observation) networkChecks() []Check {
	greeted := o.usablePodPaths(func(p *path) bool { return p.TCP == "" })
	measured := o.usablePodPaths(func(p *path) bool { return p.UDP == "" })
	smallest, largest, worst := 0, 0, &path{}
	for _, p := range measured {
		smallest, largest = min(cmp.Or(smallest, p.MTU), p.MTU), max(largest, p.MTU)
		if p.MTU-p.Largest > worst.MTU-worst.Largest {
			worst = p
		}
	}
	size := fmt.Sprint(largest)
	if smallest != largest {
		size = fmt.Sprintf("%d to %d", smallest, largest)
	}
	pods := "TCP and UDP on " + step.Count(len(o.podPaths), "path")
	if len(o.nodesWithServer()) == 1 {
		pods += ", within the only node"
	}
	return []Check{
		o.probesCheck(),
		checkResultForPaths(CheckPods, o.podPaths, (*path).anyProtocolFailed, pods, "no answer"),
		checkResultForPaths(CheckSource, greeted, (*path).masqueraded, "pods see the sender's own address", "replaced"),
		checkResultForPaths(CheckMTU, measured, (*path).belowMTU, size+" bytes, unfragmented", fmt.Sprintf("only %d of %d bytes pass", worst.Largest, worst.MTU)),
		checkResultForPaths(CheckNodes, o.nodePaths, (*path).nodeUnreachable, "the kubelet's port on "+step.Count(len(o.nodePaths), "path"), "no answer"),
		checkResultForPaths(CheckEgress, o.egressPaths, func(p *path) bool { return p.TCP != "" }, o.egress+" from every node", "no connection"),
	}
}

// usablePodPaths returns the paths to pods for which usable is true. It returns nil if there are several nodes but each
// usable path stays within one node, because such paths say nothing about the network between the nodes.
func (o *observation) usablePodPaths(usable func(*path) bool) []*path {
	paths := lists.Filter(o.podPaths, usable)
	if len(o.nodesWithServer()) > 1 && !slices.ContainsFunc(paths, func(p *path) bool { return !p.sameNode() }) {
		return nil
	}
	return paths
}

func checkResultForPaths(name string, paths []*path, bad func(*path) bool, passed, failed string) Check {
	switch n := len(lists.Filter(paths, bad)); {
	case len(paths) == 0:
		return Check{name, Skipped, "no path to check"}
	case n > 0:
		return Check{name, Failed, fmt.Sprintf("%s on %d of %s", failed, n, step.Count(len(paths), "path"))}
	}
	return Check{name, Passed, passed}
}
