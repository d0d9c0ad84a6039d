package migration_test

import (
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/migration"
	"underlay/internal/rights"
	"underlay/internal/testing/kubetest"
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

func TestRights_OnlyOfRunningControllers(t *testing.T) {
	all := []rights.Feature{rights.Events, rights.LeaderElection, rights.LoadBalancers, rights.PodMembers, rights.Metrics, rights.Nodes, rights.Routes}
	for flag, off := range map[string][]rights.Feature{
		"--v=2":                              nil,
		"--controllers=cloud-node-lifecycle": {rights.LoadBalancers, rights.PodMembers, rights.Routes},
		"--controllers=*,-service":           {rights.LoadBalancers, rights.PodMembers},
		"--configure-cloud-routes=false":     {rights.PodMembers, rights.Routes},
		"--leader-elect=false":               {rights.LeaderElection},
		"--leader-elect-resource-name=other": {rights.LeaderElection},
	} {
		r := only(t, kubetest.NewAPI(ofKind(migration.DaemonSet, v1.Container{Name: "it", Image: oldImage, Command: []string{program, provider, flag}})))
		for _, feature := range all {
			got := slices.ContainsFunc(r.Rights(false, false), func(right rights.Right) bool { return right.Feature == feature })
			if got == slices.Contains(off, feature) {
				t.Errorf("%s: rights for %s: %t", flag, feature, got)
			}
		}
	}
}
