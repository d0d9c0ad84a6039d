package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestKubeconfig_TooLarge(t *testing.T) {
	large := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(large, make([]byte, 5<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", large)
	for _, path := range []string{large, ""} {
		if _, err := openKube(path, "", ""); err == nil || !strings.Contains(err.Error(), "longer than the limit of 4 MiB") {
			t.Errorf("got %v, want the limit", err)
		}
	}
}
