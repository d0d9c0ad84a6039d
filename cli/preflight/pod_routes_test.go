package preflight

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"underlay/internal/neutron"
)

func TestPodRoutes_TakenByOthers(t *testing.T) {
	p := &project{}
	p.ClusterCIDRs = []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}
	for destination, want := range map[string]bool{
		"10.244.3.0/24": true, "10.244.0.0/17": true, "10.244.0.0/16": false, "10.0.0.0/8": false, "0.0.0.0/0": false, "10.9.0.0/24": false,
	} {
		r := &router{}
		r.Routes = append(r.Routes, neutron.Route{Destination: destination, NextHop: "10.0.0.9"})
		got, found := p.takenRoutes(r)
		if found != want || found && !strings.Contains(fmt.Sprint(got), "stays unavailable") {
			t.Errorf("%s: got %v, want a warning that nodes stay unavailable: %t", destination, got, want)
		}
	}
}
