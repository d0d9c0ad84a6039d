package migrate

import (
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/tooltest"
	"underlay/pkg/loadbalancer/spec"
)

func back(o *Options) { o.Back = true }

// newMoved returns a cluster whose controller manager was moved, and then edited.
func newMoved(t *testing.T, edit func(*appsv1.DaemonSet)) *living {
	t.Helper()
	w := newLiving(t)
	w.DeployOld(w.ConfText())
	w.runPods()
	code, out := w.runMigrate(apply)
	w.wants(code, out, 0)
	set := w.daemonSet().DeepCopy()
	edit(set)
	if err := w.Kube.Tracker().Update(appsv1.SchemeGroupVersion.WithResource("daemonsets"), set, set.Namespace); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *living) runs(want string) {
	w.T.Helper()
	if got := w.daemonSet().Spec.Template.Spec.Containers[0].Image; got != want {
		w.T.Errorf("got the image %s, want %s", got, want)
	}
}

func TestBack_RefusesRewrittenPods(t *testing.T) {
	for release, want := range map[string]string{"ccm": "helm --kube-context prod rollback ccm REVISION --namespace cloud", "": "Apply its old manifest."} {
		w := newMoved(t, func(set *appsv1.DaemonSet) {
			set.Annotations["meta.helm.sh/release-name"] = release
			c := &set.Spec.Template.Spec.Containers[0]
			c.Command, c.Args = c.Args[:1], c.Args[1:]
		})
		code, out := w.migrate(back, func(o *Options) { o.Target.Context = "prod" })
		w.wants(code, out, 1, "DaemonSet cloud/occm was changed after the move", want, "nothing was changed")
	}
}

func TestBack_AllowClusterCIDRRequiresForce(t *testing.T) {
	const flag = "--allow-cluster-cidr=10.244.0.0/16"
	w := newMoved(t, func(set *appsv1.DaemonSet) {
		c := &set.Spec.Template.Spec.Containers[0]
		c.Args = append(c.Args, flag)
	})
	code, out := w.runMigrate(back)
	w.wants(code, out, 1, "nothing was changed", flag, "--force")
	w.runs(newManager)
	code, out = w.runMigrate(back, func(o *Options) { o.Force = true })
	w.wants(code, out, 0)
	w.runs(tooltest.OldManager)
	if args := w.daemonSet().Spec.Template.Spec.Containers[0].Args; slices.Contains(args, flag) {
		t.Errorf("the old program would not start with %q", args)
	}
}

func TestBack_WritesCurrentBalancerID(t *testing.T) {
	const former, current = "00000000-0000-4000-8000-000000000001", "00000000-0000-4000-8000-000000000002"
	w := newMoved(t, func(*appsv1.DaemonSet) {})
	guest := &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "guest", Annotations: map[string]string{spec.LoadBalancerID: former}}}
	guest.Status.Conditions = []metav1.Condition{{Type: "LoadBalancerReplaced", Message: current + " replaces " + former}}
	if err := w.Kube.Tracker().Add(guest); err != nil {
		t.Fatal(err)
	}
	code, out := w.runMigrate(back)
	w.wants(code, out, 0, "shop/guest", "manifest")
	if got, err := w.Kube.CoreV1().Services("shop").Get(t.Context(), "guest", metav1.GetOptions{}); err != nil || got.Annotations[spec.LoadBalancerID] != current {
		t.Errorf("got %v, %v, want the ID %s", got, err, current)
	}
}

func TestBack_OldProgramFails(t *testing.T) {
	w := newMoved(t, func(*appsv1.DaemonSet) {})
	w.broken = tooltest.OldManager
	code, out := w.runMigrate(back)
	w.wants(code, out, 1, "CrashLoopBackOff", "it runs Underlay again", "--force")
	w.runs(newManager)
	code, out = w.runMigrate(back, func(o *Options) { o.Force, o.Timeout = true, time.Second })
	w.wants(code, out, 1, "are not ready")
	w.runs(tooltest.OldManager)
}

func TestMigrate_ReleasesFieldsOfAnEarlierMove(t *testing.T) {
	w := newMoved(t, func(set *appsv1.DaemonSet) {
		set.ManagedFields = []metav1.ManagedFieldsEntry{
			{Manager: "helm", Operation: metav1.ManagedFieldsOperationApply}, {Manager: "underlay-migrate", Operation: metav1.ManagedFieldsOperationUpdate},
		}
	})
	code, out := w.migrate()
	w.wants(code, out, 0, "Helm 4 cannot change them")
	code, out = w.runMigrate(apply)
	w.wants(code, out, 0, "fields released")
	if got := w.daemonSet().ManagedFields; len(got) != 1 || got[0].Manager != "helm" {
		t.Errorf("got the owners %v, want helm", got)
	}
}
