//go:build linux

package lab

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Docker's package containerd.io has containerd and runc, and Debian's would remove it.
func TestRequirements_MissingPackages(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"containerd", "containerd-shim-runc-v2", "ctr", "runc", "nsenter", "sysctl"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	lacks := strings.Join(lacksPrograms(), "; ")
	if !strings.Contains(lacks, "apt-get install iproute2 nftables iptables") {
		t.Errorf("got %q, want the packages of what is missing and no others", lacks)
	}
}
