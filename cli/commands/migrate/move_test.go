package migrate

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	k8stesting "k8s.io/client-go/testing"

	"underlay/cli/migration"
	"underlay/internal/testing/tooltest"
)

// brokenManager is an image whose program ends at once.
const brokenManager = "registry.test/underlay/openstack-cloud-controller-manager:broken"

// daemonSet is the one of deployOld as it is now.
func (w *living) daemonSet() *appsv1.DaemonSet {
	w.T.Helper()
	found, err := w.Kube.Tracker().Get(appsv1.SchemeGroupVersion.WithResource("daemonsets"), "cloud", "occm")
	if err != nil {
		w.T.Fatal(err)
	}
	return found.(*appsv1.DaemonSet)
}

// runPods answers as a cluster in which the DaemonSet of deployOld has its Pod at once, which leads.
func (w *living) runPods() {
	w.Kube.PrependReactor("*", "daemonsets", func(action k8stesting.Action) (bool, runtime.Object, error) {
		set := w.daemonSet()
		set.Status.ObservedGeneration, set.Status.DesiredNumberScheduled = set.Generation, 1
		err := w.Kube.Tracker().Update(action.GetResource(), set, set.Namespace)
		return err != nil, nil, err
	})
	w.Kube.PrependReactor("list", "pods", func(action k8stesting.Action) (bool, runtime.Object, error) {
		if action.GetNamespace() != "cloud" {
			return false, nil, nil
		}
		pod := v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: "occm-x", Labels: map[string]string{"app": "occm"}}}
		if w.daemonSet().Spec.Template.Spec.Containers[0].Image == cmp.Or(w.broken, brokenManager) {
			pod.Status.ContainerStatuses = []v1.ContainerStatus{{
				Name: "occm", RestartCount: 3, State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
			}}
		} else {
			pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}}
		}
		return true, &v1.PodList{Items: []v1.Pod{pod}}, nil
	})
	w.Kube.PrependReactor("get", "leases", func(k8stesting.Action) (bool, runtime.Object, error) {
		holder, seconds, now := "a Pod of "+w.daemonSet().Spec.Template.Spec.Containers[0].Image, int32(15), metav1.NewMicroTime(time.Now())
		return true, &coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: &seconds, RenewTime: &now}}, nil
	})
}

// wants checks what somebody sees.
func (w *living) wants(code int, out string, want int, parts ...string) {
	w.T.Helper()
	if code != want {
		w.T.Errorf("got exit code %d, want %d:\n%s", code, want, out)
	}
	for _, part := range parts {
		if !strings.Contains(out, part) {
			w.T.Errorf("no %q in\n%s", part, out)
		}
	}
}

func apply(o *Options) { o.Apply, o.Only = true, []string{"ccm"} }

func TestMigrate_ApplyAndRollback(t *testing.T) {
	w := newLiving(t)
	w.Serve()
	w.DeployOld(w.ConfText(), "--experimental=1")
	w.runPods()
	before := w.daemonSet().DeepCopy()

	code, out := w.runMigrate(apply)
	w.wants(code, out, 0, "ServiceAccount cloud/occm is authorized", "Underlay serves 2 nodes and 1 load balancer")
	if c := w.daemonSet().Spec.Template.Spec.Containers[0]; c.Image != newManager || slices.Contains(c.Args, "--experimental=1") {
		t.Errorf("it has not moved: %+v", c)
	}
	if _, err := w.Kube.RbacV1().ClusterRoles().Get(t.Context(), "underlay:cloud-controller-manager", metav1.GetOptions{}); err != nil {
		t.Errorf("the missing rights were not given: %v", err)
	}
	code, out = w.runMigrate(apply)
	w.wants(code, out, 0, "It runs Underlay.")

	code, out = w.runMigrate(func(o *Options) { o.Back = true })
	w.wants(code, out, 0, "DaemonSet cloud/occm is restored")
	if now, old := w.daemonSet().Spec.Template.Spec.Containers[0], before.Spec.Template.Spec.Containers[0]; now.Image != old.Image || !slices.Equal(now.Args, old.Args) {
		t.Errorf("got %+v, want %+v", now, old)
	}
	code, out = w.runMigrate(func(o *Options) { o.Back = true })
	w.wants(code, out, 1, "nothing here was moved by underlay migrate")
}

func TestMigrate_FailureRollsBack(t *testing.T) {
	w := newLiving(t)
	w.DeployOld(w.ConfText())
	w.runPods()
	code, out := w.runMigrate(apply, func(o *Options) { o.ManagerImage = brokenManager })
	w.wants(code, out, 1, "Pod occm-x fails: CrashLoopBackOff", "The end of its log:", "DaemonSet cloud/occm is restored")
	if image := w.daemonSet().Spec.Template.Spec.Containers[0].Image; image != tooltest.OldManager {
		t.Errorf("it was left with %s", image)
	}
}

func TestMigrate_AppliesForPrograms(t *testing.T) {
	w := newLiving(t)
	w.DeployOld(w.ConfText())
	w.runPods()
	for _, tc := range []struct {
		change func(*Options)
		want   string
	}{{apply, "moved"}, {func(o *Options) { o.Back = true }, "as it was"}} {
		code, out := w.runMigrate(tc.change, func(o *Options) { o.JSON = true })
		var got struct {
			Parts []struct {
				Objects []struct{ Object, Result string }
			}
		}
		if err := json.Unmarshal([]byte(out), &got); err != nil || code != 0 || got.Parts[0].Objects[0].Object != "cloud/occm" || got.Parts[0].Objects[0].Result != tc.want {
			t.Errorf("got exit code %d, %v, want the result %q:\n%s", code, err, tc.want, out)
		}
	}
}

// The change of a static Pod is for hands: with --apply, too.
func TestMigrate_StaticPods(t *testing.T) {
	w := newLiving(t)
	for _, node := range []string{"cp-1", "cp-2"} {
		if _, err := w.Kube.CoreV1().Pods("kube-system").Create(t.Context(), &v1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "occm-" + node, Annotations: map[string]string{"kubernetes.io/config.mirror": "x"}},
			Spec: v1.PodSpec{NodeName: node, Containers: []v1.Container{{
				Name: "occm", Image: tooltest.OldManager, Args: []string{"/bin/openstack-cloud-controller-manager", "--cloud-config=/etc/kubernetes/cloud.conf", "--experimental=1"},
				VolumeMounts: []v1.VolumeMount{{Name: "c", MountPath: "/etc/kubernetes"}},
			}}, Volumes: []v1.Volume{{Name: "c", VolumeSource: v1.VolumeSource{HostPath: &v1.HostPathVolumeSource{Path: "/etc/kubernetes"}}}}},
		}, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	lines := []string{"static Pod kube-system/occm", "/etc/kubernetes/manifests", "cp-1, cp-2", "-   " + tooltest.OldManager, "+ image: " + newManager, "- --experimental=1"}
	code, out := w.migrate()
	w.wants(code, out, exitChanges, append(lines, "--cloud-config FILE")...)
	code, out = w.migrate(func(o *Options) { o.Target.CloudConfig = w.Conf })
	w.wants(code, out, exitChanges, append(lines, "cloud.conf of "+w.Conf+": can be used")...)
	code, out = w.migrate(apply)
	w.wants(code, out, exitChanges, append(lines, "Controller manager: not moved, see above")...)
}

// What changes an object back at once keeps it from moving; what does so with its next release does not.
func TestMigrate_ManagedWorkload(t *testing.T) {
	for name, tc := range map[string]struct {
		annotations map[string]string
		want        []string
		moves       bool
	}{
		"Helm": {
			map[string]string{"meta.helm.sh/release-name": "ccm", "meta.helm.sh/release-namespace": "cloud"},
			[]string{"It belongs to Helm release ccm.", "helm upgrade ccm charts/openstack-cloud-controller-manager --namespace cloud"}, true,
		},
		"Argo CD": {
			map[string]string{"argocd.argoproj.io/tracking-id": "platform:apps/DaemonSet:cloud/occm"},
			[]string{"It belongs to Argo CD application platform.", "set the image " + newManager, "Needs --force"}, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLiving(t)
			w.DeployOld(w.ConfText())
			set := w.daemonSet().DeepCopy()
			set.Annotations = tc.annotations
			if _, err := w.Kube.AppsV1().DaemonSets("cloud").Update(t.Context(), set, metav1.UpdateOptions{}); err != nil {
				t.Fatal(err)
			}
			w.runPods()
			code, out := w.migrate()
			w.wants(code, out, exitChanges, tc.want...)
			code, out = w.runMigrate(apply)
			if moved := w.daemonSet().Spec.Template.Spec.Containers[0].Image == newManager; moved != tc.moves || (code == 0) != tc.moves {
				t.Errorf("moved: %t, with exit code %d, want %t:\n%s", moved, code, tc.moves, out)
			}
			code, out = w.runMigrate(apply, func(o *Options) { o.Force = true })
			w.wants(code, out, 0)
			if image := w.daemonSet().Spec.Template.Spec.Containers[0].Image; image != newManager {
				t.Errorf("--force leaves %s:\n%s", image, out)
			}
		})
	}
}

func TestMigrateOnly(t *testing.T) {
	w := newLiving(t)
	w.DeployOld(w.ConfText())
	for only, want := range map[string][]string{
		"ccm":               {string(migration.ControllerManager)},
		"csi":               {string(migration.Driver)},
		"cinder-csi-plugin": {string(migration.Driver)},
		"cloud/occm":        {string(migration.ControllerManager), string(migration.Driver)},
		"cloud/other":       {string(migration.Driver)},
	} {
		_, out := w.migrate(func(o *Options) { o.Only, o.JSON = []string{only}, true })
		var got struct{ Parts []struct{ Program string } }
		if err := json.NewDecoder(strings.NewReader(out)).Decode(&got); err != nil {
			t.Fatalf("%s: %v in\n%s", only, err, out)
		}
		var programs []string
		for _, part := range got.Parts {
			programs = append(programs, part.Program)
		}
		if !slices.Equal(programs, want) {
			t.Errorf("--only %s: got %q, want %q", only, programs, want)
		}
	}
}

func TestMigrate_FailedRollbackNamesCommand(t *testing.T) {
	w := newLiving(t)
	w.DeployOld(w.ConfText())
	w.runPods()
	w.Kube.PrependReactor("*", "daemonsets", func(action k8stesting.Action) (bool, runtime.Object, error) {
		writes := action.GetVerb() == "update" || action.GetVerb() == "patch"
		moved := w.daemonSet().Spec.Template.Spec.Containers[0].Image == brokenManager
		return writes && moved, nil, errors.New("etcd is full")
	})
	code, out := w.runMigrate(apply, func(o *Options) {
		o.ManagerImage, o.Target.Context, o.Target.Namespace = brokenManager, "prod", "cloud"
	})
	w.wants(code, out, 1, "run: underlay migrate --back --only openstack-cloud-controller-manager -n cloud --context prod")
}
