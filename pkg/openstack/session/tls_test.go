package session

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"underlay/pkg/config"
)

func TestTLSFiles_TooLarge(t *testing.T) {
	large := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(large, make([]byte, 5<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, g := range []config.Global{{CAFile: large}, {CertFile: large, KeyFile: os.DevNull}, {CertFile: os.DevNull, KeyFile: large}} {
		if _, err := tlsSettings(g); err == nil || !strings.Contains(err.Error(), "longer than the limit of 4 MiB") {
			t.Errorf("got %v, want the limit", err)
		}
	}
	before := digest([]string{large})
	if err := os.Truncate(large, 6<<20); err != nil || digest([]string{large}) != before {
		t.Errorf("got %v, or the watcher has read all of the file", err)
	}
}
