package status

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	explaincmd "underlay/cli/commands/explain"
	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/internal/neutron"
	"underlay/internal/testing/cnitest"
	"underlay/internal/testing/fixtest"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

const (
	podRange  = "10.244.0.0/16"
	allowFlag = "--allow-cluster-cidr=" + podRange
	allowKeys = "[Route]\naddress-pairs-only=true\nallow-cluster-cidr=true\n"
)

// pluginSetup describes a cluster on OVN whose network plugin may turn its tunnel off. newPluginSetup has no fault.
type pluginSetup struct {
	conf  string
	flags []string
	// paired is the number of nodes whose ports have the pair for the pod range.
	paired int
	group  string
	// podRule and nodeRule are the rules of the nodes' group for the pod range and for the other nodes.
	podRule, nodeRule bool
	description       string
	pool              string
	stopped           bool
	// change is called last.
	change func(*pluginCluster)
}

func newPluginSetup() pluginSetup {
	return pluginSetup{flags: []string{allowFlag}, paired: 2, group: "nodes", podRule: true, nodeRule: true, pool: podRange}
}

type pluginCluster struct {
	*living
	cni     *cnitest.Cluster
	groupID string
}

// plugins install a network plugin with its tunnel on or off.
var plugins = map[string]func(c *pluginCluster, pool string, tunnel bool){
	"Calico with VXLAN": func(c *pluginCluster, pool string, tunnel bool) {
		c.cni.Calico("vxlan")
		c.cni.IPPool("default-pool", pool, "ipipMode: Never, vxlanMode: "+map[bool]string{true: "Always", false: "CrossSubnet"}[tunnel])
	},
	"Calico with IPIP": func(c *pluginCluster, pool string, tunnel bool) {
		c.cni.Calico("bird")
		c.cni.IPPool("default-pool", pool, "vxlanMode: Never, ipipMode: "+map[bool]string{true: "Always", false: "CrossSubnet"}[tunnel])
	},
	"Cilium": func(c *pluginCluster, pool string, tunnel bool) {
		c.cni.Cilium(map[string]string{
			"ipam": "cluster-pool", "cluster-pool-ipv4-cidr": pool, "tunnel-protocol": "vxlan",
			"routing-mode": map[bool]string{true: "tunnel", false: "native"}[tunnel], "auto-direct-node-routes": fmt.Sprint(!tunnel),
		})
	},
	"flannel": func(c *pluginCluster, pool string, tunnel bool) {
		c.cni.Flannel(fmt.Sprintf(`{"Network": %q, "Backend": {"Type": "vxlan", "DirectRouting": %t}}`, pool, !tunnel))
		for i, node := range c.nodeNames() {
			kubetest.Recreate(c.T, c.Kube.CoreV1().Nodes(), node, func(n *v1.Node) {
				n.Spec.PodCIDR = strings.Replace(pool, ".0.0/16", fmt.Sprintf(".%d.0/24", i), 1)
				n.Spec.PodCIDRs = []string{n.Spec.PodCIDR}
			})
		}
	},
}

func (c *pluginCluster) nodeNames() (names []string) {
	for _, server := range c.Stack.Servers {
		names = append(names, server.Name)
	}
	return names
}

func (s pluginSetup) build(t *testing.T, plugin string, tunnel bool) *pluginCluster {
	w := &living{tooltest.NewBubbleLiving(t)}
	c := &pluginCluster{living: w, cni: cnitest.New(t, w.Kube)}
	w.must(w.Kube.CoreV1().Services("shop").Delete(t.Context(), "web", metav1.DeleteOptions{}))
	w.Cloud.SetRoutes(w.Stack.Router, nil)
	w.Cloud.AddPort(simulator.PortSpec{NetworkID: w.Stack.Net.ID, DeviceID: "ovnmeta-" + w.Stack.Net.ID, DeviceOwner: "network:distributed"})
	lease := &coordination.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "cloud-controller-manager"}}
	if !s.stopped {
		lease.Spec.HolderIdentity = new("control-0")
	}
	w.must(w.Kube.Tracker().Add(lease))
	c.addGroup(s)
	var written []neutron.Route
	for i, server := range w.Stack.Servers {
		kubetest.Recreate(t, w.Kube.CoreV1().Nodes(), server.Name, func(n *v1.Node) { n.Spec.PodCIDR, n.Spec.PodCIDRs = "", nil })
		c.setGroup(server)
		if w.Cloud.SetAddressPairs(server.PortIDs[0]); i < s.paired {
			w.Cloud.SetAddressPairs(server.PortIDs[0], simulator.AddressPairState{IPAddress: podRange})
			written = append(written, neutron.Route{Destination: podRange, NextHop: "port:" + server.PortIDs[0]})
		}
	}
	if len(written) > 0 {
		w.must(routes.NewConfigMapLedger(w.Kube).Save(t.Context(), written))
	}
	w.DeployOld(w.ConfText()+s.conf, s.flags...)
	if plugin != "" {
		plugins[plugin](c, s.pool, tunnel)
	}
	if s.change != nil {
		s.change(c)
	}
	return c
}

// addGroup creates the nodes' group, which always allows the tunnels.
func (c *pluginCluster) addGroup(s pluginSetup) {
	_, client := c.Client()
	group, err := client.CreateSecurityGroup(c.T.Context(), s.group, "", false)
	c.must(err)
	c.groupID = group.ID
	in := neutron.RuleMatch{Direction: neutron.Ingress, EtherType: "IPv4", RemoteGroupID: group.ID}
	vxlan, ipip, pods := in, in, neutron.RuleMatch{Direction: neutron.Ingress, EtherType: "IPv4", RemotePrefix: podRange}
	vxlan.Protocol, vxlan.PortMin, vxlan.PortMax, ipip.Protocol = "udp", 4789, 4789, "4"
	c.must(client.CreateRules(c.T.Context(), group.ID, "tunnel", []neutron.RuleMatch{vxlan, ipip}))
	time.Sleep(time.Hour)
	for rule, wanted := range map[neutron.RuleMatch]bool{in: s.nodeRule, pods: s.podRule} {
		if wanted {
			c.must(client.CreateRules(c.T.Context(), group.ID, s.description, []neutron.RuleMatch{rule}))
		}
	}
}

func (c *pluginCluster) setGroup(server simulator.Server) {
	_, client := c.Client()
	c.must(client.SetPortGroups(c.T.Context(), server.PortIDs[0], c.Cloud.Port(server.PortIDs[0]).Revision, []string{c.groupID}))
}

// addNodeOnOtherSubnet adds a node that has its pair and its group.
func (c *pluginCluster) addNodeOnOtherSubnet() {
	network := c.Cloud.AddNetwork(simulator.NetworkSpec{Name: "second", Subnets: []string{"192.168.12.0/24"}})
	c.Cloud.AttachSubnet(c.Stack.Router, network.SubnetIDs[0])
	server := c.Cloud.AddServer(simulator.ServerSpec{Name: "far", Networks: []simulator.NIC{{NetworkID: network.ID}}})
	c.Cloud.SetAddressPairs(server.PortIDs[0], simulator.AddressPairState{IPAddress: podRange})
	c.setGroup(server)
	kubetest.Create(c.T, c.Kube.CoreV1().Nodes(), kubetest.Node(server, "10.244.2.0/24"))
}

func (c *pluginCluster) target() connect.Options {
	return connect.Options{Dial: c.Target().Dial, Dynamic: c.cni.Dynamic, Transport: c.Transport}
}

// verdict returns the verdict of the JSON output, and the text output on one line.
func (c *pluginCluster) verdict() (explain.PodNetwork, string) {
	var parsed struct{ PodNetwork explain.PodNetwork }
	c.must(json.Unmarshal([]byte(c.text(Options{Target: c.target(), JSON: true})), &parsed))
	for _, step := range parsed.PodNetwork.Steps {
		fixtest.RunsAsPrinted(c.T, step.Fix)
	}
	return parsed.PodNetwork, strings.Join(strings.Fields(c.text(Options{Target: c.target()})), " ")
}

func TestPodNetwork_BeforeAndAfterSwitch(t *testing.T) {
	const (
		ready, needed = explain.TunnelCanBeTurnedOff, explain.TunnelNeeded
		flows, lost   = explain.NoTunnel, explain.TrafficLost
		unknown       = explain.PodNetworkNotChecked
		ofClusterAPI  = "k8s-cluster-default-blue-secgroup-worker"
	)
	for name, tt := range map[string]struct {
		fault         func(*pluginSetup)
		before, after explain.PodNetworkState
		// step is a part of the output with and without the tunnel.
		step string
	}{
		"the flag": {func(*pluginSetup) {}, ready, flows, ""},
		"the keys": {func(s *pluginSetup) { s.conf, s.flags = allowKeys, []string{"--cluster-cidr=" + podRange} }, ready, flows, ""},
		"nothing reads the Secret": {
			func(s *pluginSetup) { s.flags, s.paired = []string{"--cluster-cidr=" + podRange}, 0 }, needed, lost, allowFlag,
		},
		"the keys without a range": {func(s *pluginSetup) { s.conf, s.flags, s.paired = allowKeys, nil, 0 }, needed, lost, allowFlag},
		"routes are turned off": {func(s *pluginSetup) {
			s.conf, s.flags, s.paired = allowKeys, []string{"--cluster-cidr=" + podRange, "--configure-cloud-routes=false"}, 0
		}, needed, lost, allowFlag},
		"the setting is lost":                 {func(s *pluginSetup) { s.flags = []string{"--cluster-cidr=" + podRange} }, needed, flows, allowFlag},
		"the setting is lost, and a node new": {func(s *pluginSetup) { s.flags, s.paired = nil, 1 }, needed, lost, allowFlag},
		"a port lacks its pair":               {func(s *pluginSetup) { s.paired = 1 }, needed, lost, "openstack port set --allowed-address ip-address=" + podRange},
		"no rule for pods":                    {func(s *pluginSetup) { s.podRule = false }, needed, lost, "--protocol any --remote-ip " + podRange},
		"no rule for nodes":                   {func(s *pluginSetup) { s.nodeRule = false }, needed, lost, "--protocol any --remote-ip 192.168.11.0/24"},
		"a pool outside the range":            {func(s *pluginSetup) { s.pool = "10.245.0.0/16" }, needed, lost, "--allow-cluster-cidr=10.245.0.0/16"},
		"the controller is stopped":           {func(s *pluginSetup) { s.stopped = true }, needed, flows, "has no holder"},
		"no rule in a group of Cluster API":   {func(s *pluginSetup) { s.group, s.podRule, s.description = ofClusterAPI, false, "declared" }, needed, lost, "clusterNodesSecurityGroupRules"},
		"manual rules with Cluster API":       {func(s *pluginSetup) { s.group = ofClusterAPI }, needed, unknown, "clusterNodesSecurityGroupRules"},
		"declared rules with Cluster API":     {func(s *pluginSetup) { s.group, s.description = ofClusterAPI, "declared" }, ready, flows, ""},
		"old rules with Cluster API": {
			func(s *pluginSetup) { s.group, s.change = ofClusterAPI, func(*pluginCluster) { time.Sleep(time.Hour) } }, ready, flows, "",
		},
		"the groups cannot be read": {func(s *pluginSetup) {
			s.change = func(c *pluginCluster) { c.Cloud.AddFault(simulator.Fault{Match: "GET */security-groups", Status: 403}) }
		}, unknown, unknown, ""},
	} {
		for plugin := range plugins {
			for tunnel, want := range map[bool]explain.PodNetworkState{true: tt.before, false: tt.after} {
				t.Run(fmt.Sprintf("%s/%s/tunnel=%t", name, plugin, tunnel), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						setup := newPluginSetup()
						tt.fault(&setup)
						c := setup.build(t, plugin, tunnel)
						got, text := c.verdict()
						if got.State != want || !strings.Contains(text, tt.step) || !strings.Contains(text, "Pod network: "+got.Summary) {
							t.Errorf("got %s, want %s and %q in\n%s", got.State, want, tt.step, c.text(Options{Target: c.target()}))
						}
						if setup.podRule && setup.nodeRule && setup.pool == podRange && strings.Contains(text, "rule create") {
							t.Errorf("got a command for a rule that exists: %s", text)
						}
						if strings.Contains(text, "kube-controller-manager allocates") {
							t.Errorf("kube-controller-manager is blamed: %s", text)
						}
						explained := explaincmd.Explain(quiet(t.Context()), &strings.Builder{}, nil, explaincmd.Options{Target: c.target(), ExitCode: true})
						if want == lost && explained == nil {
							t.Error("explain finds nothing, although traffic is lost")
						}
					})
				})
			}
		}
	}
}

func TestPodNetwork_SeveralSubnets(t *testing.T) {
	for plugin, want := range map[string][2]explain.PodNetworkState{
		"Calico with VXLAN": {explain.TunnelCanBeTurnedOff, explain.NoTunnel},
		"Calico with IPIP":  {explain.TunnelCanBeTurnedOff, explain.NoTunnel},
		"flannel":           {explain.TunnelCanBeTurnedOff, explain.NoTunnel},
		"Cilium":            {explain.TunnelNeeded, explain.TrafficLost},
	} {
		for i, tunnel := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				c := newPluginSetup().build(t, plugin, tunnel)
				c.addNodeOnOtherSubnet()
				got, text := c.verdict()
				if got.State != want[i] || got.State == explain.NoTunnel && !strings.Contains(text, "between subnets") {
					t.Errorf("%s, tunnel=%t: got %s, want %s: %s", plugin, tunnel, got.State, want[i], text)
				}
			})
		}
	}
}

func TestPodNetwork_SettingsOfOnePlugin(t *testing.T) {
	calico := func(backend, spec string) func(*pluginCluster) {
		return func(c *pluginCluster) { c.cni.Calico(backend); c.cni.IPPool("p", podRange, spec) }
	}
	ciliumByDefault := func(c *pluginCluster) {
		plugins["Cilium"](c, "192.0.0.0/8", true)
		for i, name := range c.nodeNames() {
			c.cni.Custom(fmt.Sprintf("{apiVersion: cilium.io/v2, kind: CiliumNode, metadata: {name: %s}, spec: {ipam: {podCIDRs: [192.0.%d.0/24]}}}", name, i))
		}
	}
	for name, tt := range map[string]struct {
		install func(*pluginCluster)
		want    explain.PodNetworkState
		text    string
	}{
		"Calico without a tunnel and without BGP": {calico("vxlan", "vxlanMode: Never"), explain.TrafficLost, "has no route to the pods"},
		"Calico with BGP":                         {calico("bird", "ipipMode: Never"), explain.NoTunnel, ""},
		"Calico uses another port": {func(c *pluginCluster) {
			calico("vxlan", "vxlanMode: Always")(c)
			kubetest.Update(c.T, c.Kube.CoreV1().Nodes(), c.nodeNames()[0], func(n *v1.Node) {
				n.Annotations = map[string]string{"projectcalico.org/IPv4Address": "172.17.0.1/16"}
			})
		}, explain.PodNetworkNotChecked, "is on no visible port"},
		"a second pool far away": {func(c *pluginCluster) {
			calico("vxlan", "vxlanMode: Always")(c)
			c.cni.IPPool("far", "100.64.0.0/16", "vxlanMode: Always")
		}, explain.TunnelNeeded, "are in no common range"},
		"a pool around the nodes":                       {func(c *pluginCluster) { plugins["Calico with VXLAN"](c, "192.168.0.0/16", true) }, explain.TunnelNeeded, "overlaps the subnet 192.168.11.0/24"},
		"Cilium uses a part of a pool around the nodes": {ciliumByDefault, explain.TunnelNeeded, "--allow-cluster-cidr=192.0.0.0/9"},
		"the groups drop the tunnel": {func(c *pluginCluster) {
			calico("bird", "ipipMode: Always")(c)
			_, client := c.Client()
			for _, g := range c.Cloud.SecurityGroups() {
				for _, rule := range g.Rules {
					if g.ID == c.groupID && rule.RemoteGroupID != "" && rule.Protocol != "udp" {
						c.must(client.DeleteRule(c.T.Context(), rule.ID))
					}
				}
			}
		}, explain.TrafficLost, "do not allow the packets of the tunnel"},
		"a policy allows only the pod range": {func(c *pluginCluster) {
			calico("vxlan", "vxlanMode: Always")(c)
			from := []networking.NetworkPolicyPeer{{IPBlock: &networking.IPBlock{CIDR: podRange}}}
			c.must(c.Kube.Tracker().Add(&networking.NetworkPolicy{
				ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"},
				Spec:       networking.NetworkPolicySpec{Ingress: []networking.NetworkPolicyIngressRule{{From: from}}},
			}))
		}, explain.TunnelCanBeTurnedOff, "but not the nodes: shop/web"},
		"a pod of a deleted pool": {func(c *pluginCluster) {
			calico("vxlan", "vxlanMode: Always")(c)
			c.must(c.Kube.Tracker().Add(&v1.Pod{
				ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "old"}, Spec: v1.PodSpec{NodeName: c.nodeNames()[0]},
				Status: v1.PodStatus{Phase: v1.PodRunning, PodIPs: []v1.PodIP{{IP: "10.9.0.1"}}},
			}))
		}, explain.PodNetworkNotChecked, "shop/old"},
		"encryption": {func(c *pluginCluster) {
			c.cni.Cilium(map[string]string{"ipam": "kubernetes", "enable-wireguard": "true"})
		}, explain.TunnelNeeded, "WireGuard"},
		"the pools are forbidden": {func(c *pluginCluster) {
			calico("vxlan", "vxlanMode: Always")(c)
			c.cni.Dynamic.PrependReactor("list", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
				return true, nil, apierrors.NewForbidden(a.GetResource().GroupResource(), "", errors.New("no"))
			})
		}, explain.PodNetworkNotChecked, "is forbidden"},
		"the API of the pools is down": {func(c *pluginCluster) {
			calico("vxlan", "vxlanMode: Always")(c)
			c.cni.Dynamic.PrependReactor("list", "*", func(clienttesting.Action) (bool, runtime.Object, error) {
				return true, nil, apierrors.NewServiceUnavailable("down")
			})
		}, explain.PodNetworkNotChecked, "down"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newPluginSetup().build(t, "", false)
				tt.install(c)
				if got, text := c.verdict(); got.State != tt.want || !strings.Contains(text, tt.text) {
					t.Errorf("got %s, want %s and %q in\n%s", got.State, tt.want, tt.text, c.text(Options{Target: c.target()}))
				}
			})
		})
	}
}

func TestPodNetwork_OverlayGetsOneLine(t *testing.T) {
	for plugin := range plugins {
		synctest.Test(t, func(t *testing.T) {
			setup := newPluginSetup()
			setup.flags, setup.paired, setup.podRule, setup.nodeRule = nil, 0, false, false
			c := setup.build(t, plugin, true)
			_, after, _ := strings.Cut(c.text(Options{Target: c.target()}), "Pod network: ")
			if strings.Count(after, "\n") != 1 || !strings.Contains(after, allowFlag) {
				t.Errorf("%s: got %q, want one line with the first step", plugin, after)
			}
			if got, _ := c.verdict(); got.State != explain.TunnelNeeded || len(got.Steps) != 2 {
				t.Errorf("%s: got %+v, want steps for the flag and the rules", plugin, got)
			}
			c.must(explaincmd.Explain(quiet(t.Context()), &strings.Builder{}, nil, explaincmd.Options{Target: c.target(), ExitCode: true}))
		})
	}
}

// Before the switch, a rule that is added by hand would only be deleted again.
func TestPodNetwork_ClusterAPIGetsOnlyTheEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		setup := newPluginSetup()
		setup.group, setup.podRule, setup.description = "k8s-cluster-default-blue-secgroup-worker", false, "declared"
		if _, text := setup.build(t, "Calico with VXLAN", true).verdict(); strings.Contains(text, "rule create") || !strings.Contains(text, `remoteIPPrefix: "`+podRange) {
			t.Errorf("got %s", text)
		}
	})
}

func TestPodNetwork_CommandForFlag(t *testing.T) {
	current := func(set *appsv1.DaemonSet) {
		set.Spec.Template.Spec.Containers[0].Image = "registry.example.org/underlay/openstack-cloud-controller-manager:v0.9.1"
	}
	for want, change := range map[string]func(*appsv1.DaemonSet){
		"# the image must be an Underlay":                   func(*appsv1.DaemonSet) {},
		"kubectl -n cloud patch daemonset/occm --type json": current,
		"--reuse-values --set-literal cluster.allowCIDR=" + podRange: func(set *appsv1.DaemonSet) {
			current(set)
			set.Annotations = map[string]string{"underlay/kept-values": "{}", "meta.helm.sh/release-name": "occm"}
		},
		"# set cluster.allowCIDR to " + podRange: func(set *appsv1.DaemonSet) {
			current(set)
			set.Annotations = map[string]string{"underlay/kept-values": "{}", "argocd.argoproj.io/tracking-id": "occm"}
		},
		"#   external_openstack_cloud_controller_extra_args": func(set *appsv1.DaemonSet) {
			current(set)
			secret := &v1.SecretVolumeSource{SecretName: "external-openstack-cloud-config"}
			set.Spec.Template.Spec.Volumes = append(set.Spec.Template.Spec.Volumes, v1.Volume{Name: "s", VolumeSource: v1.VolumeSource{Secret: secret}})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			setup := newPluginSetup()
			setup.flags, setup.paired = nil, 0
			c := setup.build(t, "Calico with VXLAN", true)
			kubetest.Update(t, c.Kube.AppsV1().DaemonSets("cloud"), "occm", change)
			got, _ := c.verdict()
			fix := fmt.Sprint(got.Steps[0].Fix)
			if changes := strings.Contains(fix, "kubectl") || strings.Contains(fix, "helm upgrade"); !strings.Contains(fix, want) || changes == strings.HasPrefix(want, "#") {
				t.Errorf("got %s, want %s", fix, want)
			}
		})
	}
}

// Without permission to read the plugin, the reports still name the port and the missing setting.
func TestOwnIPAM_OptionNotInEffect(t *testing.T) {
	for name, tt := range map[string]struct {
		conf   string
		flags  []string
		paired int
	}{
		"without a range":            {allowKeys, nil, 0},
		"routes are turned off":      {allowKeys, []string{"--cluster-cidr=" + podRange, "--configure-cloud-routes=false"}, 0},
		"the section is lost":        {"", []string{"--cluster-cidr=" + podRange}, 1},
		"the keys are lost":          {"[Route]\n", []string{"--cluster-cidr=" + podRange}, 1},
		"the flag is lost":           {"", nil, 1},
		"the range of the keys lost": {allowKeys, nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				setup := newPluginSetup()
				setup.conf, setup.flags, setup.paired = tt.conf, tt.flags, tt.paired
				c := setup.build(t, "", false)
				want := []string{"--allow-cluster-cidr", "cluster-cidr is not in effect"}
				if tt.paired > 0 {
					want = append(want, c.Stack.Servers[1].PortIDs[0])
				}
				for _, out := range c.withoutFlags() {
					if strings.Contains(out, "kube-controller-manager allocates") || slices.ContainsFunc(want, func(part string) bool { return !strings.Contains(out, part) }) {
						t.Errorf("want %q, and no blame for kube-controller-manager: %s", want, out)
					}
				}
			})
		})
	}
}

func TestPodNetwork_RoutesWithoutPlugin(t *testing.T) {
	w := newHealthy(t)
	if got := w.read(w.options()).PodNetwork; got.State != explain.NoTunnel {
		t.Errorf("got %+v", got)
	}
	w.Cloud.SetRoutes(w.Stack.Router, w.Cloud.Router(w.Stack.Router).Routes[:1])
	if got := w.read(w.options()).PodNetwork; got.State != explain.TrafficLost {
		t.Errorf("without a route: got %+v", got)
	}
}

func TestOwnIPAM_WarningEndsWithOption(t *testing.T) {
	for flag, want := range map[string]bool{allowFlag: false, "--configure-cloud-routes=false": false, "--v=2": true} {
		synctest.Test(t, func(t *testing.T) {
			setup := newPluginSetup()
			setup.flags = []string{flag}
			c := setup.build(t, "", false)
			kubetest.Create(t, c.Kube.CoreV1().Events("default"), &v1.Event{
				ObjectMeta: metav1.ObjectMeta{Name: "off"}, InvolvedObject: v1.ObjectReference{Kind: "Node", Name: c.nodeNames()[0]},
				Type: v1.EventTypeWarning, Reason: "AllowClusterCIDROff", Message: "allow-cluster-cidr is off", LastTimestamp: metav1.Now(),
			})
			if _, text := c.verdict(); strings.Contains(text, "AllowClusterCIDROff") != want {
				t.Errorf("%s: got %s", flag, text)
			}
		})
	}
}

func TestDescribeTunnel(t *testing.T) {
	for _, tt := range []struct {
		plugin string
		tunnel bool
		want   string
	}{
		{"Calico with IPIP", true, "Pod traffic used the IPIP tunnel of Calico."},
		{"Calico with VXLAN", false, "Pod traffic used no tunnel within a subnet."},
		{"Cilium", false, "Pod traffic used no tunnel."},
		{"", false, "No network plugin with a tunnel was found."},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newPluginSetup().build(t, tt.plugin, tt.tunnel)
			if got := (&explain.Reader{Kubernetes: c.Kube, Dynamic: c.cni.Dynamic}).DescribeTunnel(t.Context()); !strings.HasPrefix(got, tt.want) {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

// The flag cannot help a plugin that leaves all packets to the router.
func TestPodNetwork_NoFlagIfRouterIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newOverlayCluster(t)
		c.cni.Calico("vxlan")
		c.cni.IPPool("p", podRange, "vxlanMode: Never")
		if got, text := c.verdict(); got.State != explain.TrafficLost || strings.Contains(text, "--allow-cluster-cidr") {
			t.Errorf("got %s: %s", got.State, text)
		}
	})
}
