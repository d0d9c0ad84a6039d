package config_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/pkg/config"
)

func reading(text string) config.Reading {
	cfg, report := config.Read(strings.NewReader(text), "/etc/config/cloud.conf", config.Env{})
	return config.Reading{Config: cfg, Problems: report.Problems}
}

func TestEditSince(t *testing.T) {
	const login = "auth-url=https://keystone.example.org/v3\napplication-credential-id=a\napplication-credential-secret=b\n"
	const start = "[Global]\n" + login + "[LoadBalancer]\nold-mistake=1\n"
	keys := func(names ...string) config.Edit { return config.Edit{Keys: names} }
	for name, tt := range map[string]struct {
		text            string
		manager, driver config.Edit
	}{
		"a comment":          {text: "# ours\n" + start},
		"a default":          {text: start + "create-monitor=false\n"},
		"credentials":        {text: strings.Replace(start, "secret=b", "secret=c", 1)},
		"load balancers":     {text: start + "create-monitor=true\nrestrict=all\n", manager: keys("[LoadBalancer] create-monitor", "[LoadBalancer] restrict")},
		"a default of pools": {text: start + "monitor-delay=5s\n", manager: keys("[LoadBalancer] monitor-delay")},
		"an empty [Route]":   {text: start + "[Route]\n", manager: keys("[Route]")},
		"a class":            {text: start + "[LoadBalancerClass \"gold\"]\nlb-provider=ovn\n", manager: keys(`[LoadBalancerClass "gold"]`)},
		"the region":         {text: strings.Replace(start, "[Global]\n", "[Global]\nregion=north\n", 1), manager: keys("[Global] region")},
		"another cloud":      {text: start + "[Global \"two\"]\n" + login, driver: keys(`[Global "two"]`)},
		"volumes":            {text: start + "[BlockStorage]\nignore-volume-az=true\n", driver: keys("[BlockStorage] ignore-volume-az")},
		"both":               {start + "[Metadata]\nrequest-timeout=5s\n", keys("[Metadata] request-timeout"), keys("[Metadata] request-timeout")},
		"a mistyped key":     {start + "create-monitors=true\n", config.Edit{Warnings: []string{"cloud.conf:7"}}, config.Edit{Warnings: []string{"cloud.conf:7"}}},
		"a wrong value":      {start + "create-monitor=perhaps\n", config.Edit{Errors: []string{"cloud.conf:7"}}, config.Edit{Errors: []string{"cloud.conf:7"}}},
	} {
		for program, want := range map[config.Program]config.Edit{config.Controller: tt.manager, config.CSI: tt.driver} {
			if diff := cmp.Diff(want, reading(tt.text).EditSince(reading(start), program)); diff != "" {
				t.Errorf("%s, for the %s (-want +got):\n%s", name, program, diff)
			}
		}
	}
}
