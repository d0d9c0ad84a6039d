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

	"underlay/pkg/probe"
)

// role is the purpose of a probe pod. It is the value of roleLabel, and a part of the pod's name.
type role string

const (
	roleLabel = "app.kubernetes.io/component"

	// roleServer answers the requests of roleSender. roleAsker asks a server pod which requests have arrived. roleWriter
	// and roleReader write and read the file of the volume check.
	roleServer role = "server"
	roleSender role = "sender"
	roleAsker  role = "asker"
	roleWriter role = "writer"
	roleReader role = "reader"

	// roleHostSender is like roleSender, but runs on the host network.
	roleHostSender role = "host-sender"

	// roleFiller writes the data of the snapshot check, roleChanger overwrites it after the first snapshot, and
	// roleComparer compares a restored volume with the expected data.
	roleFiller   role = "filler"
	roleChanger  role = "changer"
	roleComparer role = "comparer"
)

const (
	// serverPort is the TCP and UDP port of the server pods.
	serverPort = 8080
	// probeTimeout is how long a probe tries to get one answer. maxProbeDuration is an upper bound for a probe's whole
	// task.
	probeTimeout     = 5 * time.Second
	maxProbeDuration = 20 * time.Second
	// probeUser is the UID that the probes run as. The controller manager's image uses the same UID.
	probeUser int64 = 65532
)

// podLifetime returns the time after which the pods end by themselves. It is longer than a run needs them.
func (r *run) podLifetime() time.Duration {
	lifetime := 4*(r.PodTimeout+maxProbeDuration) + time.Minute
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
func (r *run) newPod(podRole role, suffix string, target *node, task probe.Task) *v1.Pod {
	task.Run, task.Node, task.Timeout = cmp.Or(task.Run, r.scope.id), target.Name, cmp.Or(task.Timeout, probeTimeout)
	argument, _ := json.Marshal(task) // encoding a Task cannot fail
	image := r.Images[target.imageIndex]
	return &v1.Pod{
		ObjectMeta: r.podMeta(podRole, suffix),
		Spec: v1.PodSpec{
			NodeName:                      target.Name,
			Tolerations:                   []v1.Toleration{{Operator: v1.TolerationOpExists}},
			RestartPolicy:                 v1.RestartPolicyNever,
			ActiveDeadlineSeconds:         new(int64(r.podLifetime().Seconds())),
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

func (r *run) podMeta(podRole role, suffix string) metav1.ObjectMeta {
	meta := r.objectMeta(r.scope.objectName(string(podRole) + suffix))
	meta.Labels[roleLabel] = string(podRole)
	return meta
}

// CheckOverrides returns an error if Overrides is not a valid patch for a pod.
func (o *Options) CheckOverrides() error {
	_, err := o.applyOverrides(&v1.Pod{})
	return err
}

// applyOverrides returns the pod with Overrides applied. Overrides cannot change the name and the labels by which the run
// finds the pod.
func (o *Options) applyOverrides(pod *v1.Pod) (*v1.Pod, error) {
	if len(o.Overrides) == 0 {
		return pod, nil
	}
	original, _ := json.Marshal(pod) // encoding a Pod cannot fail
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
	pod, err := r.applyOverrides(pod)
	if err != nil {
		return err
	}
	_, err = createWithRetry(ctx, r.Kubernetes.CoreV1().Pods(r.scope.namespace).Create, pod)
	return err
}

// listPods returns the run's pods of a role, by name. It returns nil after an error, because its callers poll and the
// next call may succeed.
func (r *run) listPods(ctx context.Context, podRole role) map[string]*v1.Pod {
	list, err := r.Kubernetes.CoreV1().Pods(r.scope.namespace).List(ctx, metav1.ListOptions{LabelSelector: r.scope.podLabels(podRole).String()})
	if err != nil {
		return nil
	}
	pods := map[string]*v1.Pod{}
	for i := range list.Items {
		pods[list.Items[i].Name] = &list.Items[i]
	}
	return pods
}

// probeContainerStatus returns the status of the probe's container, and ignores any containers that a webhook has added.
func probeContainerStatus(pod *v1.Pod) v1.ContainerStatus {
	for _, status := range pod.Status.ContainerStatuses {
		if status.Name == "probe" {
			return status
		}
	}
	return v1.ContainerStatus{}
}

// probeEnded reports whether the probe has ended, or will never start.
func probeEnded(pod *v1.Pod) bool {
	return pod.Status.Phase == v1.PodFailed || probeContainerStatus(pod).State.Terminated != nil
}

// resultOf returns the result of a probe that has ended.
func resultOf(pod *v1.Pod) (*probe.Result, error) {
	end := probeContainerStatus(pod).State.Terminated
	if end == nil || end.ExitCode != 0 {
		return nil, fmt.Errorf("the probe failed: %s", describePodState(pod))
	}
	result := &probe.Result{}
	if err := json.Unmarshal([]byte(end.Message), result); err != nil {
		return nil, fmt.Errorf("read the probe's result: %w", err)
	}
	return result, nil
}

// describePodState explains, for a message, why a pod has not started or has not succeeded.
func describePodState(pod *v1.Pod) string {
	switch state := probeContainerStatus(pod).State; {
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

// latestWarnings returns the message of the latest Warning event for each object in the run's namespace, by the object's
// name. It returns nil if the events cannot be read.
func (r *run) latestWarnings(ctx context.Context) map[string]string {
	// A kubelet without a cluster DNS starts the pod anyway, and the endpoints controller retries after a conflict.
	harmless := []string{"MissingClusterDNS", "FailedToCreateEndpoint", "FailedToUpdateEndpoint"}
	return r.latestWarningsIn(ctx, r.scope.namespace, func(reason string) bool { return !slices.Contains(harmless, reason) })
}

// latestWarningsIn is like latestWarnings for any namespace, and considers only the events for which
// include(event.Reason) is true.
func (r *run) latestWarningsIn(ctx context.Context, namespace string, include func(reason string) bool) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	list, err := r.Kubernetes.CoreV1().Events(namespace).List(ctx, metav1.ListOptions{FieldSelector: "type=" + v1.EventTypeWarning})
	if err != nil {
		return nil
	}
	slices.SortStableFunc(list.Items, func(a, b v1.Event) int { return a.LastTimestamp.Compare(b.LastTimestamp.Time) })
	latest := map[string]string{}
	for i := range list.Items {
		if event := &list.Items[i]; include(event.Reason) {
			latest[event.InvolvedObject.Name] = event.Message
		}
	}
	return latest
}
