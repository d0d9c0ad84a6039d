package app

import (
	"strings"
	"testing"

	"underlay/internal/testing/tooltest"
)

func TestPlan_FlagsReachOptions(t *testing.T) {
	w := tooltest.NewLiving(t)
	args := []string{"plan", "--kubeconfig", serveKubeconfig(t, w), "--context", "prod", "--cloud-config", w.Conf, "--cluster-cidr", "10.244.0.0/16"}
	for flags, want := range map[string]string{
		"--cluster-name red":                       "kube_service_red_shop_web",
		"--configure-cloud-routes=false":           "Pod routes were skipped: --configure-cloud-routes=false",
		"--configure-cloud-routes -n mail -o json": `"changes": 0`,
		"-o yaml": "unknown output format",
	} {
		if _, out := run(t, append(args, strings.Fields(flags)...)...); !strings.Contains(out, want) {
			t.Errorf("%s: no %q in\n%s", flags, want, out)
		}
	}
}
