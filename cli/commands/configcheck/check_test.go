package configcheck

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"underlay/cli/connect"
	"underlay/cli/preflight"
	"underlay/cli/report"
	"underlay/internal/testing/tooltest"
	"underlay/internal/text"
)

const absent = "11111111-1111-4111-8111-111111111111"

func TestRun_Verdicts(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "OS_") {
			t.Setenv(name, "")
		}
	}
	w := tooltest.NewLiving(t)
	global := w.ConfText()
	working := global + "\n[LoadBalancer]\nmanage-security-groups=true\n"
	for name, test := range map[string]struct {
		command Command
		conf    string
		code    int
		want    string
	}{
		"a clean file":                  {Command{}, working, 0, "Effective settings"},
		"an error":                      {Command{}, working + "subnet-id=nodes\n", ExitErrors, "cannot be used: 1 error"},
		"an ignored protection":         {Command{}, working + "internal=true\n", ExitErrors, "no new public Service"},
		"a warning":                     {Command{}, working + "monitor-timeout=1m\n", 0, "→ Make monitor-timeout"},
		"a strict warning":              {Command{Strict: true}, working + "monitor-timeout=1m\n", ExitWarnings, "1 warning"},
		"a working cloud":               {Command{Cloud: true}, working, 0, " 0 failed, 0 unknown"},
		"a key that the flag overrides": {Command{AllowClusterCIDR: true}, working + "[Route]\nallow-cluster-cidr=true\n", 0, "from --allow-cluster-cidr"},
		"the flag without [Route]":      {Command{Cloud: true, AllowClusterCIDR: true}, working, 0, "the range for allow-cluster-cidr"},
		"an error first":                {Command{Cloud: true}, working + "subnet-id=nodes\n", ExitErrors, "cannot be used"},
		"an absent subnet":              {Command{Cloud: true}, working + "subnet-id=" + absent, ExitErrors, "fails   subnet-id         the project sees no subnet"},
		"an absent flavor":              {Command{Cloud: true, JSON: true}, working + "flavor-id=" + absent, ExitErrors, `"check": "flavor-id"`},
		"a class's zone":                {Command{Cloud: true}, working + "[LoadBalancerClass \"gold\"]\navailability-zone=a\n", ExitErrors, "fails   gold: availability-zone\n"},
		"a public network":              {Command{Cloud: true, Strict: true}, working + "[Networking]\npublic-network-name=none\n", ExitWarnings, "warning public-network-name\n"},
		"only named clouds":             {Command{Cloud: true}, strings.Replace(global, "[Global]", `[Global "east"]`, 1), 0, "\n\nok      cloud east        project "},
	} {
		for _, file := range []string{"-", w.WriteFile("cloud.conf", test.conf)} {
			c := test.command
			c.File, c.Target, c.Preflight.Timeout = file, connect.Options{Stdin: strings.NewReader(test.conf)}, time.Minute
			var out bytes.Buffer
			if code := report.ExitCode(c.Run(t.Context(), &out)); code != test.code || !strings.Contains(out.String(), test.want) {
				t.Errorf("%s, from %s: got %d, want %d and %q in\n%s", name, file, code, test.code, test.want, &out)
			}
		}
	}
}

func TestRun_MissingFile(t *testing.T) {
	var out bytes.Buffer
	c := Command{File: "missing.conf", Cloud: true}
	if code := report.ExitCode(c.Run(t.Context(), &out)); code != ExitErrors || !strings.Contains(out.String(), "Cannot read the file") {
		t.Errorf("got %d and\n%s", code, &out)
	}
}

func TestShowResults_FixesFold(t *testing.T) {
	var out bytes.Buffer
	showResults(&out, &report.Page{Width: 30}, []preflight.Result{{Check: "a", State: preflight.Fails, Fix: []text.Command{
		"# ask the operators of the cloud for it", "openstack router add subnet kubernetes kubernetes",
	}}})
	if want := "    # ask the operators of the\n    # cloud for it\n    openstack router add \\\n"; !strings.Contains(out.String(), want) {
		t.Errorf("got\n%s", &out)
	}
}

func TestShowResults_EachCauseOnce(t *testing.T) {
	refused := func(check string, list text.Command) preflight.Result {
		return preflight.Result{Check: check, State: preflight.Skipped, Detail: "not checked", Fix: []text.Command{"# by hand:", list}}
	}
	var out bytes.Buffer
	showResults(&out, &report.Page{}, []preflight.Result{refused("flavor-id", "list flavors"), refused("availability-zone", "list zones")})
	if got := out.String(); strings.Count(got, "not checked") != 1 || !strings.Contains(got, "skipped flavor-id, availability-zone\n") ||
		!strings.Contains(got, "    # by hand:\n    list flavors\n    list zones\n") {
		t.Errorf("got\n%s", got)
	}
}
