package connect_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"underlay/cli/connect"
)

func TestKubeconfig_TooLarge(t *testing.T) {
	large := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(large, make([]byte, 5<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", large)
	for _, path := range []string{large, ""} {
		if _, err := (connect.Options{Kubeconfig: path}).Kube(); err == nil || !strings.Contains(err.Error(), "longer than the limit of 4 MiB") {
			t.Errorf("got %v, want the limit", err)
		}
	}
}

func TestKube_AsKubectl(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kubeconfig")
	t.Setenv("KUBECONFIG", path)
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	if _, err := (connect.Options{}).Kube(); !errors.Is(err, connect.ErrNoCluster) {
		t.Errorf("without a file: got %v", err)
	}
	const content = `{"apiVersion": "v1", "kind": "Config", "current-context": "prod",
		"clusters": [{"name": "x", "cluster": {"server": "http://127.0.0.1:1"}}],
		"contexts": [{"name": "prod", "context": {"cluster": "x", "namespace": "shop"}}, {"name": "test", "context": {"cluster": "x"}}]}`
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, target := range map[string]connect.Options{
		"context prod, shop":    {},
		"context prod, mail":    {Namespace: "mail"},
		"context test, default": {Context: "test"},
	} {
		k, err := target.Kube()
		if err != nil || k.String()+", "+k.Namespace != want {
			t.Errorf("got %+v (%v), want %s", k, err, want)
		}
	}
	if _, err := (connect.Options{Context: "other"}).Kube(); err == nil {
		t.Error("an unknown context is accepted")
	}
}
