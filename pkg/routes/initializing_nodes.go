package routes

import (
	"fmt"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/nodestate"
)

// initializeTimeout is how long a node may take to be initialized before other nodes stop waiting for it.
const initializeTimeout = 30 * time.Second

// initializingNodes records when each node was first seen uninitialized. Its zero value is ready to use.
type initializingNodes struct {
	mu    sync.Mutex
	since map[types.UID]time.Time
	// found is true if anyPending last found a node that is being initialized, and checked is the time of that search.
	found   bool
	checked time.Time
}

// anyPending reports whether a node with pod CIDRs is uninitialized, and has been so for less than initializeTimeout.
// Callers that poll at the same time share one search of the nodes.
func (n *initializingNodes) anyPending(nodes func() []*v1.Node) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Now()
	if n.found && now.Sub(n.checked) < initializationPollInterval/2 {
		return true
	}
	seen := map[types.UID]time.Time{}
	found := false
	for _, node := range nodes() {
		if len(node.Spec.PodCIDRs) == 0 || !nodestate.Uninitialized(node) {
			continue
		}
		since, known := n.since[node.UID]
		if !known {
			since = now
		}
		seen[node.UID] = since
		found = found || now.Sub(since) < initializeTimeout
	}
	n.since, n.found, n.checked = seen, found, now
	return found
}

// nodeFingerprint returns a string that changes whenever the node changes in a way that may affect its routes.
func nodeFingerprint(node *v1.Node) string {
	return fmt.Sprint(node.UID, node.Spec.ProviderID, node.Spec.PodCIDRs, node.Status.NodeInfo.SystemUUID, internalIPs(node), nodestate.Uninitialized(node))
}
