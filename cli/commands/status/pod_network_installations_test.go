package status

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
)

// runFlannelWithoutDaemonSet gives the nodes pod CIDRs, the annotations of flannel and a version of the kubelet.
func (c *pluginCluster) runFlannelWithoutDaemonSet(version string) {
	for i, name := range c.nodeNames() {
		kubetest.Recreate(c.T, c.Kube.CoreV1().Nodes(), name, func(n *v1.Node) {
			n.Annotations = map[string]string{"flannel.alpha.coreos.com/backend-type": "vxlan"}
			n.Spec.PodCIDR = fmt.Sprintf("10.244.%d.0/24", i)
			n.Spec.PodCIDRs, n.Status.NodeInfo.KubeletVersion = []string{n.Spec.PodCIDR}, version
		})
	}
}

const k3sVersion = "v1.37.3+k3s1"

// With flannel's tunnel, a node reaches the pods of other nodes from the first address of its pod CIDR.
func TestPodNetwork_PoliciesThatAllowNodesByTunnelAddress(t *testing.T) {
	for name, install := range map[string]func(*pluginCluster){
		"Canal": func(c *pluginCluster) { plugins["flannel"](c, podRange, true) },
		"k3s":   func(c *pluginCluster) { c.runFlannelWithoutDaemonSet(k3sVersion) },
		"k3s with Calico for policies": func(c *pluginCluster) {
			c.runFlannelWithoutDaemonSet(k3sVersion)
			c.cni.Calico("none")
			c.cni.IPPool("default-pool", podRange, "vxlanMode: Never")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newPluginSetup().build(t, "", true)
				install(c)
				for name, cidr := range map[string]string{"from-nodes": "10.244.1.0/32", "from-office": "198.51.100.0/24"} {
					from := []networking.NetworkPolicyPeer{{IPBlock: &networking.IPBlock{CIDR: cidr}}}
					c.must(c.Kube.Tracker().Add(&networking.NetworkPolicy{
						ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name},
						Spec:       networking.NetworkPolicySpec{Ingress: []networking.NetworkPolicyIngressRule{{From: from}}},
					}))
				}
				got, text := c.verdict()
				if got.State != explain.TunnelCanBeTurnedOff || !strings.Contains(text, "shop/from-nodes") || strings.Contains(text, "from-office") {
					t.Errorf("got %s: %s", got.State, text)
				}
			})
		})
	}
}

func TestPodNetwork_AnnotationsOfRemovedFlannelAreNoTunnel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		setup := newPluginSetup()
		setup.conf, setup.flags, setup.paired = "[Route]\n", []string{"--cluster-cidr=" + podRange}, 0
		c := setup.build(t, "", false)
		c.runFlannelWithoutDaemonSet("v1.37.3")
		if got, text := c.verdict(); got.State != explain.TrafficLost {
			t.Errorf("got %s for a cluster without routes: %s", got.State, text)
		}
	})
}

func TestPodNetwork_FelixRoutesWithoutBGP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPluginSetup().build(t, "", false)
		c.cni.Calico("vxlan")
		c.cni.IPPool("default-pool", podRange, "vxlanMode: Never")
		c.cni.Custom("{apiVersion: crd.projectcalico.org/v1, kind: FelixConfiguration, metadata: {name: default}, spec: {programClusterRoutes: EnabledNoEncapOnly}}")
		if got, text := c.verdict(); got.State != explain.NoTunnel {
			t.Errorf("got %s: %s", got.State, text)
		}
	})
}

// Calico takes addresses from a second pool only when it needs a new block.
func TestPodNetwork_SecondPoolLosesNothingUntilItIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const block = "{apiVersion: crd.projectcalico.org/v1, kind: IPAMBlock, metadata: {name: %s}, spec: {cidr: %s, allocations: [0]}}"
		c := newPluginSetup().build(t, "Calico with VXLAN", false)
		c.cni.Custom(fmt.Sprintf(block, "first", "10.244.0.0/26"))
		c.cni.IPPool("second-pool", "10.245.0.0/16", "vxlanMode: CrossSubnet")
		if got, text := c.verdict(); got.State != explain.NoTunnel || !strings.Contains(text, "--remote-ip 10.24") {
			t.Errorf("got %s, want the steps for the second pool: %s", got.State, text)
		}
		c.wantNothingBroken()
		c.cni.Custom(fmt.Sprintf(block, "second", "10.245.0.0/26"))
		if got, text := c.verdict(); got.State != explain.TrafficLost {
			t.Errorf("got %s with a pod in the second pool: %s", got.State, text)
		}
	})
}

func TestPodNetwork_TunneledTrafficNeedsNoRules(t *testing.T) {
	for name, tunnel := range map[string]bool{"between two subnets": false, "within a subnet": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				setup := newPluginSetup()
				setup.nodeRule = false
				c := setup.build(t, "Calico with VXLAN", tunnel)
				if !tunnel {
					c.allow(neutron.RuleMatch{RemotePrefix: c.Cloud.Port(c.Stack.Servers[0].PortIDs[0]).FixedIPs[0].Address + "/24"})
					c.addNodeOnOtherSubnet()
				}
				if _, text := c.verdict(); strings.Contains(text, "Warnings") {
					t.Errorf("got %s", text)
				}
				c.wantNothingBroken()
			})
		})
	}
}

// The project sees no metadata port of OVN, and the group allows only its own members.
func TestUnknownBackend_IsNoOutageAndHasStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		setup := newPluginSetup()
		setup.podRule = false
		c := setup.build(t, "Calico with VXLAN", false)
		for _, port := range c.Cloud.Ports() {
			if strings.HasPrefix(port.DeviceID, "ovnmeta-") {
				c.Cloud.DeletePort(port.ID)
			}
		}
		got, text := c.verdict()
		if got.State != explain.PodNetworkNotChecked || !strings.Contains(fmt.Sprint(got.Steps), "--remote-ip "+podRange) {
			t.Errorf("got %q and the steps %v, want the rule for the pod range", got.Summary, got.Steps)
		}
		if strings.Contains(text, "Not serving") || !strings.Contains(text, "is lost if the cloud uses OVN") {
			t.Errorf("got %s", text)
		}
		c.wantNothingBroken()
		c.allow(neutron.RuleMatch{RemotePrefix: podRange})
		if got, text := c.verdict(); got.State != explain.NoTunnel {
			t.Errorf("got %s after the step: %s", got.State, text)
		}
	})
}
