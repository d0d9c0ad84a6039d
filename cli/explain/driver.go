package explain

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/nodestate"
)

const hopDriver = "CSI driver"

// driverHop checks whether the CSI controller and the node plugin on the given node are running. If node is "", it
// checks the plugins on all nodes. It reads pods only if their workload has too few ready replicas.
func (s *checker) driverHop(ctx context.Context, node string) Hop {
	return s.driverResultByNode.Get(node, func() Hop {
		return mergeWorst(s.driverControllerResult.get(func() Hop { return s.driverControllerHop(ctx) }), s.nodePluginHop(ctx, node)).asWarning()
	})
}

func (s *checker) driverControllerHop(ctx context.Context) Hop {
	p := s.driverController()
	if h := s.startupHop(ctx, hopDriver, p, causeDriverStopped); h.cannotStart {
		return h
	}
	switch w := p.workload; {
	case w == nil:
		return unchecked(hopDriver, "no CSI controller pod was found")
	case w.Ready > 0:
		return ok(hopDriver, fmt.Sprintf("%d of %d controller pods ready", w.Ready, w.Wanted))
	case w.Wanted == 0:
		return broken(hopDriver, w.String()+" has no pods", causeDriverStopped, p.startCommands()...)
	}
	pods := s.podsOf(ctx, p)
	switch pod := worstUnreadyPod(pods.Value); {
	case pods.Err != nil:
		return unknownUnlessDenied(hopDriver, pods.Err)
	case first(pods.Value, podReady) != nil: // the workload's status lags behind its pods
		return ok(hopDriver, "the controller is ready")
	case pod != nil:
		return s.driverPodHop(pod, causeDriverStopped)
	case s.now.Sub(p.workload.Meta.CreationTimestamp.Time) < startupGracePeriod:
		return waiting(hopDriver, p.workload.String()+" was just created")
	}
	return broken(hopDriver, p.workload.String()+" has no pods", causeDriverStopped, p.describeCommand(), p.listPodsCommand())
}

func (s *checker) nodePluginHop(ctx context.Context, node string) Hop {
	const effect = "The CSI node plugin is not ready, so its node cannot mount or unmount volumes. Mounted volumes keep working."
	p := s.driverNodePlugin()
	if p.workload == nil {
		return ok(hopDriver)
	}
	healthy := ok(hopDriver, fmt.Sprintf("%d of %d node plugins ready", p.workload.Ready, p.workload.Wanted))
	if p.workload.Ready >= p.workload.Wanted {
		return healthy
	}
	pods := filterResult(s.podsOf(ctx, p), func(pod *v1.Pod) bool { return node == "" || pod.Spec.NodeName == node })
	pods = filterResult(pods, func(pod *v1.Pod) bool { // a node that is not Ready is reported separately
		host := s.snapshot.Node(ctx, pod.Spec.NodeName).Value
		return host == nil || nodestate.Ready(host)
	})
	switch pod := worstUnreadyPod(pods.Value); {
	case pods.Err != nil:
		return unknownUnlessDenied(hopDriver, pods.Err)
	case pod != nil:
		return s.driverPodHop(pod, effect)
	}
	return healthy
}

// driverPodHop returns the hop for a pod of the CSI driver that is not ready. effect describes the consequence for
// volumes.
func (s *checker) driverPodHop(pod *v1.Pod, effect string) Hop {
	trouble := podProblemOf(pod)
	evidence := pod.Name + " " + trouble.evidence
	if !trouble.inPod && s.now.Sub(pod.CreationTimestamp.Time) < startupGracePeriod {
		return waiting(hopDriver, evidence)
	}
	return broken(hopDriver, evidence, effect+" "+trouble.cause, trouble.fix...)
}

// podsOf returns the pods of a program, or none if it has no labels that select them.
func (s *checker) podsOf(ctx context.Context, p program) result[[]v1.Pod] {
	labels := p.workload.Meta.Labels
	if p.workload.Selector != nil {
		labels = p.workload.Selector.MatchLabels
	}
	if len(labels) == 0 {
		return result[[]v1.Pod]{}
	}
	return s.snapshot.Pods(ctx, p.workload.Meta.Namespace, labels)
}

// expectsDriverPods reports whether the cluster should have pods of the CSI controller.
func (r *Reader) expectsDriverPods() bool {
	w := r.driverController().workload
	return w != nil && w.Wanted > 0
}
