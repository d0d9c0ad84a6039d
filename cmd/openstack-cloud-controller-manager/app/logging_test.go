package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	utilfeature "k8s.io/apiserver/pkg/util/feature"
	logsapi "k8s.io/component-base/logs/api/v1"
)

func TestCommand_ProxyPasswordOfKubeconfig(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(path, []byte(`{"current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c"}}],
		"clusters": [{"name": "c", "cluster": {"server": "https://api.invalid", "proxy-url": "socks4://me:hunter2@proxy.invalid"}}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = logsapi.ResetForTest(utilfeature.DefaultFeatureGate) })
	cmd := NewCommand(nil)
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.SetArgs([]string{"--kubeconfig", path, "--secure-port=0", "--vmodule=a=1,b=2"})
	if err := cmd.Execute(); err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "proxy-url") {
		t.Errorf("got %v, want the error about the proxy without its password", err)
	}
}
