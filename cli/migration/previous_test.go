package migration_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"underlay/cli/migration"
	"underlay/internal/testing/kubetest"
)

const (
	mirroredDriver = "mirror.example.com/cinder-csi-plugin"
	// releasedRecord is what the releases up to 0.3.0 wrote on the workload of movedDriver.
	releasedRecord = `{"program":"cinder-csi-plugin","containers":[{"name":"it","image":"` + mirroredDriver + `:v1.36.0",` +
		`"command":null,"args":["` + driver + `","--endpoint=$(CSI_ENDPOINT)"],"plain":true}]}`
)

// movedDriver returns a cluster whose node service was moved to an image of the same repository, and then edited.
func movedDriver(t *testing.T, edit func(*appsv1.DaemonSet)) *fake.Clientset {
	t.Helper()
	client := kubetest.NewAPI(ofKind(migration.DaemonSet, v1.Container{
		Name: "it", Image: mirroredDriver + ":v1.36.0", Args: []string{driver, "--endpoint=$(CSI_ENDPOINT)"},
		Env: []v1.EnvVar{{Name: "CSI_ENDPOINT", Value: "unix://csi/csi.sock"}, {Name: "HTTP_PROXY", Value: "proxy"}},
	}))
	r := only(t, client)
	must(t, r.Move(t.Context(), client, r.Change(mirroredDriver+":v0.3.0")))
	must(t, r.Confirm(t.Context(), client))
	set, err := client.AppsV1().DaemonSets("cloud").Get(t.Context(), "it", metav1.GetOptions{})
	must(t, err)
	edit(set)
	_, err = client.AppsV1().DaemonSets("cloud").Update(t.Context(), set, metav1.UpdateOptions{})
	must(t, err)
	return client
}

func programIn(set *appsv1.DaemonSet) *v1.Container { return &set.Spec.Template.Spec.Containers[1] }

func TestRestore_AfterEdits(t *testing.T) {
	asOwnChart := func(set *appsv1.DaemonSet) {
		c := programIn(set)
		c.Command, c.Args, c.Env = []string{driver}, []string{"--endpoint=unix:///csi/csi.sock", "--self-register"}, nil
	}
	for name, tc := range map[string]struct {
		edit    func(*appsv1.DaemonSet)
		refusal string
	}{
		"Underlay's next version": {func(set *appsv1.DaemonSet) { programIn(set).Image = mirroredDriver + ":v0.4.0" }, ""},
		"another flag":            {func(set *appsv1.DaemonSet) { programIn(set).Args = append(programIn(set).Args, "--v=4") }, ""},
		"an unused variable gone": {func(set *appsv1.DaemonSet) { programIn(set).Env = programIn(set).Env[:1] }, ""},
		"a released record":       {func(set *appsv1.DaemonSet) { set.Annotations["underlay/moved-from"] = releasedRecord }, ""},
		"a used variable gone":    {func(set *appsv1.DaemonSet) { programIn(set).Env = nil }, "variable CSI_ENDPOINT"},
		"a sidecar gone":          {func(set *appsv1.DaemonSet) { set.Spec.Template.Spec.Containers = []v1.Container{*programIn(set)} }, "container proxy"},
		"Underlay's chart":        {asOwnChart, "redefined"},
		"Underlay's chart after a released record": {func(set *appsv1.DaemonSet) {
			asOwnChart(set)
			set.Annotations["underlay/moved-from"] = releasedRecord
		}, "redefined"},
		"the old program's next version": {func(set *appsv1.DaemonSet) { programIn(set).Image = mirroredDriver + ":v1.37.0" }, "no previous state"},
	} {
		t.Run(name, func(t *testing.T) {
			client := movedDriver(t, tc.edit)
			r := only(t, client)
			want := r.Container().Image
			err := r.Restore(t.Context(), client)
			if tc.refusal == "" {
				must(t, err)
				want = mirroredDriver + ":v1.36.0"
			} else if err == nil || !strings.Contains(err.Error(), tc.refusal) {
				t.Errorf("got %v, want a refusal with %q", err, tc.refusal)
			}
			if got := only(t, client).Container().Image; got != want {
				t.Errorf("got the image %s, want %s", got, want)
			}
		})
	}
}

// The fake API server keeps the owners of fields as they are written. test/install/migrate has the real one, with Helm.
func TestReleaseFields_KeepsOtherOwners(t *testing.T) {
	client := movedDriver(t, func(set *appsv1.DaemonSet) {
		set.ManagedFields = []metav1.ManagedFieldsEntry{
			{Manager: "helm", Operation: metav1.ManagedFieldsOperationApply}, {Manager: "underlay-migrate", Operation: metav1.ManagedFieldsOperationUpdate},
		}
	})
	r := only(t, client)
	if !r.OwnsFields() {
		t.Fatal("the fields of an earlier move are not seen")
	}
	must(t, r.ReleaseFields(t.Context(), client))
	if now := only(t, client); len(now.Meta.ManagedFields) != 1 || now.OwnsFields() || now.Previous() == nil {
		t.Errorf("got the owners %v and the record %v, want helm and the record", now.Meta.ManagedFields, now.Previous())
	}
}
