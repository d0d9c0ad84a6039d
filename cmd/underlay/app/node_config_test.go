package app_test

import (
	"bytes"
	"strings"
	"testing"

	cli "underlay/cmd/underlay/app"
	"underlay/internal/testing/tooltest"
)

const nodeConfigOfFlags = "--subnet 10.1.0.0/24 --cluster-cidr 10.244.0.0/16"

// wantNodeConfig runs the command, looks for the texts in both outputs, and returns standard output.
func wantNodeConfig(t *testing.T, args string, wantCode int, texts ...string) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	code := cli.Run(t.Context(), strings.Fields("node-config "+args), &stdout, &stderr)
	if code != wantCode {
		t.Errorf("%s: got exit code %d, want %d: %s", args, code, wantCode, &stderr)
	}
	if code != 0 && stdout.Len() > 0 {
		t.Errorf("%s: failed, but printed user data", args)
	}
	for _, want := range texts {
		if !strings.Contains(stdout.String()+stderr.String(), want) {
			t.Errorf("%s: the output lacks %q: %s", args, want, &stderr)
		}
	}
	return stdout.String()
}

func TestNodeConfig_BadFlags(t *testing.T) {
	t.Setenv("OS_CLOUD", "")
	t.Setenv("OS_AUTH_URL", "")
	wantNodeConfig(t, "", 1, "--cluster-cidr")
	wantNodeConfig(t, "--cluster-cidr 10.244.0.0/16", 1, "name a cloud")
	for flags, want := range map[string]string{
		"-o json":                    "unknown output format",
		"-o files":                   "needs --dir",
		"-o ignition --dir node":     "mutually exclusive",
		"--dir node_config.go":       "write into node_config.go",
		"--cluster-name blue":        "needs --static-pod",
		"--subnet 10.0.0.0/33":       `"10.0.0.0/33" is not a CIDR`,
		"--service-cidr x":           "--service-cidr",
		"--mtu -1":                   "the MTU is -1",
		"--timeout 0":                "--timeout",
		"--with-credentials no-such": "no-such",
	} {
		wantNodeConfig(t, nodeConfigOfFlags+" "+flags, 1, want)
	}
}

func TestNodeConfig_FlagsReachOptions(t *testing.T) {
	wantNodeConfig(t, nodeConfigOfFlags+" --mtu 1400", 0, "#cloud-config", "MTU=1400")
	wantNodeConfig(t, nodeConfigOfFlags+" --static-pod ccm:v1 -o ignition", 0, `"version": "3.4.0"`, "/etc/kubernetes/manifests/")
	wantNodeConfig(t, nodeConfigOfFlags+" --dir "+t.TempDir(), 0, "Wrote ")
	wantNodeConfig(t, nodeConfigOfFlags+" --on-link --node-cidr-mask-size-ipv4 25", 0, "count=512", "pods-on-link.timer", "strictARP")
	wantNodeConfig(t, nodeConfigOfFlags+" --node-cidr-mask-size-ipv4 25", 1, "needs --on-link")
}

func TestNodeConfig_OnLinkFlagBeatsFile(t *testing.T) {
	w := tooltest.NewLiving(t)
	args := "--cluster-cidr 10.244.0.0/16 --cloud-config " + w.WriteFile("link.conf", w.ConfText()+"[Route]\naddress-pairs-only=true\non-link=true\n")
	for flag, want := range map[string]bool{"": true, " --on-link=false": false} {
		if got := strings.Contains(wantNodeConfig(t, args+flag, 0), "pods-on-link.timer"); got != want {
			t.Errorf("%q: got on-link routes %v, want %v", flag, got, want)
		}
	}
}
