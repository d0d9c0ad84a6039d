package migration

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/nodestate"
)

// Rollout is the rollout status of a workload's Pods.
type Rollout struct {
	// Total is the desired number of Pods, New the number with the current template, Ready the number of those that are
	// ready, and Old the number still to be replaced.
	Total, New, Ready, Old int32
	// Done is true if all Pods are new and ready, except those on nodes that are not ready.
	Done bool
	// Absent are nodes that are not ready: their Pods are not waited for.
	Absent []string
	// Failure is what keeps a new Pod from running, where waiting does not help.
	Failure *Failure
	// WaitingReason is what a new Pod waits for, in the words of Kubernetes.
	WaitingReason string
	// StartedAt is when the first new Pod was created, by the API server's clock.
	StartedAt time.Time
}

// Failure is a Pod that does not run.
type Failure struct {
	Pod, Reason string
	// Log are the last lines of the container.
	Log []string
}

// logLines is how much of a log is shown.
const logLines = 15

// crashes is how often a new container may exit before it is considered failed. One exit may be caused by a port that
// the old container still holds.
const crashes = 2

// Rollout returns the rollout status of the workload's Pods.
func (w *Workload) Rollout(ctx context.Context, client kubernetes.Interface) (Rollout, error) {
	r := Rollout{Total: w.Wanted}
	selector, err := metav1.LabelSelectorAsSelector(w.Selector)
	if err != nil {
		return r, fmt.Errorf("read the selector of %s: %w", w, err)
	}
	pods, err := client.CoreV1().Pods(w.Meta.Namespace).List(ctx, metav1.ListOptions{LabelSelector: selector.String()})
	if err != nil {
		return r, fmt.Errorf("list the Pods of %s: %w", w, err)
	}
	absent, err := absentNodes(ctx, client)
	if err != nil {
		return r, err
	}
	label, revision, err := w.revision(ctx, client)
	if err != nil {
		return r, err
	}
	missing := int32(0)
	for i := range pods.Items {
		pod := &pods.Items[i]
		switch {
		case pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed:
		case absent[pod.Spec.NodeName]:
			r.Absent = append(r.Absent, pod.Spec.NodeName)
			missing++
		case pod.DeletionTimestamp != nil, !w.observed, pod.Labels[label] != revision:
			r.Old++
		default:
			r.New++
			if r.StartedAt.IsZero() || pod.CreationTimestamp.Time.Before(r.StartedAt) {
				r.StartedAt = pod.CreationTimestamp.Time
			}
			if ready(pod) {
				r.Ready++
			}
			w.inspectPod(ctx, client, pod, &r)
		}
	}
	slices.Sort(r.Absent)
	r.Absent = slices.Compact(r.Absent)
	r.Done = w.observed && r.Old == 0 && r.Ready >= max(r.Total-missing, 1) && r.Failure == nil
	return r, nil
}

// revision is the label, with its value, by which Kubernetes tells the Pods of the present
// template from older ones. The images of Pods do not: an admission webhook may write others.
func (w *Workload) revision(ctx context.Context, client kubernetes.Interface) (label, value string, err error) {
	selector := metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(w.Selector)}
	newest := int64(-1)
	switch w.Kind {
	case Deployment:
		label = appsv1.DefaultDeploymentUniqueLabelKey
		sets, err := client.AppsV1().ReplicaSets(w.Meta.Namespace).List(ctx, selector)
		if err != nil {
			return "", "", fmt.Errorf("list the ReplicaSets of %s: %w", w, err)
		}
		for i := range sets.Items {
			number, _ := strconv.ParseInt(sets.Items[i].Annotations["deployment.kubernetes.io/revision"], 10, 64) // 0 for none
			if metav1.IsControlledBy(&sets.Items[i], &w.Meta) && number > newest {
				newest, value = number, sets.Items[i].Labels[label]
			}
		}
	default:
		label = appsv1.ControllerRevisionHashLabelKey
		revisions, err := client.AppsV1().ControllerRevisions(w.Meta.Namespace).List(ctx, selector)
		if err != nil {
			return "", "", fmt.Errorf("list the revisions of %s: %w", w, err)
		}
		for i := range revisions.Items {
			one := &revisions.Items[i]
			if metav1.IsControlledBy(one, &w.Meta) && one.Revision > newest {
				newest, value = one.Revision, one.Labels[label]
				if w.Kind == StatefulSet {
					value = one.Name
				}
			}
		}
	}
	return label, value, nil
}

func ready(pod *v1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == v1.PodReady && c.Status == v1.ConditionTrue })
}

// absentNodes are those whose kubelet does not report.
func absentNodes(ctx context.Context, client kubernetes.Interface) (map[string]bool, error) {
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	absent := map[string]bool{}
	for _, node := range nodes.Items {
		absent[node.Name] = nodestate.Unreachable(&node)
	}
	return absent, nil
}

// fatalReasons are waiting reasons that are not expected to resolve with time.
var fatalReasons = []string{"CrashLoopBackOff", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "CreateContainerError", "RunContainerError"}

// inspectPod finds what a new Pod waits for, or why it fails.
func (w *Workload) inspectPod(ctx context.Context, client kubernetes.Interface, pod *v1.Pod, r *Rollout) {
	for _, c := range pod.Status.Conditions {
		if c.Type == v1.PodScheduled && c.Status == v1.ConditionFalse {
			r.WaitingReason = pod.Name + ": " + cmp.Or(c.Message, c.Reason)
		}
	}
	for _, at := range w.Containers {
		name := w.Pod.Containers[at].Name
		i := slices.IndexFunc(pod.Status.ContainerStatuses, func(s v1.ContainerStatus) bool { return s.Name == name })
		if i < 0 {
			continue
		}
		status := &pod.Status.ContainerStatuses[i]
		reason := ""
		if waiting := status.State.Waiting; waiting != nil {
			reason = waiting.Reason
			if waiting.Message != "" {
				reason += ": " + waiting.Message
			}
			r.WaitingReason = pod.Name + ": " + reason
		}
		ended := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
		if ended != nil {
			reason = strings.TrimPrefix(fmt.Sprintf("%s; it ended with exit code %d", reason, ended.ExitCode), "; ")
		}
		if status.RestartCount < crashes && (status.State.Waiting == nil || !slices.Contains(fatalReasons, status.State.Waiting.Reason)) || r.Failure != nil {
			continue
		}
		r.Failure = &Failure{Pod: pod.Name, Reason: reason, Log: tail(ctx, client, pod, name, status.State.Running == nil && ended != nil && status.RestartCount > 0)}
	}
}

// tail reads the end of a container's log; nothing where there is none.
func tail(ctx context.Context, client kubernetes.Interface, pod *v1.Pod, container string, previous bool) []string {
	lines := int64(logLines)
	read := func(previous bool) string {
		stream, err := client.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, &v1.PodLogOptions{Container: container, TailLines: &lines, Previous: previous}).Stream(ctx)
		if err != nil {
			return ""
		}
		defer func() { _ = stream.Close() }()
		text, _ := io.ReadAll(io.LimitReader(stream, 1<<16)) // what there is of it helps
		return strings.TrimSpace(string(text))
	}
	text := read(previous)
	if text == "" && previous {
		text = read(false)
	}
	if text == "" {
		return nil
	}
	return strings.Split(text, "\n")
}
