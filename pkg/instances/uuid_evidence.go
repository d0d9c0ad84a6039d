package instances

import (
	v1 "k8s.io/api/core/v1"

	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
)

// systemUUIDEvidence records whether the system UUIDs that kubelets report in this cluster equal the IDs of their
// servers. confirmed is true if they do for at least one Node, and contradicted if they differ for at least one.
type systemUUIDEvidence struct{ confirmed, contradicted bool }

// collectUUIDEvidence compares the system UUID of each Node whose server is known with the ID of that server.
func (i *Instances) collectUUIDEvidence(nodes []*v1.Node) systemUUIDEvidence {
	var e systemUUIDEvidence
	for _, node := range nodes {
		fromUUID := nodeidentity.Of(node).FromSystemUUID
		if len(fromUUID) == 0 {
			continue
		}
		switch i.knownServerID(node) {
		case "":
		case fromUUID[0], fromUUID[len(fromUUID)-1]:
			e.confirmed = true
		default:
			e.contradicted = true
		}
	}
	return e
}

// canIdentify reports whether the system UUID alone may identify the server of a Node that was never matched with one.
// Without this fallback, a Node would stay forever if its server was deleted before the match, or before this process
// started.
//
// A wrong result of true would delete a Node whose system UUID never was a Nova ID, as on bare metal or in another
// cloud. All of these conditions must therefore hold:
//
//   - The kubelet has stopped reporting (Ready is Unknown). A kubelet that reports is running somewhere.
//   - No Node with a known server has a system UUID that differs from the server's ID.
//   - Another Node has a system UUID that equals its server's ID, or this Node was never initialized. An uninitialized
//     Node still waits for its cloud provider, and runs only pods that tolerate that taint.
func (e systemUUIDEvidence) canIdentify(node *v1.Node) bool {
	return nodestate.Unreachable(node) && !e.contradicted && (e.confirmed || nodestate.Uninitialized(node))
}
