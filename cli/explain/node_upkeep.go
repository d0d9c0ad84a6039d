package explain

import (
	"context"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	"underlay/internal/nodestate"
)

// A node has no workloads while it joins, or after it was drained. Some of its checks then fail as a matter of course.

const (
	// joinTime is how long a node may take from its registration until it accepts pods.
	joinTime = 5 * time.Minute
	// maintenanceTime is how long a drained node may be down before that is reported as a fault.
	maintenanceTime = time.Hour
)

// isJoining reports whether the node is new, accepts no pods yet, and nothing shows that it will not.
func (f *nodeFacts) isJoining() bool {
	starting := nodestate.NotReady(f.node) && !nodestate.Unreachable(f.node)
	acceptsNoPods := f.uninitialized() || starting || nodestate.NetworkUnavailable(f.node)
	hindered := f.controllerStopped || f.routesDropped != "" || len(f.warnings.Value) > 0
	return acceptsNoPods && !hindered && f.now.Sub(f.node.CreationTimestamp.Time) < joinTime
}

// isKubeletRestarting reports whether a kubelet runs, and has only just declared its node not Ready. Its pods keep running.
func isKubeletRestarting(node *v1.Node, now time.Time) bool {
	ready := nodestate.ReadyCondition(node)
	return ready.Status == v1.ConditionFalse && now.Sub(ready.LastTransitionTime.Time) < startupGracePeriod
}

// isDrained reports whether a node is cordoned or about to be removed, and has neither volumes nor any pods but those that run
// on every node.
func (s *checker) isDrained(ctx context.Context, node *v1.Node) bool {
	if !node.Spec.Unschedulable && !nodestate.MarkedForRemoval(node) || len(node.Status.VolumesAttached) > 0 {
		return false
	}
	pods := s.snapshot.PodsOn(ctx, node.Name)
	return pods.Err == nil && !slices.ContainsFunc(lists.Pointers(pods.Value), func(pod *v1.Pod) bool {
		owner := metav1.GetControllerOf(pod)
		staysOnNode := owner != nil && (owner.Kind == "DaemonSet" || owner.Kind == KindNode)
		return isActive(pod) && !staysOnNode
	})
}

// allowForUpkeep changes the failed hops that are to be expected of a node that joins or was drained.
func (f *nodeFacts) allowForUpkeep(hops []Hop, drained bool) {
	stopped := nodestate.NotReady(f.node) || f.serverHop().State == Broken
	overdue := nodestate.NotReady(f.node) && f.now.Sub(nodestate.ReadyCondition(f.node).LastTransitionTime.Time) > maintenanceTime
	serverFailed := f.server() != nil && f.server().Status == "ERROR"
	for _, h := range lists.Pointers(hops) {
		ofMachine := slices.Contains([]string{hopServer, hopPort}, h.Hop)
		setUpByController := slices.Contains([]string{hopKubelet, hopAddresses, hopRoute, hopPairs, hopNetwork}, h.Hop)
		followsFromStop := h.State != Degraded && (ofMachine || setUpByController)
		switch {
		case !h.Faulty() && h.State != Affected:
		case setUpByController && f.isJoining():
			*h = waiting(h.Hop, h.Evidence+"; the node is joining")
		case !drained || !stopped || !followsFromStop:
		case overdue, serverFailed:
			h.lossless = true
		default:
			*h = waiting(h.Hop, h.Evidence+"; the node was drained")
		}
	}
}

// mayStillForward reports whether Kubernetes has lost sight of a node whose server and port show no fault. Such a node may
// hang, but it may also be cut off from only the API server.
func (f *nodeFacts) mayStillForward() bool {
	return !nodestate.Ready(f.node) && !f.cachedMachineHop().Faulty()
}
