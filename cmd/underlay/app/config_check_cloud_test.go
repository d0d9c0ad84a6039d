package app

import (
	"bytes"
	"strings"
	"testing"

	"underlay/internal/text"
	"underlay/internal/tool/report"
	"underlay/pkg/preflight"
)

func TestConfigCheck_FixesFold(t *testing.T) {
	var out bytes.Buffer
	showResults(&out, &report.Page{Width: 30}, []preflight.Result{{Check: "a", State: preflight.Fails, Fix: []text.Command{
		"# ask the operators of the cloud for it", "openstack router add subnet kubernetes kubernetes",
	}}})
	if want := "    # ask the operators of the\n    # cloud for it\n    openstack router add \\\n"; !strings.Contains(out.String(), want) {
		t.Errorf("got\n%s", &out)
	}
}

func TestConfigCheck_Cloud(t *testing.T) {
	w := newLiving(t)
	for format, want := range map[string]string{"text": "--remote-ip 10.244.0.0/16", "json": `"check": "pod rules"`} {
		var out bytes.Buffer
		code := Run(t.Context(), []string{"config", "check", "--cloud", "--cluster-cidr=10.244.0.0/16", "-o", format, w.Conf}, &out, &out)
		if code != exitErrors || !strings.Contains(out.String(), want) {
			t.Errorf("got exit code %d and\n%s", code, &out)
		}
	}
}
