package explain

import (
	"context"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"

	"underlay/cli/migration"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// withTaints extends the cause of a broken hop with the taints that keep the program's pods off all nodes. The
// scheduler's message may not name these taints, and a DaemonSet does not even create a pod for such a node.
func (s *checker) withTaints(ctx context.Context, p program, h Hop) Hop {
	pod := s.unscheduledPod(ctx, p)
	if pod == nil {
		return h
	}
	if taints := blockingTaints(ctx, pod, s.snapshot.Nodes(ctx).Value); len(taints) > 0 {
		h.Cause = "Every node that the pod selects has a taint that it does not tolerate: " + strings.Join(taints, ", ") + ". " + h.Cause
		h.Fix = append(h.Fix, string(text.Commandf("# if the pod should run there, add a toleration to %s or to its Helm values", p.kindAndName())))
	}
	return h
}

// unscheduledPod returns an unscheduled pod of a program that has no ready pod, or nil. For a DaemonSet that matches no
// node, it returns the pod that the DaemonSet would create.
func (s *checker) unscheduledPod(ctx context.Context, p program) *v1.Pod {
	switch w := p.workload; {
	case w == nil || w.Ready > 0:
		return nil
	case w.Kind == migration.DaemonSet && w.Wanted == 0:
		return daemonPod(&w.Pod)
	}
	if pod := worstUnreadyPod(s.podsOf(ctx, p).Value); pod != nil && pod.Spec.NodeName == "" {
		return pod
	}
	return nil
}

// daemonPod returns a pod with the tolerations that the DaemonSet controller adds to its template.
func daemonPod(template *v1.PodSpec) *v1.Pod {
	pod := &v1.Pod{Spec: *template.DeepCopy()}
	tolerate := func(effect v1.TaintEffect, keys ...string) {
		for _, key := range keys {
			pod.Spec.Tolerations = append(pod.Spec.Tolerations, v1.Toleration{Key: key, Operator: v1.TolerationOpExists, Effect: effect})
		}
	}
	tolerate(v1.TaintEffectNoExecute, v1.TaintNodeNotReady, v1.TaintNodeUnreachable)
	tolerate(v1.TaintEffectNoSchedule, v1.TaintNodeDiskPressure, v1.TaintNodeMemoryPressure, v1.TaintNodePIDPressure, v1.TaintNodeUnschedulable)
	if template.HostNetwork {
		tolerate(v1.TaintEffectNoSchedule, v1.TaintNodeNetworkUnavailable)
	}
	return pod
}

// blockingTaints returns the taints that the pod does not tolerate on the nodes that it selects. It returns nil if the
// pod tolerates all taints of at least one such node.
func blockingTaints(ctx context.Context, pod *v1.Pod, nodes []v1.Node) []string {
	affinity, all := nodeaffinity.GetRequiredNodeAffinity(pod), sets.New[string]()
	for _, node := range lists.Pointers(nodes) {
		if selected, err := affinity.Match(node); err != nil || !selected {
			continue
		}
		blocking := slices.DeleteFunc(slices.Clone(node.Spec.Taints), func(t v1.Taint) bool {
			return t.Effect == v1.TaintEffectPreferNoSchedule || scheduling.TolerationsTolerateTaint(klog.FromContext(ctx), pod.Spec.Tolerations, &t, true)
		})
		if len(blocking) == 0 {
			return nil
		}
		for _, taint := range blocking {
			all.Insert(taint.ToString())
		}
	}
	return sets.List(all)
}
