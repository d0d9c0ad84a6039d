package app

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"underlay/internal/version"
)

func TestPrintVersion(t *testing.T) {
	for value, want := range map[string]string{"true": "Kubernetes " + version.Release + "\n", "raw": `GitVersion:"` + version.Release + `"`, "false": ""} {
		var out strings.Builder
		cmd := &cobra.Command{}
		cmd.SetOut(&out)
		cmd.Flags().String("version", value, "")
		if printed, err := printVersion(cmd); err != nil || printed != (want != "") || !strings.Contains(out.String(), want) {
			t.Errorf("--version=%s: got %q, %t, %v, want %q", value, out.String(), printed, err, want)
		}
	}
}
