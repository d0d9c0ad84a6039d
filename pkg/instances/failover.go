package instances

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"underlay/internal/nodestate"
	"underlay/internal/sharedread"
)

// failover puts the Nodes of powered-off servers out of service, so that their pods and volumes move to other nodes.
// See docs/adr/0012-failover-from-a-shut-off-server.md.
type failover struct {
	// gracePeriod is how long a server must be powered off before its Node is tainted. Zero disables failover.
	gracePeriod    time.Duration
	processStarted time.Time
	cloud          Cloud
	servers        *sharedread.Value[*serverIndex]
	nodes          func() []*v1.Node
	writer         Writer
	recordEvent    func(ctx context.Context, node *v1.Node, e event, format string, args ...any)

	mu     sync.Mutex
	timers map[string]graceTimer // by Node key
}

// graceTimer tracks the grace period of one Node. It restarts whenever Nova updates the server or the Node's Ready
// condition changes, so it also restarts if the server is started and stopped again between two reads.
type graceTimer struct {
	serverUpdated, notReadySince time.Time
	expires                      time.Time
}

// observe receives each lookup of the server of a Node that is not Ready. It taints the Node once the grace period has
// expired, if the state of the other Nodes allows that. It makes no API call during the grace period.
func (f *failover) observe(ctx context.Context, node *v1.Node, server *Server) error {
	if f.gracePeriod <= 0 || !f.gracePeriodExpired(node, server) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	stopped := stoppedNode{node: node, server: server, stoppedAfterProcessStart: f.processStarted.Before(server.Updated)}
	// Decide with a cached server list first, and confirm a decision to taint with a fresh server list. A decision
	// against a failover is repeated for as long as a cluster is stopped, so it must be cheap.
	for _, maxAge := range []time.Duration{listCacheTTL, freshListAge} {
		listed, err := f.servers.Get(ctx, maxAge)
		if err != nil {
			return err
		}
		facts := stopped.facts(f.nodes(), listed, time.Now())
		decision := facts.decide(f.gracePeriod)
		if decision == failoverHold {
			f.recordEvent(ctx, node, eventFailoverHeld,
				"The server is shut off, but fewer than half of the workers are schedulable and have kept running since then, so its pods are not moved. "+
					"Start the server, or %s.", releaseVolumesRepair(node).Clause(repairTarget(node)))
		}
		if decision != failoverTaint {
			f.postpone(node)
			return nil
		}
	}
	return f.taint(ctx, stopped)
}

// gracePeriodExpired starts, restarts or drops the Node's timer as needed, and reports whether the timer has expired.
func (f *failover) gracePeriodExpired(node *v1.Node, server *Server) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := nodeKey(node)
	if !canFailOver(node, server) {
		delete(f.timers, key)
		return false
	}
	timer := f.timers[key]
	if !timer.serverUpdated.Equal(server.Updated) || !timer.notReadySince.Equal(readinessChangeTime(node)) {
		timer = graceTimer{serverUpdated: server.Updated, notReadySince: readinessChangeTime(node), expires: time.Now().Add(f.gracePeriod)}
		f.timers[key] = timer
	}
	return !time.Now().Before(timer.expires)
}

// canFailOver reports whether the Node qualifies for a failover: it has a provider ID and is not out of service yet,
// both Kubernetes and Nova see the machine as off, and the server is not locked. Nova does not detach the volumes of a
// locked server.
func canFailOver(node *v1.Node, server *Server) bool {
	if nodestate.OutOfService(node) || node.Spec.ProviderID == "" || server == nil {
		return false
	}
	return nodestate.Unreachable(node) && isPoweredOff(server) && !server.Locked
}

// postpone delays the next decision about the Node until the cached list of servers has expired.
func (f *failover) postpone(node *v1.Node) {
	f.mu.Lock()
	defer f.mu.Unlock()
	timer := f.timers[nodeKey(node)]
	timer.expires = time.Now().Add(listCacheTTL)
	f.timers[nodeKey(node)] = timer
}

// taint reads the server once more and taints the Node. The write fails if the kubelet has reported in the meantime.
func (f *failover) taint(ctx context.Context, stopped stoppedNode) error {
	node := stopped.node
	server, err := f.cloud.Server(ctx, stopped.server.ID)
	if err != nil {
		return fmt.Errorf("confirm that server %s is powered off: %w", stopped.server.ID, err)
	}
	if !f.gracePeriodExpired(node, &server) {
		return nil
	}
	err = f.writer.SetTaints(ctx, node, withOutOfServiceTaint(node))
	if apierrors.IsForbidden(err) {
		f.postpone(node)
		f.recordEvent(ctx, node, eventFailoverHeld,
			"The server is shut off, but the controller manager is not allowed to taint the node. Add the verb patch on nodes to its ClusterRole.")
		return nil
	}
	if err != nil {
		return fmt.Errorf("put node %s out of service: %w", node.Name, err)
	}
	meters.failovers.Inc()
	f.recordEvent(ctx, node, eventFailover,
		"Server %s has been shut off since %s. The node is out of service so that its pods and volumes move to other nodes. It returns to service when the server is started.",
		server.ID, server.Updated.Format(time.RFC3339))
	return nil
}

// keepsTaint reports whether the Node of this server must keep its out-of-service taint, because failover is enabled
// and the server is still stopped.
func (f *failover) keepsTaint(server *Server) bool {
	return f.gracePeriod > 0 && nodestate.ServerStopped(server.Status)
}

// pruneTimers drops the timers of the Nodes whose keys are not in the given set of existing Nodes.
func (f *failover) pruneTimers(keys map[string]bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.timers, func(key string, _ graceTimer) bool { return !keys[key] })
}
