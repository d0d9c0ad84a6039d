package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFiles_TooLarge(t *testing.T) {
	large := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(large, make([]byte, 5<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, flag := range []string{"--kubeconfig", "--requestheader-client-ca-file"} {
		cmd := NewCommand(nil)
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		cmd.SetArgs([]string{flag, large})
		if err := cmd.Execute(); err == nil || !strings.Contains(err.Error(), "longer than the limit of 4 MiB") {
			t.Errorf("got %v, want the limit", err)
		}
	}
}
