package verify

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"underlay/pkg/verify/probe"
)

// role is what a pod is for. It is a label, and begins the pod's name.
type role string

const (
	roleLabel = "app.kubernetes.io/component"

	roleServer role = "server"
	roleSender role = "sender"
	roleAsker  role = "asker"
	roleWriter role = "writer"
	roleReader role = "reader"

	roleFiller   role = "filler"
	roleChanger  role = "changer"
	roleComparer role = "comparer"
)

const (
	// serverPort is where servers answer.
	serverPort = 8080
	// probeTimeout is how long a probe tries to get an answer, and probeTime more than it can take in all.
	probeTimeout = 5 * time.Second
	probeTime    = 20 * time.Second
	// probeUser is the user of the controller manager's image.
	probeUser int64 = 65532
)

// lifetime is longer than a run needs its pods. They end by themselves after it.
func (r *run) lifetime() time.Duration {
	lifetime := 3*(r.PodTimeout+probeTime) + time.Minute
	if r.DNS {
		lifetime += r.PodTimeout
	}
	if r.Balancer || r.Volume {
		lifetime += r.Timeout + servingTimeout
	}
	return lifetime
}

// newPod returns a pod that passes the Pod Security Standard "restricted". It bypasses the scheduler, so that
// it also runs on a node that is cordoned or tainted.
func (r *run) newPod(as role, suffix string, on *node, task probe.Task) *v1.Pod {
	task.Run, task.Node, task.Timeout = cmp.Or(task.Run, r.scope.id), on.Name, cmp.Or(task.Timeout, probeTimeout)
	argument, _ := json.Marshal(task) // a Task has nothing that fails
	image := r.Images[on.image]
	return &v1.Pod{
		ObjectMeta: r.podMeta(as, suffix),
		Spec: v1.PodSpec{
			NodeName:                      on.Name,
			Tolerations:                   []v1.Toleration{{Operator: v1.TolerationOpExists}},
			RestartPolicy:                 v1.RestartPolicyNever,
			ActiveDeadlineSeconds:         new(int64(r.lifetime().Seconds())),
			TerminationGracePeriodSeconds: new(int64(1)),
			ServiceAccountName:            r.scope.accountName(),
			AutomountServiceAccountToken:  new(false),
			EnableServiceLinks:            new(false),
			ImagePullSecrets:              r.pullSecrets,
			SecurityContext: &v1.PodSecurityContext{
				RunAsNonRoot: new(true), RunAsUser: new(probeUser), RunAsGroup: new(probeUser), FSGroup: new(probeUser),
				SeccompProfile: &v1.SeccompProfile{Type: v1.SeccompProfileTypeRuntimeDefault},
			},
			Containers: []v1.Container{{
				Name: "probe", Image: image.Name, ImagePullPolicy: image.PullPolicy,
				Command:                  []string{image.Program, probe.Flag, string(argument)},
				TerminationMessagePath:   probe.MessagePath,
				TerminationMessagePolicy: v1.TerminationMessageFallbackToLogsOnError,
				Resources:                r.resources(),
				SecurityContext: &v1.SecurityContext{
					AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
					Capabilities: &v1.Capabilities{Drop: []v1.Capability{"ALL"}},
				},
			}},
		},
	}
}

func (r *run) podMeta(as role, suffix string) metav1.ObjectMeta {
	meta := r.objectMeta(r.scope.objectName(string(as) + suffix))
	meta.Labels[roleLabel] = string(as)
	return meta
}

// CheckOverrides returns an error if Overrides is no patch for a pod.
func (o *Options) CheckOverrides() error {
	_, err := o.overridden(&v1.Pod{})
	return err
}

// overridden returns the pod with the overrides. They cannot change the name and the labels by which the run finds it.
func (o *Options) overridden(pod *v1.Pod) (*v1.Pod, error) {
	if len(o.Overrides) == 0 {
		return pod, nil
	}
	original, _ := json.Marshal(pod) // a Pod has nothing that fails
	patched, err := strategicpatch.StrategicMergePatch(original, o.Overrides, &v1.Pod{})
	if err != nil {
		return nil, fmt.Errorf("apply --overrides: %w", err)
	}
	changed := &v1.Pod{}
	decoder := json.NewDecoder(bytes.NewReader(patched))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(changed); err != nil {
		return nil, fmt.Errorf("apply --overrides: %w", err)
	}
	changed.Name = pod.Name
	changed.Labels = labels.Merge(changed.Labels, pod.Labels)
	return changed, nil
}

func (r *run) createPod(ctx context.Context, pod *v1.Pod) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	pod, err := r.overridden(pod)
	if err != nil {
		return err
	}
	_, err = create(ctx, r.Kubernetes.CoreV1().Pods(r.scope.namespace).Create, pod)
	return err
}

// listPods returns the pods of a role by their names; none after an error, which the next call may not have.
func (r *run) listPods(ctx context.Context, as role) map[string]*v1.Pod {
	list, err := r.Kubernetes.CoreV1().Pods(r.scope.namespace).List(ctx, metav1.ListOptions{LabelSelector: r.scope.podLabels(as).String()})
	if err != nil {
		return nil
	}
	pods := map[string]*v1.Pod{}
	for i := range list.Items {
		pods[list.Items[i].Name] = &list.Items[i]
	}
	return pods
}

// containerOf returns the state of the probe, whatever containers a webhook has added.
func containerOf(pod *v1.Pod) v1.ContainerStatus {
	for _, status := range pod.Status.ContainerStatuses {
		if status.Name == "probe" {
			return status
		}
	}
	return v1.ContainerStatus{}
}

// ended reports whether the probe has ended, or will never start.
func ended(pod *v1.Pod) bool {
	return pod.Status.Phase == v1.PodFailed || containerOf(pod).State.Terminated != nil
}

// resultOf returns the result of a probe that has ended.
func resultOf(pod *v1.Pod) (*probe.Result, error) {
	end := containerOf(pod).State.Terminated
	if end == nil || end.ExitCode != 0 {
		return nil, fmt.Errorf("the probe failed: %s", describe(pod))
	}
	result := &probe.Result{}
	if err := json.Unmarshal([]byte(end.Message), result); err != nil {
		return nil, fmt.Errorf("read the probe's result: %w", err)
	}
	return result, nil
}

// describe says why a pod is not where it should be.
func describe(pod *v1.Pod) string {
	switch state := containerOf(pod).State; {
	case pod.Status.Message != "":
		return pod.Status.Message
	case state.Terminated != nil:
		lines := strings.Split(strings.TrimSpace(state.Terminated.Message), "\n")
		return strings.TrimSuffix(fmt.Sprintf("exit code %d, %s: %s", state.Terminated.ExitCode, state.Terminated.Reason, lines[len(lines)-1]), ": ")
	case state.Waiting != nil:
		return strings.TrimSuffix(state.Waiting.Reason+": "+state.Waiting.Message, ": ")
	case state.Running != nil:
		return "it is still running"
	}
	return "no kubelet has started it"
}

// warnings returns the latest warning about each object of the namespace, by its name; none if they cannot be read.
func (r *run) warnings(ctx context.Context) map[string]string {
	// A kubelet without a cluster DNS says so of every pod, and starts it.
	return r.warningsIn(ctx, r.scope.namespace, func(reason string) bool { return reason != "MissingClusterDNS" })
}

// warningsIn is warnings for any namespace, and for some reasons.
func (r *run) warningsIn(ctx context.Context, namespace string, wanted func(reason string) bool) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	list, err := r.Kubernetes.CoreV1().Events(namespace).List(ctx, metav1.ListOptions{FieldSelector: "type=" + v1.EventTypeWarning})
	if err != nil {
		return nil
	}
	slices.SortStableFunc(list.Items, func(a, b v1.Event) int { return a.LastTimestamp.Compare(b.LastTimestamp.Time) })
	latest := map[string]string{}
	for i := range list.Items {
		if event := &list.Items[i]; wanted(event.Reason) {
			latest[event.InvolvedObject.Name] = event.Message
		}
	}
	return latest
}
