package migration_test

import (
	"slices"
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/migration"
)

// TestPatch_AfterCrash: whoever looks next sees that it is underway, and has the way back.
func TestPatch_AfterCrash(t *testing.T) {
	for _, kind := range []string{migration.DaemonSet, migration.Deployment, migration.StatefulSet} {
		t.Run(kind, func(t *testing.T) {
			ctx := t.Context()
			client := kubetest.NewAPI(ofKind(kind, v1.Container{Name: "it", Image: oldImage, Command: []string{program, provider}}))
			first := only(t, client)
			if err := first.Restore(ctx, client); err == nil || first.Previous() != nil {
				t.Errorf("it goes back without a move: %v", err)
			}
			must(t, first.Confirm(ctx, client))
			must(t, first.Move(ctx, client, first.Change("registry.example.org/x:1")))

			next := only(t, client)
			previous := next.Previous()
			if previous == nil || !previous.InProgress || previous.Containers[0].Image != oldImage || next.Images()[0] != "registry.example.org/x:1" {
				t.Fatalf("got %+v of %v", previous, next.Images())
			}
			must(t, next.Confirm(ctx, client))
			if previous = only(t, client).Previous(); previous == nil || previous.InProgress {
				t.Errorf("after it has settled: got %+v", previous)
			}
			late := only(t, client)
			must(t, next.Restore(ctx, client))
			if err := late.Restore(ctx, client); err == nil || !strings.Contains(err.Error(), "modified concurrently") {
				t.Errorf("it writes over what somebody else did: %v", err)
			}
			if now := only(t, client); now.Images()[0] != oldImage || now.Previous() != nil {
				t.Errorf("got %v, %+v", now.Images(), now.Previous())
			}
		})
	}
}

// TestPatch_ImageReverted: then there is nothing to go back from.
func TestPatch_ImageReverted(t *testing.T) {
	client := kubetest.NewAPI(ofKind(migration.DaemonSet, v1.Container{Name: "it", Image: oldImage, Command: []string{program, provider}}))
	r := only(t, client)
	must(t, r.Move(t.Context(), client, r.Change(newImage)))
	r.Pod.Containers[1].Image = oldImage
	if previous := r.Previous(); previous != nil {
		t.Errorf("got %+v", previous)
	}
	static := &migration.Workload{Kind: migration.StaticPod, Meta: r.Meta, Pod: r.Pod, Containers: r.Containers}
	if err := static.Move(t.Context(), client, migration.Change{}); err == nil {
		t.Error("a static Pod was changed through the API")
	}
}

func TestPatch_AlreadyMigrated(t *testing.T) {
	for name, tc := range map[string]struct {
		image string
		args  []string
		want  bool
	}{
		"the old one":            {oldImage, []string{program, provider, "--user-agent=x"}, false},
		"the same image":         {newImage, []string{program, provider}, true},
		"a mirror of Underlay":   {"mirror.example.org/underlay/ccm:v3", []string{program, provider}, true},
		"a flag of Underlay's":   {"mirror.example.org/x:1", []string{program, provider, "--node-deletion-brake=20"}, true},
		"a flag of the driver's": {"mirror.example.org/x:1", []string{driver, "--endpoint=unix:///x", "--sysfs=/host/sys"}, true},
	} {
		r := only(t, kubetest.NewAPI(ofKind(migration.DaemonSet, v1.Container{Name: "it", Image: tc.image, Args: tc.args})))
		if got := r.IsUnderlay(newImage); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}

// TestRights_GrantIdempotent: the second time changes nothing.
func TestRights_GrantIdempotent(t *testing.T) {
	client := kubetest.NewAPI()
	subject := rbacv1.Subject{Kind: "ServiceAccount", Namespace: "cloud", Name: "ccm"}
	for range 2 {
		must(t, migration.ControllerManager.Grant(t.Context(), client, subject))
	}
	bindings, err := client.RbacV1().ClusterRoleBindings().List(t.Context(), metav1.ListOptions{})
	must(t, err)
	if len(bindings.Items) != 1 || len(bindings.Items[0].Subjects) != 1 || bindings.Items[0].Subjects[0].Name != "ccm" {
		t.Errorf("got %+v", bindings.Items)
	}
}

// TestRights_Missing: those that the API server refuses, and no others.
func TestRights_Missing(t *testing.T) {
	client := kubetest.NewAPI()
	client.PrependReactor("create", "subjectaccessreviews", func(action clienttesting.Action) (bool, runtime.Object, error) {
		create, _ := action.(clienttesting.CreateAction)
		review, isReview := create.GetObject().(*authorizationv1.SubjectAccessReview)
		if !isReview {
			return false, nil, nil
		}
		review = review.DeepCopy()
		review.Status.Allowed = review.Spec.ResourceAttributes.Resource != "csinodes"
		return true, review, nil
	})
	subject := rbacv1.Subject{Kind: "ServiceAccount", Namespace: "cloud", Name: "csi"}
	missing, err := migration.Driver.Missing(t.Context(), client, subject)
	must(t, err)
	if len(missing) != 1 || !slices.Contains(missing[0].Rule.Resources, "csinodes") || len(migration.Driver.Rights()) <= 1 {
		t.Errorf("got %+v", missing)
	}
	if missing, err = migration.ControllerManager.Missing(t.Context(), client, subject); err != nil || len(missing) != 0 {
		t.Errorf("got %+v, %v", missing, err)
	}
}
