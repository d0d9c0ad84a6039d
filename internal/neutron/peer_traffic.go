package neutron

import "net/netip"

// Passage says whether the security groups of a port let a flow through.
type Passage int

// The passages, the best first.
const (
	Open Passage = iota
	// Unknown means that the result depends on something that Neutron does not show to the project: a group of another
	// project, an address group, or the backend.
	Unknown
	Blocked
)

// Peer is another node of the cluster.
type Peer struct {
	// Address has the node's own address. Any other remote address of a flow is that of one of its pods.
	Address netip.Prefix
	// Pods are the ranges from which its pods get their addresses.
	Pods []netip.Prefix
	// Groups are the IDs of the security groups of its port.
	Groups  []string
	Backend Backend
}

// PeerFlow is a flow between a port and another node or its pods, with the result of its check.
type PeerFlow struct {
	// Flow is the part that decides the result, such as one protocol or the replies.
	Flow
	Passage Passage
	OfPods  bool
	// Partial is true if some of the remote addresses or one of the protocols passes.
	Partial bool
	// RemoteGroupOnly is true if the flow needs the pods to count as members of their node's security groups, and the
	// backend is not known to count them.
	RemoteGroupOnly bool
}

// CheckPeer returns the flows that are not known to be open between a port and another node or its pods. It checks TCP
// and UDP on all ports, in both directions.
func (fi *Filter) CheckPeer(peer Peer) (notOpen []PeerFlow) {
	for _, remote := range append([]netip.Prefix{peer.Address}, peer.Pods...) {
		for _, direction := range []string{Ingress, Egress} {
			if f := fi.CheckConnections(Flow{Direction: direction, Remote: remote}, peer); f.Passage != Open {
				notOpen = append(notOpen, f)
			}
		}
	}
	return notOpen
}

// CheckConnections checks one flow with another node or its pods, and the replies. A flow without a protocol stands for TCP
// and UDP on all ports.
func (fi *Filter) CheckConnections(f Flow, peer Peer) PeerFlow {
	if f.Protocol == "" {
		return peer.check(f, fi.CheckAll)
	}
	return peer.check(f, func(f Flow) (Verdict, Flow, bool) {
		verdict, decisive := fi.Check(f)
		return verdict, decisive, false
	})
}

// CheckPackets is like CheckConnections, without the replies. The flow must have a protocol.
func (fi *Filter) CheckPackets(f Flow, peer Peer) PeerFlow {
	return peer.check(f, func(f Flow) (Verdict, Flow, bool) { return fi.OneWay(f), f, false })
}

// check evaluates a flow with the remote groups that its addresses belong to. The pods of a node are members of its
// groups only with Neutron's own agents.
func (peer Peer) check(f Flow, evaluate func(Flow) (v Verdict, decisive Flow, oneProtocolPasses bool)) PeerFlow {
	asMember := f
	asMember.RemoteGroups = peer.Groups
	ofPods := !Within(f.Remote, peer.Address)
	if f.RemoteGroups = nil; !ofPods || peer.Backend == Agents {
		f = asMember
	}
	verdict, decisive, oneProtocolPasses := evaluate(f)
	result := PeerFlow{Flow: decisive, OfPods: ofPods}
	if verdict == Admitted {
		return result
	}
	verdictAsMember, _, _ := evaluate(asMember)
	result.Partial, result.RemoteGroupOnly = oneProtocolPasses || verdict == Partly, verdictAsMember == Admitted
	if result.Passage = Blocked; verdict == Unseen || result.RemoteGroupOnly && peer.Backend == UnknownBackend {
		result.Passage = Unknown
	}
	return result
}
