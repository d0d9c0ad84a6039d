package explain

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/nodestate"
)

const hopDriver = "CSI driver"

// driverHop checks whether the CSI controller runs, and the node plugin on a node, or for "" on each. Pods are read only
// if their workload lacks ready ones.
func (s *tracer) driverHop(ctx context.Context, node string) Hop {
	return s.driverOn.Get(node, func() Hop {
		return worst(s.driverRuns.get(func() Hop { return s.driverControllerHop(ctx) }), s.nodePluginHop(ctx, node)).asWarning()
	})
}

func (s *tracer) driverControllerHop(ctx context.Context) Hop {
	p := s.driverController()
	if h := s.startupHop(ctx, hopDriver, p, driverStopped); h.cannotStart {
		return h
	}
	switch w := p.workload; {
	case w == nil:
		return unchecked(hopDriver, "no CSI controller pod was found")
	case w.Ready > 0:
		return ok(hopDriver, fmt.Sprintf("%d of %d controller pods ready", w.Ready, w.Wanted))
	case w.Wanted == 0:
		return broken(hopDriver, w.String()+" has no pods", driverStopped, p.start()...)
	}
	pods := s.podsOf(ctx, p)
	switch pod := worstPod(pods.Value); {
	case pods.Err != nil:
		return unread(hopDriver, pods.Err)
	case first(pods.Value, podReady) != nil: // the workload's status follows
		return ok(hopDriver, "the controller is ready")
	case pod != nil:
		return s.driverPodHop(pod, driverStopped)
	case s.now.Sub(p.workload.Meta.CreationTimestamp.Time) < startTime:
		return waiting(hopDriver, p.workload.String()+" was just created")
	}
	return broken(hopDriver, p.workload.String()+" has no pods", driverStopped, p.describe(), p.pods())
}

func (s *tracer) nodePluginHop(ctx context.Context, node string) Hop {
	const effect = "The CSI node plugin is not ready, so its node cannot mount or unmount volumes. Mounted volumes keep working."
	p := s.driverNode()
	if p.workload == nil {
		return ok(hopDriver)
	}
	healthy := ok(hopDriver, fmt.Sprintf("%d of %d node plugins ready", p.workload.Ready, p.workload.Wanted))
	if p.workload.Ready >= p.workload.Wanted {
		return healthy
	}
	pods := where(s.podsOf(ctx, p), func(pod *v1.Pod) bool { return node == "" || pod.Spec.NodeName == node })
	pods = where(pods, func(pod *v1.Pod) bool { // a node that is down has a path of its own
		host := s.read.Node(ctx, pod.Spec.NodeName).Value
		return host == nil || nodestate.Ready(host)
	})
	switch pod := worstPod(pods.Value); {
	case pods.Err != nil:
		return unread(hopDriver, pods.Err)
	case pod != nil:
		return s.driverPodHop(pod, effect)
	}
	return healthy
}

// driverPodHop is the hop of a pod that is not ready.
func (s *tracer) driverPodHop(pod *v1.Pod, effect string) Hop {
	trouble := troubleOf(pod)
	evidence := pod.Name + " " + trouble.evidence
	if !trouble.own && s.now.Sub(pod.CreationTimestamp.Time) < startTime {
		return waiting(hopDriver, evidence)
	}
	return broken(hopDriver, evidence, effect+" "+trouble.cause, trouble.fix...)
}

// podsOf returns the pods of a program, or none if it has no labels that select them.
func (s *tracer) podsOf(ctx context.Context, p program) result[[]v1.Pod] {
	labels := p.workload.Meta.Labels
	if p.workload.Selector != nil {
		labels = p.workload.Selector.MatchLabels
	}
	if len(labels) == 0 {
		return result[[]v1.Pod]{}
	}
	return s.read.Pods(ctx, p.workload.Meta.Namespace, labels)
}

// wantsDriver reports whether the cluster should have pods of the CSI controller.
func (r *Reader) wantsDriver() bool {
	w := r.driverController().workload
	return w != nil && w.Wanted > 0
}
