package config_test

import (
	"testing"

	"underlay/pkg/config"
)

func TestIgnoredProtections(t *testing.T) {
	for lines, want := range map[string]config.Protection{
		"[LoadBalancerClass \"private\"]\ninternal-lb=true":  config.Internal,
		"[BlockStorage]\ninternal-lb=true":                   config.Internal,
		"[Global]\ninternal-lb":                              config.Internal,
		"[LoadBalancers]\ninternal-lb=true":                  config.Internal,
		"[LoadBalancer \"private\"]\ninternal_lb=true":       config.Internal,
		"[LoadBalancer]\ninternal=true":                      config.Internal,
		"[LoadBalancer]\ninteral-lb=true":                    config.Internal,
		"[LoadBalancer]\ninternal-load-balancer=yes":         config.Internal,
		"[LoadBalancer]\nrestricted=all":                     config.Restrictions,
		"[Networking]\nrestrict=sharing":                     config.Restrictions,
		"[LoadBalancer]\nsource-ranges=192.0.2.0/24":         config.SourceRanges,
		"[LoadBalancer]\ndefault-tls-container=https://a/b":  config.TLS,
		"[Global]\ndefault-tls-container-ref=https://a/b":    config.TLS,
		"[LoadBalancer]\n# private\rinternal-lb=true":        config.Internal,
		"[LoadBalancer]\navailability-zone=a\rrestrict=all":  config.Restrictions,
		"[LoadBalancer]\r\n\rinternal-lb=true\r\r":           "",
		"[LoadBalancer]\n# one\rtwo":                         "",
		"[BlockStorage]\ninternal-lb=false":                  "",
		"[LoadBalancer]\ninternal-lb=true\ninternal=true":    "",
		"[LoadBalancer]\nenabled=false\ninternal=true":       "",
		"[LoadBalancer]\ninternal-network-name=nodes":        "",
		"[Networking]\ninternal-netork-name=nodes":           "",
		"[LoadBalancer]\ntls-insecure=true":                  "",
		"[LoadBalancer]\nmonitor-interval=5s":                "",
		"[LoadBalancer]\nallow-unenforced-range=true":        "",
		"[Global]\ncert-fle=/etc/a\nssl-verify=true":         "",
		"[Global]\nendpoint-type=internal\nunrestricted=yes": "",
		"[Global]\ninternalSecret":                           "",
		"[Manila]\nprivate=true":                             "",
	} {
		conf, report := read(sound + lines + "\n")
		var got config.Protection
		if ignored := conf.LoadBalancer.IgnoredProtections; len(ignored) > 0 {
			got = ignored[0].Meant
		}
		if got != want || (report.Count(config.Error) == 1) != (want != "") || report.Err() != nil {
			t.Errorf("%q: got %q and the problems %v, want %q in a usable file", lines, got, report.Problems, want)
		}
	}
}

func TestIgnoredProtections_EditIsNotFatal(t *testing.T) {
	reading := func(lines string) config.Reading {
		conf, report := read(sound + lines)
		return config.Reading{Config: conf, Problems: report.Problems}
	}
	ignoring := reading("[Global]\ninternal-lb=true\n")
	if edit := ignoring.EditSince(ignoring, config.Controller); len(edit.Errors)+len(edit.Warnings) > 0 {
		t.Errorf("without an edit: got %+v", edit)
	}
	if edit := ignoring.EditSince(reading(""), config.Controller); len(edit.Errors) > 0 || len(edit.Warnings) != 1 {
		t.Errorf("after the line was added: got %+v, want one warning", edit)
	}
}
