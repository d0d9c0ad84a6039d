package preflight_test

import (
	"net/netip"
	"strings"
	"testing"

	"underlay/pkg/config"
)

func TestCheck_OnLink(t *testing.T) {
	for want, change := range map[string]func(*project){
		"ok on-link":                 func(*project) {},
		"skipped the network plugin": func(p *project) { p.Config.Route.OnLink = false },
		"fails 10.0.0.0/8 overlaps":  func(p *project) { p.ClusterCIDRs[0] = netip.MustParsePrefix("10.0.0.0/8") },
		"warning on-link routes need all nodes on one network": func(p *project) {
			p.secondRouter("")
			p.Subnet = ""
		},
	} {
		got := check(t, func(p *project) {
			p.Config.Route = config.Route{Present: true, AddressPairsOnly: true, OnLink: true}
			change(p)
		})
		if !strings.Contains(got, "\npod routes "+want) {
			t.Errorf("want %q in %s", want, got)
		}
	}
}
