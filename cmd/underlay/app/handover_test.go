package app

import (
	"strings"
	"testing"

	"underlay/internal/testing/tooltest"
)

func TestHandover_FlagsReachOptions(t *testing.T) {
	w := tooltest.NewLiving(t)
	w.Volume("pvc-1", "red")
	args := []string{"handover", "--kubeconfig", serveKubeconfig(t, w), "--context", "prod", "--cloud-config", w.Conf}
	for flags, want := range map[string]string{
		"":                                   "1 volume with the cluster name red",
		"--from red -o json":                 `"state": "planned"`,
		"--from red -n shop pvc/other":       "nothing for pvc/shop/other",
		"--from red --storage-class fast":    "fast",
		"--from-context gone":                "the old cluster: read kubeconfig",
		"--from-kubeconfig /nowhere --apply": "the old cluster: read kubeconfig",
		"--timeout 0":                        "--timeout: must be more than 0",
	} {
		if _, out := run(t, append(args, strings.Fields(flags)...)...); !strings.Contains(out, want) {
			t.Errorf("%s: no %q in\n%s", flags, want, out)
		}
	}
}
