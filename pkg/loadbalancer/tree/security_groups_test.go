package tree_test

import (
	"testing"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

func TestIsManagedRule(t *testing.T) {
	cluster := owner.Cluster{Name: "blue", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}
	own := &neutron.SecurityGroup{Description: cluster.SecurityGroupDescription(owner.Service{Namespace: "shop", Name: "web"})}
	rule := &neutron.GroupRule{RuleMatch: neutron.RuleMatch{Direction: "ingress", PortMin: 80, PortMax: 80}}
	if tree.IsManagedRule(cluster, own, rule) || !tree.IsManagedRule(cluster, new(neutron.SecurityGroup), rule) {
		t.Error("an unmarked rule is managed in an adopted group, and only there")
	}
	rule.Description = cluster.Tag()
	if !tree.IsManagedRule(cluster, own, rule) {
		t.Error("a marked rule is not managed")
	}
}
