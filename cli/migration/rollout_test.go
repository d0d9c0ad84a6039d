package migration_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"underlay/cli/migration"
	"underlay/internal/testing/kubetest"
)

// nodes are a, which reports, and lost, which does not.
func nodes() []runtime.Object {
	var all []runtime.Object
	for name, status := range map[string]v1.ConditionStatus{"a": v1.ConditionTrue, "lost": v1.ConditionUnknown} {
		all = append(all, &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: v1.NodeStatus{Conditions: []v1.NodeCondition{{Type: v1.NodeReady, Status: status}}}})
	}
	return all
}

// revisions are what Kubernetes keeps of a workload's templates: "new" is the present one.
func revisions(kind string) []runtime.Object {
	controller := true
	var all []runtime.Object
	for i, name := range []string{"old", "new", "foreign"} {
		meta := metav1.ObjectMeta{
			Namespace: "cloud", Name: name, Labels: map[string]string{"app": "it", "pod-template-hash": name, "controller-revision-hash": name},
			Annotations:     map[string]string{"deployment.kubernetes.io/revision": strconv.Itoa(i + 9)},
			OwnerReferences: []metav1.OwnerReference{{Kind: kind, Name: "it", UID: "it", Controller: &controller}},
		}
		if name == "foreign" {
			meta.OwnerReferences[0].UID = "another"
		}
		switch kind {
		case migration.Deployment:
			all = append(all, &appsv1.ReplicaSet{ObjectMeta: meta})
			continue
		case migration.StatefulSet:
			delete(meta.Labels, "controller-revision-hash") // its Pods have the revision's name
		}
		all = append(all, &appsv1.ControllerRevision{ObjectMeta: meta, Revision: int64(i + 9)})
	}
	return all
}

// podOf is a Pod of a revision, with the state of its second container.
func podOf(name, revision, node string, status v1.ContainerStatus, isReady v1.ConditionStatus) *v1.Pod {
	controller := true
	status.Name = "it"
	return &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "cloud", Name: name, CreationTimestamp: metav1.Unix(1000, 0),
			Labels:          map[string]string{"app": "it", "pod-template-hash": revision, "controller-revision-hash": revision},
			OwnerReferences: []metav1.OwnerReference{{Kind: migration.DaemonSet, Controller: &controller}},
		},
		Spec: v1.PodSpec{NodeName: node},
		Status: v1.PodStatus{
			Conditions:        []v1.PodCondition{{Type: v1.PodReady, Status: isReady}},
			ContainerStatuses: []v1.ContainerStatus{{Name: "proxy", RestartCount: 9}, status},
		},
	}
}

func waits(reason, message string) v1.ContainerStatus {
	return v1.ContainerStatus{State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: reason, Message: message}}}
}

// TestRollout_Complete: all Pods are of the present template and ready, but for those on nodes that
// do not report.
func TestRollout_Complete(t *testing.T) {
	works, good := v1.ContainerStatus{State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}}, v1.ConditionTrue
	crashed := waits("CrashLoopBackOff", "back-off 10s")
	crashed.RestartCount = 1
	crashed.LastTerminationState.Terminated = &v1.ContainerStateTerminated{ExitCode: 2}
	unscheduled := podOf("two", "new", "", v1.ContainerStatus{}, v1.ConditionFalse)
	unscheduled.Status.Conditions = append(unscheduled.Status.Conditions, v1.PodCondition{Type: v1.PodScheduled, Status: v1.ConditionFalse, Reason: "Unschedulable", Message: "0/2 nodes are available"})
	leaving := podOf("three", "new", "a", works, good)
	leaving.DeletionTimestamp, leaving.Finalizers = &metav1.Time{Time: time.Unix(2000, 0)}, []string{"example.org/x"}
	ended := podOf("three", "old", "a", works, v1.ConditionFalse)
	ended.Status.Phase = v1.PodFailed
	for name, tc := range map[string]struct {
		pods       []*v1.Pod
		ready, old int32
		done       bool
		absent     []string
		waits      string
		failure    string
	}{
		"all are new":         {pods: []*v1.Pod{podOf("one", "new", "a", works, good), podOf("two", "new", "a", works, good), ended}, ready: 2, done: true},
		"one is old":          {pods: []*v1.Pod{podOf("one", "new", "a", works, good), podOf("two", "old", "a", works, good)}, ready: 1, old: 1},
		"an old one leaves":   {pods: []*v1.Pod{podOf("one", "new", "a", works, good), podOf("two", "new", "a", works, good), leaving}, ready: 2, old: 1},
		"a node is absent":    {pods: []*v1.Pod{podOf("one", "new", "a", works, good), podOf("two", "old", "lost", works, good)}, ready: 1, done: true, absent: []string{"lost"}},
		"all nodes are":       {pods: []*v1.Pod{podOf("one", "old", "lost", works, good), podOf("two", "old", "lost", works, good)}, absent: []string{"lost"}},
		"one has no node":     {pods: []*v1.Pod{podOf("one", "new", "a", works, good), unscheduled}, ready: 1, waits: "two: 0/2 nodes are available"},
		"an image is pulled":  {pods: []*v1.Pod{podOf("one", "new", "a", waits("ContainerCreating", ""), v1.ConditionFalse)}, waits: "one: ContainerCreating"},
		"an image is missing": {pods: []*v1.Pod{podOf("one", "new", "a", waits("ImagePullBackOff", "not found"), v1.ConditionFalse)}, waits: "one: ImagePullBackOff: not found", failure: "ImagePullBackOff: not found"},
		"one crashes": {
			pods:  []*v1.Pod{podOf("one", "new", "a", works, good), podOf("two", "new", "a", crashed, v1.ConditionFalse)},
			ready: 1, waits: "two: CrashLoopBackOff: back-off 10s", failure: "CrashLoopBackOff: back-off 10s; it ended with exit code 2",
		},
		"an old one crashes": {pods: []*v1.Pod{podOf("one", "old", "a", crashed, v1.ConditionFalse)}, old: 1},
	} {
		for _, kind := range []string{migration.DaemonSet, migration.Deployment, migration.StatefulSet} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				objects := slices.Concat(nodes(), revisions(kind), []runtime.Object{ofKind(kind, v1.Container{Name: "it", Image: oldImage, Command: []string{program, provider}})})
				for _, pod := range tc.pods {
					objects = append(objects, pod.DeepCopy())
				}
				client := kubetest.NewAPI(objects...)
				got, err := only(t, client).Rollout(t.Context(), client)
				must(t, err)
				if got.Total != 2 || got.Ready != tc.ready || got.Old != tc.old || got.Done != tc.done || !slices.Equal(got.Absent, tc.absent) || got.WaitingReason != tc.waits {
					t.Errorf("got %+v, want %+v", got, tc)
				}
				if got.New > 0 && got.StartedAt.Unix() != 1000 {
					t.Errorf("it began at %s", got.StartedAt)
				}
				if (got.Failure != nil) != (tc.failure != "") || got.Failure != nil && (got.Failure.Reason != tc.failure || len(got.Failure.Log) == 0) {
					t.Errorf("got the failure %+v, want %q", got.Failure, tc.failure)
				}
			})
		}
	}
}

// TestRollout_UnobservedTemplate: its Pods are old, whatever their revision is.
func TestRollout_UnobservedTemplate(t *testing.T) {
	set, isSet := ofKind(migration.DaemonSet, v1.Container{Name: "it", Image: oldImage, Command: []string{program, provider}}).(*appsv1.DaemonSet)
	if !isSet {
		t.Fatal("no DaemonSet")
	}
	set.Generation = 3
	client := kubetest.NewAPI(append(revisions(migration.DaemonSet), set, podOf("one", "new", "a", v1.ContainerStatus{}, v1.ConditionTrue))...)
	if got, err := only(t, client).Rollout(t.Context(), client); err != nil || got.Done || got.Old != 1 {
		t.Errorf("got %+v, %v", got, err)
	}
}

// TestRollout_Blockers: the operator hears of it before the move.
func TestRollout_Blockers(t *testing.T) {
	one := int32(1)
	for want, change := range map[string]func(*appsv1.DaemonSet, *appsv1.Deployment, *appsv1.StatefulSet){
		"": func(*appsv1.DaemonSet, *appsv1.Deployment, *appsv1.StatefulSet) {},
		"OnDelete": func(d *appsv1.DaemonSet, _ *appsv1.Deployment, _ *appsv1.StatefulSet) {
			d.Spec.UpdateStrategy.Type = "OnDelete"
		},
		"paused": func(_ *appsv1.DaemonSet, d *appsv1.Deployment, _ *appsv1.StatefulSet) { d.Spec.Paused = true },
		"partition": func(_ *appsv1.DaemonSet, _ *appsv1.Deployment, s *appsv1.StatefulSet) {
			s.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateStatefulSetStrategy{Partition: &one}
		},
	} {
		c := v1.Container{Name: "it", Image: oldImage, Command: []string{program, provider}}
		d, _ := ofKind(migration.DaemonSet, c).(*appsv1.DaemonSet)
		p, _ := ofKind(migration.Deployment, c).(*appsv1.Deployment)
		s, _ := ofKind(migration.StatefulSet, c).(*appsv1.StatefulSet)
		change(d, p, s)
		var held []string
		for _, w := range find(t.Context(), t, kubetest.NewAPI(d, p, s)).Workloads {
			if w.RolloutBlockedReason != "" {
				held = append(held, w.RolloutBlockedReason)
			}
		}
		if (len(held) > 0) != (want != "") || !strings.Contains(strings.Join(held, ""), want) {
			t.Errorf("got %q, want %q", held, want)
		}
	}
}
