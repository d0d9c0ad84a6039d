package verify

import (
	"fmt"
	"strings"
	"testing"

	"underlay/internal/neutron"
	"underlay/pkg/probe"
)

func TestGroups_OfClusterAPI(t *testing.T) {
	f := rightFacts(3)
	f.groups["nodes"] = neutron.SecurityGroup{ID: "nodes", Name: "k8s-cluster-default-blue-secgroup-worker"}
	got := fmt.Sprint(diagnose((&network{noRule: []int{0, 1, 2}}).observe(3), f)[0].Fix)
	if !strings.Contains(got, "clusterNodesSecurityGroupRules") || !strings.Contains(got, clusterCIDR.String()+`"}`) {
		t.Errorf("got %s, want the field and the entry for the cluster CIDR", got)
	}
}

// Nothing reaches or leaves the stray pods, but they reach other nodes, to which the plugin masquerades.
func TestStrayPods_OnlyCause(t *testing.T) {
	for name, c := range map[string]struct {
		nodes  int
		strays []int
	}{"first of two": {2, []int{0}}, "second of two": {2, []int{1}}, "two of three": {3, []int{1, 2}}, "all": {3, []int{0, 1, 2}}} {
		seen := (&network{noRoute: c.strays, noPair: c.strays}).observe(c.nodes)
		for _, p := range seen.nodePaths {
			p.Path = probe.Path{}
		}
		for _, i := range c.strays {
			seen.nodes[i].Spec.PodCIDR = fmt.Sprintf("172.30.%d.0/24", i)
		}
		found := diagnose(seen, rightFacts(c.nodes))
		got := fmt.Sprint(found)
		if len(found) != 1 || !strings.Contains(got, "ipam.mode=kubernetes") || !strings.Contains(got, ".2 is outside 172.30.") {
			t.Errorf("%s: got %s, want one cause with address, pod CIDR and setting", name, got)
		}
	}
}
