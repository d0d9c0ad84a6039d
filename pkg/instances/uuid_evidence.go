package instances

import (
	v1 "k8s.io/api/core/v1"

	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
)

// evidence shows whether the system UUIDs of this cluster's Nodes are the UUIDs of their servers.
type evidence struct{ confirmed, contradicted bool }

// collectEvidence gathers the evidence of all Nodes.
func (i *Instances) collectEvidence(nodes []*v1.Node) evidence {
	var e evidence
	for _, node := range nodes {
		claimed := nodeidentity.Of(node).FromSystemUUID
		if len(claimed) == 0 {
			continue
		}
		switch i.knownServer(node) {
		case "":
		case claimed[0], claimed[len(claimed)-1]:
			e.confirmed = true
		default:
			e.contradicted = true
		}
	}
	return e
}

// trusts reports whether a Node that was never matched with a server may be judged by its system UUID alone. This is
// for the Node whose server was deleted before they could be matched, or before a restart: without it such a Node would
// stay forever. A wrong "yes" would remove a Node whose system UUID never was a Nova UUID (bare metal, another cloud),
// so all must hold:
//
//   - the kubelet is silent (Ready is Unknown): a kubelet that reports is running somewhere;
//   - no Node with a known server contradicts that system UUIDs are servers' UUIDs;
//   - some Node confirms it, or the Node was never initialized: it waits for
//     an external cloud provider, and no pod without a toleration for the taint runs there.
func (e evidence) trusts(node *v1.Node) bool {
	return nodestate.Unreachable(node) && !e.contradicted && (e.confirmed || nodestate.Uninitialized(node))
}
