package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"underlay/pkg/volumes/cluster"
)

func TestKubeconfig_TooLarge(t *testing.T) {
	large := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(large, make([]byte, 5<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := cluster.New(cluster.Options{Kubeconfig: []string{large}}).Check(); err == nil || !strings.Contains(err.Error(), "longer than the limit of 4 MiB") {
		t.Errorf("got %v, want the limit", err)
	}
}
