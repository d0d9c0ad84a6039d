package preflight

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"underlay/internal/neutron"
	"underlay/pkg/config"
)

func TestGroups_OfClusterAPI(t *testing.T) {
	p := &project{}
	p.Config = &config.Config{}
	p.groups.Value = []neutron.SecurityGroup{{ID: "workers", Name: "k8s-cluster-default-blue-secgroup-worker"}}
	got := fmt.Sprint(p.judgeGroups([]traffic{
		{remote: netip.MustParsePrefix("10.244.0.0/16")}, {protocol: "tcp", remote: netip.MustParsePrefix("10.0.0.0/24")},
	}, "").Fix)
	for _, want := range []string{"clusterNodesSecurityGroupRules", `"10.244.0.0/16"}`, "portRangeMax: 32767}"} {
		if strings.Count(got, want) != 1 {
			t.Errorf("got %s, want %s once", got, want)
		}
	}
}
