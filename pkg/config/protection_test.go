package config_test

import (
	"strings"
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
		"[Networking]\nprivate-net-name=n":                   "",
		"[LoadBalancer]\ninternal-ip=10.0.0.1":               "",
		"[Route]\nallow-cluster-cidrs=true":                  "",
		"[Route]\nallowed-pod-cidrs=10.244.0.0/16":           "",
		"[LoadBalancer]\ninternal=ture":                      config.Internal,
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

func TestIgnoredProtections_Reach(t *testing.T) {
	for lines, want := range map[string]string{
		"[LoadBalancerClass \"private\"]\ninternal-lb=true": "private",
		"[LoadBalancerClas \"private\"]\ninternal-lb=true":  "private",
		"[LoadBalancerClass]\ninternal-lb=true":             "",
		"[LoadBalancer \"private\"]\ninternal-lb=true":      "",
	} {
		if conf, _ := read(sound + lines + "\n"); conf.LoadBalancer.IgnoredProtections[0].Class != want {
			t.Errorf("%q: got %+v, want the class %q", lines, conf.LoadBalancer.IgnoredProtections, want)
		}
	}
}

func TestIgnoredProtections_AdviceHasSameMeaningAndReach(t *testing.T) {
	const class = "[LoadBalancerClass \"private\"]\n"
	for lines, want := range map[string]string{
		class + "internal-lb=true":                      "/openstack-internal-load-balancer",
		class + "default-tls-container-ref=https://a/b": "/default-tls-container-ref",
		class + "restrict=all":                          "",
		class + "create-monitor=true":                   "",
		"[Global]\ninternal-lb=true":                    "/openstack-internal-load-balancer",
		"[LoadBalancer]\ninternal-ip=10.0.0.1":          "",
		"[LoadBalancer]\npool-enable-tls=true":          "",
		"[Route]\nallow-cluster-cidrs=true":             "allow-cluster-cidr",
	} {
		_, report := read(sound + lines + "\n")
		advice := report.Problems[len(report.Problems)-1].Advice
		if !strings.Contains(advice, want) || strings.Contains(advice, "internal-lb") || strings.Contains(advice, "[LoadBalancer]") {
			t.Errorf("%q: got the advice %q, want %q and no key for all Services", lines, advice, want)
		}
	}
}
