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
	// grace is how long a server must be powered off. Without it, failover does nothing.
	grace   time.Duration
	started time.Time
	cloud   Cloud
	servers *sharedread.Value[*serverIndex]
	nodes   func() []*v1.Node
	writer  Writer
	event   func(ctx context.Context, node *v1.Node, e event, format string, args ...any)

	mu     sync.Mutex
	timers map[string]graceTimer // by Node key
}

// graceTimer is the grace period of one Node. It restarts when the server or the Ready condition changes, which also
// covers a start and a stop between two reads.
type graceTimer struct {
	serverUpdated, notReadySince time.Time
	due                          time.Time
}

// observe is called with each read of the server of a Node that is not Ready. It makes no call during the grace period.
func (f *failover) observe(ctx context.Context, node *v1.Node, server *Server) error {
	if f.grace <= 0 || !f.due(node, server) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	stopped := stoppedNode{node: node, server: server, observed: f.started.Before(server.Updated)}
	// A cached list is enough to decide against a failover, which is repeated for as long as a cluster is stopped.
	for _, maxAge := range []time.Duration{listCacheTTL, recheckAge} {
		listed, err := f.servers.Get(ctx, maxAge)
		if err != nil {
			return err
		}
		facts := stopped.facts(f.nodes(), listed, time.Now())
		decision := facts.decide(f.grace)
		if decision == failoverHold {
			f.event(ctx, node, eventFailoverHeld,
				"The server is shut off, but fewer than half of the workers are schedulable and have kept running since then, so its pods are not moved. "+
					"Start the server, or run kubectl taint nodes %s node.kubernetes.io/out-of-service=nodeshutdown:NoExecute.", node.Name)
		}
		if decision != failoverTaint {
			f.postpone(node)
			return nil
		}
	}
	return f.taint(ctx, stopped)
}

// due updates the Node's timer and reports whether it has expired.
func (f *failover) due(node *v1.Node, server *Server) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := nodeKey(node)
	if !canFailOver(node, server) {
		delete(f.timers, key)
		return false
	}
	timer := f.timers[key]
	if !timer.serverUpdated.Equal(server.Updated) || !timer.notReadySince.Equal(readinessChanged(node)) {
		timer = graceTimer{serverUpdated: server.Updated, notReadySince: readinessChanged(node), due: time.Now().Add(f.grace)}
		f.timers[key] = timer
	}
	return !time.Now().Before(timer.due)
}

// canFailOver reports whether both Kubernetes and Nova show the machine as off, and Nova would detach its volumes.
func canFailOver(node *v1.Node, server *Server) bool {
	if nodestate.OutOfService(node) || node.Spec.ProviderID == "" || server == nil {
		return false
	}
	return nodestate.Unreachable(node) && isPoweredOff(server) && !server.Locked
}

// postpone delays the next decision about the Node until there is a new list of servers.
func (f *failover) postpone(node *v1.Node) {
	f.mu.Lock()
	defer f.mu.Unlock()
	timer := f.timers[nodeKey(node)]
	timer.due = time.Now().Add(listCacheTTL)
	f.timers[nodeKey(node)] = timer
}

// taint reads the server once more and taints the Node. The write fails if the kubelet has reported in the meantime.
func (f *failover) taint(ctx context.Context, stopped stoppedNode) error {
	node := stopped.node
	server, err := f.cloud.Server(ctx, stopped.server.ID)
	if err != nil {
		return fmt.Errorf("confirm that server %s is powered off: %w", stopped.server.ID, err)
	}
	if !f.due(node, &server) {
		return nil
	}
	err = f.writer.SetTaints(ctx, node, withOutOfService(node))
	if apierrors.IsForbidden(err) {
		f.postpone(node)
		f.event(ctx, node, eventFailoverHeld,
			"The server is shut off, but the controller manager is not allowed to taint the node. Add the verb patch on nodes to its ClusterRole.")
		return nil
	}
	if err != nil {
		return fmt.Errorf("put node %s out of service: %w", node.Name, err)
	}
	meters.failovers.Inc()
	f.event(ctx, node, eventFailover,
		"Server %s has been shut off since %s. The node is out of service so that its pods and volumes move to other nodes. It returns to service when the server is started.",
		server.ID, server.Updated.Format(time.RFC3339))
	return nil
}

// keepsTaint reports whether the Node of this server stays out of service.
func (f *failover) keepsTaint(server *Server) bool {
	return f.grace > 0 && nodestate.ServerStopped(server.Status)
}

// retain drops the timers of all Nodes but those with these keys.
func (f *failover) retain(keys map[string]bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.timers, func(key string, _ graceTimer) bool { return !keys[key] })
}
