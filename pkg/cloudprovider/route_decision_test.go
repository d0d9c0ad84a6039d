package cloudprovider

import (
	"strings"
	"testing"

	"underlay/pkg/config"
)

func TestDecideRoutes(t *testing.T) {
	section := config.Route{Present: true}
	for name, tc := range map[string]struct {
		flags      RouteFlags
		route      config.Route
		wantCIDRs  string
		wantReason string
		surprising bool
		onlyIfOurs bool
		wantErr    string
	}{
		"section and CIDR":                {flags: RouteFlags{true, false, false, "10.244.0.0/16", false, ""}, route: section, wantCIDRs: "10.244.0.0/16"},
		"section with a router":           {flags: RouteFlags{true, false, false, "10.244.0.0/16", false, ""}, route: config.Route{Present: true, RouterID: "r"}, wantCIDRs: "10.244.0.0/16"},
		"a distribution's, no router":     {flags: RouteFlags{true, true, false, "10.244.0.0/16", true, ""}, route: section, wantCIDRs: "10.244.0.0/16", onlyIfOurs: true},
		"a distribution's, with a router": {flags: RouteFlags{true, true, false, "10.244.0.0/16", true, ""}, route: config.Route{Present: true, RouterID: "r"}, wantCIDRs: "10.244.0.0/16"},
		"no section, flag given":          {flags: RouteFlags{true, true, false, "10.244.0.0/16", false, ""}, wantCIDRs: "10.244.0.0/16"},
		"no section, flag at default":     {flags: RouteFlags{true, false, false, "10.244.0.0/16", false, ""}, wantReason: "no [Route] section"},
		"turned off":                      {flags: RouteFlags{false, true, false, "10.244.0.0/16", false, ""}, route: section, wantReason: "--configure-cloud-routes=false"},
		"controller turned off":           {flags: RouteFlags{true, true, true, "10.244.0.0/16", false, ""}, route: section, wantReason: "--controllers", surprising: true},
		"controller off, flag at default": {flags: RouteFlags{true, false, true, "10.244.0.0/16", false, ""}, route: section, wantReason: "--controllers"},
		"CIDR missing does not crash":     {flags: RouteFlags{true, false, false, "", false, ""}, route: section, wantReason: "--cluster-cidr is missing", surprising: true},
		"CIDR of spaces":                  {flags: RouteFlags{true, false, false, "  ", false, ""}, route: section, wantReason: "--cluster-cidr is missing", surprising: true},
		"dual stack, spaces, sloppy":      {flags: RouteFlags{true, false, false, "10.244.3.4/16, fd00:0::1/56", false, ""}, route: section, wantCIDRs: "10.244.0.0/16 fd00::/56"},
		"not a CIDR":                      {flags: RouteFlags{true, false, false, "10.244.0.0", false, ""}, route: section, wantErr: `"10.244.0.0" is not a CIDR`},
		"two of one family":               {flags: RouteFlags{true, false, false, "10.1.0.0/16,10.2.0.0/16", false, ""}, route: section, wantErr: "same address family"},
		"every problem at once":           {flags: RouteFlags{true, false, false, "x,10.1.0.0/16,10.2.0.0/16", false, ""}, route: section, wantErr: "is not a CIDR such as 10.244.0.0/16\n--cluster-cidr: 10.1.0.0/16 and 10.2.0.0/16"},
		"key without a range":             {flags: RouteFlags{ConfigureCloudRoutes: true}, route: section.WithClusterCIDRAllowed(), wantReason: "set --allow-cluster-cidr", surprising: true},
		"allow flag wins":                 {flags: RouteFlags{false, true, true, "x", true, "10.1.0.0/16,fd00::/56"}, wantCIDRs: "10.1.0.0/16 fd00::/56"},
		"allow flag unusable":             {flags: RouteFlags{AllowClusterCIDR: "true"}, wantErr: `--allow-cluster-cidr: "true" is not a CIDR`},
		"bad CIDR but routes not wanted":  {flags: RouteFlags{true, false, false, "x", false, ""}, wantReason: "no [Route] section"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := decideRoutes(tc.flags, tc.route)
			if (err != nil) != (tc.wantErr != "") || err != nil && !strings.Contains(err.Error(), tc.wantErr) {
				t.Fatalf("got error %v, want %q", err, tc.wantErr)
			}
			if err != nil {
				return
			}
			var cidrs []string
			for _, c := range got.CIDRs {
				cidrs = append(cidrs, c.String())
			}
			if strings.Join(cidrs, " ") != tc.wantCIDRs || !strings.Contains(got.Reason, tc.wantReason) || got.Surprising != tc.surprising || got.OnlyIfOurs != tc.onlyIfOurs {
				t.Errorf("got %+v, want CIDRs %q, reason with %q, surprising %v, only if ours %v", got, tc.wantCIDRs, tc.wantReason, tc.surprising, tc.onlyIfOurs)
			}
		})
	}
}
