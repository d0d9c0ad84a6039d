package verify

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/verify/probe"
)

// path is what a pod on one node saw on the way to an address: of a pod, of a node, or outside, where to is nil.
type path struct {
	from, to *node
	address  netip.AddrPort
	probe.Path
	// arrived is true for a dead path whose request is known to have arrived, so that the reply was lost.
	arrived bool
}

func (p *path) ipv6() bool  { return p.address.Addr().Is6() }
func (p *path) local() bool { return p.from == p.to }

// toNode reports whether the address is the receiving node's own.
func (p *path) toNode() bool { return slices.Contains(p.to.internalIPs(), p.address.Addr()) }

// For a path to a pod: failed means that a protocol got no answer, and dead that none did.
func (p *path) failed() bool { return p.TCP != "" || p.UDP != "" }
func (p *path) dead() bool   { return p.TCP != "" && p.UDP != "" }

func (p *path) masqueraded() bool { return p.TCP == "" && p.Seen != p.Local }
func (p *path) short() bool       { return p.UDP == "" && p.Largest < p.MTU }

// silent is for a path to a node. A refusal comes from the node, and so proves the way there and back.
func (p *path) silent() bool { return p.TCP != "" && p.TCP != probe.Refused }

// source is an address of the sender's pods.
func (p *path) source() netip.Addr { return firstInFamily(p.from.serverIPs, p.ipv6()) }

func (p *path) String() string {
	return fmt.Sprintf("%s to %s (%s)", p.from.Name, p.to.Name, p.address.Addr())
}

// observation is all that the probes saw.
type observation struct {
	scope runScope
	nodes []*node
	// pods, hosts and outside are the paths to pods, to nodes and to the egress address.
	pods, hosts, outside []*path
	egress               string
	// outward has an entry for each sender that knows the checks DNS and Keystone.
	outward []outward
	dns     clusterDNS
	// egressFromHere and keystoneFromHere are the tool's own attempts, made only if a pod got no answer.
	egressFromHere, keystoneFromHere probe.Failure
	balancer, volume                 outcome
	// volumeNode is the node that has read the volume.
	volumeNode *node
	snapshot   snapshotOutcome
}

// outcome is how the check of the load balancer or of the volume has failed, if it has.
type outcome struct {
	failure string
	// reached: the load balancer has an address, or the volume was mounted.
	reached bool
	// refusal is set if the API server has not admitted the object that is named by refused.
	refusal *refusal
	refused string
}

// The objects of a run, as causes name them.
const (
	theProbes  = "the probes"
	theService = "the Service"
	theClaim   = "the PVC"

	theSnapshot      = "the VolumeSnapshot"
	theSnapshotClass = "the copy of the VolumeSnapshotClass"
)

// failedBy records a failure in which an object may have been refused.
func (o *outcome) failedBy(err error, object string) {
	o.failure = err.Error()
	o.refusal = refusalOf(err)
	o.refused = object
}

// hasRefusal reports whether the API server has not admitted an object.
func (o *observation) hasRefusal() bool {
	ofNode := slices.ContainsFunc(o.nodes, func(n *node) bool { return n.refusal != nil })
	return ofNode || o.balancer.refusal != nil || o.volume.refusal != nil || refusalOf(o.snapshot.err) != nil
}

// lostPackets reports whether a packet from or to a probe got no answer.
func (o *observation) lostPackets() bool {
	lostOutward := slices.ContainsFunc(o.outward, func(w outward) bool { return w.lacksService() || w.lacksKeystone() })
	return lostOutward || o.balancer.reached || slices.ContainsFunc(slices.Concat(o.pods, o.hosts, o.outside), (*path).failed)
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
	o.pods, o.hosts = append(o.pods, toPods...), append(o.hosts, toNodes...)
	if result.Outward != nil {
		o.outward = append(o.outward, outward{from, *result.Outward})
	}
	if o.egress = egress; egress != "" {
		o.outside = append(o.outside, &path{from: from, Path: result.Egress})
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
	greeted := o.answered(func(p *path) bool { return p.TCP == "" })
	measured := o.answered(func(p *path) bool { return p.UDP == "" })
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
	pods := "TCP and UDP on " + step.Count(len(o.pods), "path")
	if len(o.nodesWithServer()) == 1 {
		pods += ", within the only node"
	}
	return []Check{
		o.probesCheck(),
		judge(CheckPods, o.pods, (*path).failed, pods, "no answer"),
		judge(CheckSource, greeted, (*path).masqueraded, "pods see the sender's own address", "replaced"),
		judge(CheckMTU, measured, (*path).short, size+" bytes, unfragmented", fmt.Sprintf("only %d of %d bytes pass", worst.Largest, worst.MTU)),
		judge(CheckNodes, o.hosts, (*path).silent, "the kubelet's port on "+step.Count(len(o.hosts), "path"), "no answer"),
		judge(CheckEgress, o.outside, func(p *path) bool { return p.TCP != "" }, o.egress+" from every node", "no connection"),
	}
}

// answered returns the paths to pods that a further check can use. None, if they all stay within a node: that would
// say nothing about the network between the nodes.
func (o *observation) answered(usable func(*path) bool) []*path {
	paths := lists.Filter(o.pods, usable)
	if len(o.nodesWithServer()) > 1 && !slices.ContainsFunc(paths, func(p *path) bool { return !p.local() }) {
		return nil
	}
	return paths
}

func judge(name string, paths []*path, bad func(*path) bool, passed, failed string) Check {
	switch n := len(lists.Filter(paths, bad)); {
	case len(paths) == 0:
		return Check{name, Skipped, "no path to check"}
	case n > 0:
		return Check{name, Failed, fmt.Sprintf("%s on %d of %s", failed, n, step.Count(len(paths), "path"))}
	}
	return Check{name, Passed, passed}
}
