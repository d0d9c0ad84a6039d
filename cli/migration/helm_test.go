package migration_test

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
)

// storedRevision is the Secret in which Helm keeps a revision of the release csi.
func storedRevision(t *testing.T, number int, status, tag string) *v1.Secret {
	t.Helper()
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	_, err := fmt.Fprintf(packer, `{"version": %d, "manifest": %q}`, number, `  image: "`+mirroredDriver+":"+tag+"\"\n")
	must(t, err)
	must(t, packer.Close())
	return &v1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("sh.helm.release.v1.csi.v", number), Labels: map[string]string{"owner": "helm", "name": "csi", "status": status}},
		Data:       map[string][]byte{"release": base64.StdEncoding.AppendEncode(nil, packed.Bytes())},
	}
}

func TestHelmRollback_NamesTheRevision(t *testing.T) {
	client := movedDriver(t, func(*appsv1.DaemonSet) {})
	if got := only(t, client).HelmRollback(t.Context(), client); got != nil {
		t.Errorf("without a release: got %q", got)
	}
	client = movedDriver(t, func(set *appsv1.DaemonSet) { set.Annotations["meta.helm.sh/release-name"] = "csi" })
	if got, want := only(t, client).HelmRollback(t.Context(), client), "helm history csi --namespace cloud"; !slices.Contains(got, want) {
		t.Errorf("without a history: got %q, want %q", got, want)
	}
	for i, revision := range [][2]string{
		{"superseded", "v1.36.0"}, {"superseded", "v1.36.1"}, {"failed", "v1.36.0"}, {"superseded", "v1.36.0-underlay"}, {"deployed", "v0.3.0"},
	} {
		kubetest.Create(t, client.CoreV1().Secrets("cloud"), storedRevision(t, i+1, revision[0], revision[1]))
	}
	if got, want := only(t, client).HelmRollback(t.Context(), client), []string{"helm rollback csi 2 --namespace cloud"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
