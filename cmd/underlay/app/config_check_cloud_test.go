package app

import (
	"bytes"
	"strings"
	"testing"

	"underlay/cli/commands/configcheck"
	"underlay/internal/testing/tooltest"
)

func TestConfigCheck_Cloud(t *testing.T) {
	w := tooltest.NewLiving(t)
	for format, want := range map[string]string{"text": "--remote-ip 10.244.0.0/16", "json": `"check": "pod rules"`} {
		var out bytes.Buffer
		code := Run(t.Context(), []string{"config", "check", "--cloud", "--cluster-cidr=10.244.0.0/16", "-o", format, w.Conf}, &out, &out)
		if code != configcheck.ExitErrors || !strings.Contains(out.String(), want) {
			t.Errorf("got exit code %d and\n%s", code, &out)
		}
	}
}
