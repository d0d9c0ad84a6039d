package status

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	explaincmd "underlay/cli/commands/explain"
	"underlay/internal/neutron"
	"underlay/internal/testing/cnitest"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

// newOverlayCluster has no route settings, no address pairs and no network plugin yet. Its group allows only the tunnels.
func newOverlayCluster(t *testing.T) *pluginCluster {
	return pluginSetup{group: "nodes"}.build(t, "", true)
}

// newClusterWithKeys has the keys of allow-cluster-cidr, the pairs and the rule for pods, but no rule for the nodes.
func newClusterWithKeys(t *testing.T) *pluginCluster {
	return pluginSetup{conf: allowKeys, flags: []string{"--cluster-cidr=" + podRange}, paired: 2, group: "nodes", podRule: true}.build(t, "", true)
}

func (c *pluginCluster) allow(rule neutron.RuleMatch) {
	_, client := c.Client()
	rule.Direction, rule.EtherType = neutron.Ingress, "IPv4"
	c.must(client.CreateRules(c.T.Context(), c.groupID, "", []neutron.RuleMatch{rule}))
}

func (c *pluginCluster) addNode(name string, network simulator.Network) simulator.Server {
	server := c.Cloud.AddServer(simulator.ServerSpec{Name: name, Networks: []simulator.NIC{{NetworkID: network.ID, SubnetIDs: network.SubnetIDs}}})
	c.setGroup(server)
	kubetest.Create(c.T, c.Kube.CoreV1().Nodes(), kubetest.Node(server))
	return server
}

// replaceNodes replaces the nodes with two on a new network.
func (c *pluginCluster) replaceNodes(spec simulator.NetworkSpec) (simulator.Network, []simulator.Server) {
	for _, name := range c.nodeNames() {
		c.must(c.Kube.CoreV1().Nodes().Delete(c.T.Context(), name, metav1.DeleteOptions{}))
	}
	network := c.Cloud.AddNetwork(spec)
	return network, []simulator.Server{c.addNode(spec.Name+"-0", network), c.addNode(spec.Name+"-1", network)}
}

func (c *pluginCluster) wantNothingBroken() {
	c.T.Helper()
	var out strings.Builder
	if err := explaincmd.Explain(quiet(c.T.Context()), &out, nil, explaincmd.Options{Target: c.target(), ExitCode: true}); err != nil {
		c.T.Errorf("explain --exit-code fails for a working cluster: %v\n%s", err, &out)
	}
}

// Cilium sends the packets of both families through one tunnel between the nodes' IPv4 addresses, unless it has
// underlay-protocol: ipv6.
func TestWorkingCluster_DualStackCiliumNeedsNoIPv6Rule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newOverlayCluster(t)
		network, _ := c.replaceNodes(simulator.NetworkSpec{Name: "dual", Subnets: []string{"192.168.12.0/24", "fd00:12::/64"}})
		for _, subnet := range network.SubnetIDs {
			c.Cloud.AttachSubnet(c.Stack.Router, subnet)
		}
		// Only ICMP and the kubelet are open over IPv6, as well as the tunnel over IPv4.
		_, client := c.Client()
		c.must(client.CreateRules(t.Context(), c.groupID, "", []neutron.RuleMatch{
			{Direction: neutron.Ingress, EtherType: "IPv6", Protocol: "ipv6-icmp"},
			{Direction: neutron.Ingress, EtherType: "IPv6", Protocol: "tcp", PortMin: 10250, PortMax: 10250, RemoteGroupID: c.groupID},
		}))
		c.cni.Cilium(map[string]string{
			"ipam": "cluster-pool", "routing-mode": "tunnel", "tunnel-protocol": "vxlan", "tunnel-port": "4789",
			"enable-ipv6": "true", "cluster-pool-ipv4-cidr": podRange, "cluster-pool-ipv6-cidr": "fd00:244::/104",
		})
		c.wantNothingBroken()
	})
}

// A disabled pool is Calico's way to exempt destinations from natOutgoing. The permission for ipamblocks is optional.
func TestWorkingCluster_DisabledCalicoPoolWithoutBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newOverlayCluster(t)
		plugins["Calico with VXLAN"](c, podRange, true)
		c.cni.IPPool("no-nat", "172.16.0.0/12", "disabled: true")
		c.cni.Dynamic.PrependReactor("list", "ipamblocks", func(a clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(a.GetResource().GroupResource(), "", errors.New("no"))
		})
		c.wantNothingBroken()
	})
}

func TestWorkingCluster_CalicoPoolThatSelectsNoNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newOverlayCluster(t)
		plugins["Calico with IPIP"](c, podRange, true)
		c.cni.Custom(`{apiVersion: crd.projectcalico.org/v1, kind: IPPool, metadata: {name: reserved}, spec: {cidr: 10.245.0.0/24, nodeSelector: "!all()"}}`)
		c.wantNothingBroken()
	})
}

// The plugin announces the pods to the physical routers of a provider network. Neutron has no router and no filter there.
func TestWorkingCluster_BGPOnProviderNetwork(t *testing.T) {
	for name, install := range map[string]func(*pluginCluster){
		"Calico on two racks": func(c *pluginCluster) {
			rack := c.Cloud.AddNetwork(simulator.NetworkSpec{Name: "rack2", Subnets: []string{"192.168.13.0/24"}, PortSecurity: new(false)})
			server := c.Cloud.AddServer(simulator.ServerSpec{Name: "rack2-0", Networks: []simulator.NIC{{NetworkID: rack.ID}}})
			kubetest.Create(c.T, c.Kube.CoreV1().Nodes(), kubetest.Node(server))
			c.cni.Calico("bird")
			c.cni.IPPool("default-pool", podRange, "ipipMode: Never, vxlanMode: Never")
		},
		"Cilium": func(c *pluginCluster) {
			c.cni.Cilium(map[string]string{"ipam": "cluster-pool", "cluster-pool-ipv4-cidr": podRange, "routing-mode": "native", "enable-bgp-control-plane": "true"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newOverlayCluster(t)
				_, servers := c.replaceNodes(simulator.NetworkSpec{Name: "rack1", Subnets: []string{"192.168.12.0/24"}})
				for _, server := range servers {
					c.Cloud.SetPortSecurity(server.PortIDs[0], false)
				}
				install(c)
				c.wantNothingBroken()
			})
		})
	}
}

// Between subnets, CrossSubnet still uses the tunnel, so the nodes of another subnet need only its port.
func TestWorkingCluster_CrossSubnetNeedsOnlyTunnelBetweenSubnets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWithKeys(t)
		plugins["Calico with VXLAN"](c, podRange, false)
		c.allow(neutron.RuleMatch{RemotePrefix: "192.168.11.0/24"})
		c.addNodeOnOtherSubnet()
		if text := c.text(Options{Target: c.target()}); strings.Contains(text, "Not serving") {
			t.Errorf("got\n%s", text)
		}
	})
}

// A second range is the way to extend Cilium's cluster pool.
func TestWorkingCluster_CiliumWithTwoRangesIsCheckedQuickly(t *testing.T) {
	const nodes = 300
	synctest.Test(t, func(t *testing.T) {
		w := tooltest.NewLarge(t, tooltest.Size{Nodes: nodes})
		plugin := cnitest.New(t, w.Kube)
		cost := func() int64 {
			reader := w.Reader(openstack.Options{})
			reader.Config.Route.Present, reader.ClusterCIDRs = false, nil
			reader.Dynamic = plugin.Dynamic
			began := tooltest.ProcessorTime()
			if _, err := commands["status"](quiet(t.Context()), reader); err != nil {
				t.Fatal(err)
			}
			return (tooltest.ProcessorTime() - began).Milliseconds()
		}
		without := cost()
		plugin.Cilium(map[string]string{"ipam": "cluster-pool", "routing-mode": "tunnel", "cluster-pool-ipv4-cidr": "172.20.0.0/16 100.64.0.0/14"})
		for i := range nodes {
			block := fmt.Sprintf("172.20.%d.0/24", i)
			if i > 255 {
				block = fmt.Sprintf("100.%d.%d.0/24", 63+i/256, i%256)
			}
			plugin.Custom(fmt.Sprintf("{apiVersion: cilium.io/v2, kind: CiliumNode, metadata: {name: worker-%d}, spec: {ipam: {podCIDRs: [%s]}}}", i, block))
		}
		if with := cost(); with > 3*without+100 {
			t.Errorf("status takes %d ms of processor time with Cilium, and %d ms without", with, without)
		}
	})
}

// With the flag, the controller manager removes the routes that this cluster depends on.
func TestWorkingCluster_LostRouteSectionGetsNoFlagThatRemovesRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := pluginSetup{flags: []string{"--cluster-cidr=" + podRange}, group: "nodes", podRule: true, nodeRule: true}.build(t, "", false)
		var onRouter []simulator.RouteState
		var written []neutron.Route
		for i, server := range c.Stack.Servers {
			cidr := fmt.Sprintf("10.244.%d.0/24", i)
			kubetest.Recreate(t, c.Kube.CoreV1().Nodes(), server.Name, func(n *v1.Node) { n.Spec.PodCIDR, n.Spec.PodCIDRs = cidr, []string{cidr} })
			c.Cloud.SetAddressPairs(server.PortIDs[0], simulator.AddressPairState{IPAddress: cidr})
			onRouter = append(onRouter, simulator.RouteState{Destination: cidr, NextHop: server.Addresses[0]})
			written = append(written, neutron.Route{Destination: cidr, NextHop: server.Addresses[0]})
		}
		c.Cloud.SetRoutes(c.Stack.Router, onRouter)
		c.must(routes.NewConfigMapLedger(c.Kube).Save(t.Context(), written))
		c.cni.Cilium(map[string]string{"ipam": "kubernetes", "routing-mode": "native", "ipv4-native-routing-cidr": podRange})
		if text := c.text(Options{Target: c.target()}); strings.Contains(text, "--allow-cluster-cidr") {
			t.Errorf("got\n%s", text)
		}
	})
}

// changeCiliumWithoutRestart installs Cilium with agents that started before routing-mode got its value.
func (c *pluginCluster) changeCiliumWithoutRestart(tunnel bool) {
	plugins["Cilium"](c, podRange, tunnel)
	for _, node := range c.nodeNames() {
		running := v1.ContainerState{Running: &v1.ContainerStateRunning{StartedAt: metav1.NewTime(time.Now().Add(-time.Hour))}}
		c.must(c.Kube.Tracker().Add(&v1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "cilium-" + node, Labels: map[string]string{"k8s-app": "cilium"}},
			Spec:       v1.PodSpec{NodeName: node, HostNetwork: true},
			Status:     v1.PodStatus{Phase: v1.PodRunning, ContainerStatuses: []v1.ContainerStatus{{Name: "cilium-agent", State: running}}},
		}))
	}
	settings, err := c.Kube.CoreV1().ConfigMaps("kube-system").Get(c.T.Context(), "cilium-config", metav1.GetOptions{})
	c.must(err)
	settings.ManagedFields = []metav1.ManagedFieldsEntry{{
		Manager: "helm", Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: "v1", Time: new(metav1.Now()),
		FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(`{"f:data":{"f:routing-mode":{}}}`),
	}}
	c.Kube.PrependReactor("list", "configmaps", func(a clienttesting.Action) (bool, runtime.Object, error) {
		matches := a.(clienttesting.ListAction).GetListRestrictions().Fields.String() == "metadata.name=cilium-config"
		return matches, &v1.ConfigMapList{Items: []v1.ConfigMap{*settings}}, nil
	})
}

// Cilium's chart does not restart the agents when their ConfigMap changes, so they still use the tunnel.
func TestWorkingCluster_CiliumAgentsStillUseTunnel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newOverlayCluster(t)
		c.changeCiliumWithoutRestart(false)
		c.wantNothingBroken()
	})
}
