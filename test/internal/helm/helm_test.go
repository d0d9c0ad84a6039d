package helm_test

import (
	"os"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"underlay/test/internal/helm"
)

func TestMain(m *testing.M) { os.Exit(helm.Main(m)) }

var small = helm.Release{Name: "small", Namespace: "small", Chart: "testdata/small", Values: "greeting: Ada"}

func TestRenderGivesTypedObjects(t *testing.T) {
	rendered := helm.Render(t, small)
	if got := helm.Find[*v1.ConfigMap](t, rendered.Objects, "small"); got.Data["greeting"] != "Ada" || got.Namespace != "small" {
		t.Errorf("got %+v", got)
	}
	if got := helm.Find[*unstructured.Unstructured](t, rendered.Objects, "small"); got.GetKind() != "PodMonitor" {
		t.Errorf("got %s", got.GetKind())
	}
	if strings.TrimSpace(rendered.Notes) != "Hello, Ada." {
		t.Errorf("got the notes %q", rendered.Notes)
	}
	without := small
	without.Values = ""
	if _, err := helm.TryRender(t, without); err == nil || !strings.Contains(err.Error(), "Give a greeting.") {
		t.Errorf("got %v, want what the chart says", err)
	}
}

func TestRelease_Lifecycle(t *testing.T) {
	for _, version := range []helm.Version{helm.V3, helm.V4} {
		t.Run(string(version), func(t *testing.T) {
			cluster := helm.Start(t, version)
			greeting := func() string {
				found, err := cluster.Client.CoreV1().ConfigMaps("small").Get(t.Context(), "small", metav1.GetOptions{})
				if apierrors.IsNotFound(err) {
					return ""
				}
				if err != nil {
					t.Fatal(err)
				}
				return found.Data["greeting"]
			}
			cluster.Install(t, small)
			other := small
			other.Values = "greeting: Grace"
			cluster.Upgrade(t, other)
			if got := greeting(); got != "Grace" {
				t.Errorf("after the upgrade: got %q", got)
			}
			cluster.Rollback(t, small, 1)
			if got := greeting(); got != "Ada" {
				t.Errorf("after the rollback: got %q", got)
			}
			cluster.Uninstall(t, small)
			if got := greeting(); got != "" {
				t.Errorf("after the end: got %q", got)
			}
		})
	}
}
