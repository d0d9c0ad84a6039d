package nodeconfig

import (
	"fmt"
	"strings"
	"testing"
)

func TestBuild_OnLink(t *testing.T) {
	for want, change := range map[string]func(*Settings){
		"numbers='64836 0 0 0 0 0 0 0'\nsize=64\ncount=256": func(*Settings) {},
		"daddr != { 10.244.0.0/16 } masquerade":             func(*Settings) {},
		"only if 10.0.0.0/24 and 10.0.1.0/24 are on one":    func(*Settings) {},
		"size=26\ncount=1024":                               func(s *Settings) { s.OnLink.MaskIPv4 = 26 },
		"ipv4 is 15, but must be from 16 to 30":             func(s *Settings) { s.OnLink.MaskIPv4 = 15 },
		"ipv6 is 127, but must be from 56 to 126":           func(s *Settings) { s.OnLink.MaskIPv6 = 127 },
		"more than 8192 pod CIDRs of /70":                   func(s *Settings) { s.OnLink.MaskIPv6 = 70 },
		"the subnets are on red and blue":                   func(s *Settings) { s.Network.IDs = []string{"red", "blue"} },
	} {
		s := dualStack()
		s.OnLink = &OnLink{}
		change(&s)
		node, err := Build(s)
		if !strings.Contains(fmt.Sprint(contents(node), s.Warnings(), err), want) {
			t.Errorf("want %q in the files, the warnings or the error (%v)", want, err)
		}
	}
}
