package instances

import (
	"math"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
)

// stoppedNode is a Node whose server is powered off.
type stoppedNode struct {
	node   *v1.Node
	server *Server
	// stoppedAfterProcessStart is true if this process was already running when the server stopped.
	stoppedAfterProcessStart bool
}

// facts collects the input of the failover decision from the other Nodes of the region and their servers.
func (s stoppedNode) facts(nodes []*v1.Node, listed *serverIndex, now time.Time) failoverFacts {
	facts := failoverFacts{workers: 1, sinceLastStop: math.MaxInt64}
	for _, other := range nodes {
		server := listed.byID[nodeidentity.Of(other).FromProviderID]
		scaledDown := server == nil && cordonedOrMarkedForRemoval(other)
		if other.Name == s.node.Name || scaledDown {
			continue
		}
		if server != nil && isStoppedOrStopping(server) && !hasOwnOutOfServiceTaint(other) {
			facts.sinceLastStop = min(facts.sinceLastStop, now.Sub(server.Updated))
		}
		if !s.countsAsWorker(other) {
			continue
		}
		facts.workers++
		if !other.Spec.Unschedulable && s.keptRunning(other, server) {
			facts.available++
		}
	}
	return facts
}

// countsAsWorker reports whether the state of the other Node helps to tell a single failure from a shutdown of the
// cluster. A Node that joined after this one stopped does not count. A control plane node counts only if the stopped
// Node is one too, because the control plane may be left running while all workers are stopped.
func (s stoppedNode) countsAsWorker(other *v1.Node) bool {
	if other.CreationTimestamp.After(readinessChangeTime(s.node)) {
		return false
	}
	return nodestate.ControlPlane(s.node) || !nodestate.ControlPlane(other)
}

// keptRunning reports whether the other Node has been running ever since this one stopped.
func (s stoppedNode) keptRunning(other *v1.Node, server *Server) bool {
	if server == nil || isStoppedOrStopping(server) {
		return false
	}
	if !nodestate.Ready(other) || readinessChangeTime(other).After(readinessChangeTime(s.node)) {
		return false
	}
	// If the other Node restarted while the control plane was down, it still appears to have been Ready all along, and
	// only the server's update time reveals the restart.
	return s.stoppedAfterProcessStart || !server.Updated.After(s.server.Updated)
}
