package app

import (
	"strings"
	"testing"

	"underlay/internal/testing/tooltest"
)

func TestMigrate_RefusesWrongFlags(t *testing.T) {
	for flags, want := range map[string]string{
		"--apply --back":      "--apply and --back",
		"--timeout 0":         "--timeout",
		"--only ingress":      `"ingress" is neither`,
		"--csi-image csi\tv1": "not a valid image name",
		"-o yaml":             "unknown output format",
	} {
		if code, out := run(t, strings.Split("migrate "+flags, " ")...); code != 1 || !strings.Contains(out, want) {
			t.Errorf("%s: got exit code %d and\n%s", flags, code, out)
		}
	}
}

func TestMigrate_FlagsReachOptions(t *testing.T) {
	w := tooltest.NewLiving(t)
	w.DeployOld(w.ConfText())
	args := []string{"migrate", "--kubeconfig", serveKubeconfig(t, w), "--context", "prod"}
	for flags, want := range map[string]string{
		"--only ccm --ccm-image ccm:v1 -o json": `"image: ccm:v1"`,
		"--only ccm --apply":                    "Controller manager: not moved",
		"--only csi --back":                     "nothing here was moved",
		"-n shop":                               "namespace shop has nothing to move",
	} {
		if _, out := run(t, append(args, strings.Fields(flags)...)...); !strings.Contains(out, want) {
			t.Errorf("%s: no %q in\n%s", flags, want, out)
		}
	}
}
