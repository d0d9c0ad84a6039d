package status

import (
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/explain"
	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
)

// Cilium's agent does not start with native routing and masquerading unless it has ipv4NativeRoutingCIDR.
func TestPodNetwork_CiliumValuesHaveNativeRoutingCIDR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newOverlayCluster(t)
		for i, server := range c.Stack.Servers {
			cidr := []string{"10.244.0.0/24", "10.244.1.0/24"}[i]
			kubetest.Recreate(t, c.Kube.CoreV1().Nodes(), server.Name, func(n *v1.Node) { n.Spec.PodCIDR, n.Spec.PodCIDRs = cidr, []string{cidr} })
			c.Cloud.SetPortSecurity(server.PortIDs[0], false)
		}
		c.cni.Cilium(map[string]string{"ipam": "kubernetes", "routing-mode": "tunnel", "enable-ipv4-masquerade": "true"})
		if got, text := c.verdict(); got.State == explain.TunnelCanBeTurnedOff && !strings.Contains(text, "ipv4NativeRoutingCIDR") {
			t.Errorf("got\n%s", c.text(Options{Target: c.target()}))
		}
	})
}

// The rule for NodePorts does not admit VXLAN from a subnet that was added later.
func TestPodNetwork_NodePortRuleIsNoRuleForTunnel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWithKeys(t)
		plugins["Calico with VXLAN"](c, podRange, false)
		_, client := c.Client()
		for _, g := range c.Cloud.SecurityGroups() {
			for _, rule := range g.Rules {
				if g.ID == c.groupID && rule.RemoteGroupID != "" {
					c.must(client.DeleteRule(t.Context(), rule.ID))
				}
			}
		}
		c.allow(neutron.RuleMatch{RemotePrefix: "192.168.11.0/24"})
		c.allow(neutron.RuleMatch{RemotePrefix: "0.0.0.0/0", Protocol: "udp", PortMin: 30000, PortMax: 32767})
		c.addNodeOnOtherSubnet()
		if got, _ := c.verdict(); got.State == explain.NoTunnel {
			t.Errorf("got %q, although the groups drop UDP 4789 from 192.168.12.0/24", got.Summary)
		}
	})
}

// "Uses a tunnel" is the guide's signal that the flag and the address pairs can be removed.
func TestPodNetwork_CiliumAgentsHaveNotReturnedToTunnel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPluginSetup().build(t, "", false)
		c.changeCiliumWithoutRestart(true)
		if got, _ := c.verdict(); got.State != explain.PodNetworkNotChecked {
			t.Errorf("got %q, although the agents started before the change of routing-mode", got.Summary)
		}
	})
}
