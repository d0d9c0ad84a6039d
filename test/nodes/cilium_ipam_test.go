//go:build linux

package nodes

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/cli/explain"
	"underlay/cli/verify"
	"underlay/internal/nodestate"
	"underlay/internal/testing/skip"
	"underlay/test/internal/lab"
	"underlay/test/internal/machine"
	"underlay/test/internal/tenant"
)

// TestCilium_OwnIPAM moves a running Cilium with cluster-pool IPAM from VXLAN to direct routes and back, by the commands
// of the guide. Its nodes have no pod CIDRs, and share a subnet of OVN.
func TestCilium_OwnIPAM(t *testing.T) {
	needNodes(t)
	if !built.OnOVN() {
		skip.Missing(t, "ovn", "no real OVN; `make test-cilium` starts an OpenStack with it")
	}
	options := built
	options.Balancers, options.RealAmphorae, options.NoPodCIDRs = true, os.Getenv("UNDERLAY_OPENSTACK_AMPHORAE") != "", true
	w := startForCilium(t, options, kubeProxy)
	w.writeFile("vxlan-values.yaml", fmt.Sprintf("ipam: {operator: {clusterPoolIPv4PodCIDRList: [%s]}}\n", lab.ClusterCIDR))
	w.writeFile("cilium-values.yaml", w.guideCode("Cilium: switch to direct routes", "yaml")[0])
	pods := w.runOnVXLAN()
	group := w.allowOnlyTunnel()
	w.reach(pods[:len(verifiedNodes)])
	workloads := w.containersAndAddresses()
	w.wantCaptured(pods[0], pods[1], true)

	watch := w.startWatch(pods)
	if got := w.wantPodNetwork(explain.TunnelNeeded); !strings.Contains(got.Summary, "--allow-cluster-cidr="+lab.ClusterCIDR.String()) {
		t.Errorf("want the range in the summary")
	}
	w.writeFile("values.yaml", w.guideCode("2. Allow the range on the nodes' ports", "yaml")[0])
	w.installUnderlay("--values values.yaml")
	w.untilPaired(verifiedNodes...)
	steps := w.wantPodNetwork(explain.TunnelNeeded).Steps
	if got := w.statusText(); strings.Count(got, "openstack security group rule create") != 2 || strings.Contains(got, "Not serving") || !strings.Contains(got, group) {
		t.Errorf("with rules only for the tunnel, want a command for each of two rules, and no outage")
	}
	for _, step := range steps {
		for _, command := range step.Fix {
			w.shellAs(w.Account.Username, w.Account.Project, string(command))
		}
	}
	w.wantPodNetwork(explain.TunnelCanBeTurnedOff)
	w.wantCaptured(pods[0], pods[1], true)
	blocks := w.ciliumCommands("Turn the tunnel off")
	functions := blocks[0]
	for _, commands := range blocks[1:] {
		w.administer(functions + commands)
	}
	w.wantTunnel(false)
	w.untilFullMTU(pods[0], pods[1])
	w.log(fmt.Sprintf("from VXLAN to direct routes, the longest gap was %s", watch.endWithin(migrationLoss)))
	w.wantCaptured(pods[0], pods[1], false)
	w.wantPodNetwork(explain.NoTunnel)
	w.step("underlay verify passes", func(w *testLab) {
		report := w.report(w.startVerify(), 0, verify.Passed)
		nodeToPod := slices.ContainsFunc(report.Checks, func(c verify.Check) bool { return c.Name == verify.CheckNodeToPod && c.State == verify.Passed })
		if !nodeToPod || !slices.Contains(report.Notes, "Pod traffic used no tunnel.") {
			w.t.Errorf("want a test from nodes to pods, and a note about the tunnel: %+v", report)
		}
	})
	if now := w.containersAndAddresses(); now != workloads {
		t.Errorf("got the containers and addresses\n%s\nwant\n%s", now, workloads)
	}
	w.step("a node joins", func(w *testLab) { joinsWithPair(w, pods[0]) })
	w.step("a load balancer serves", balancerServes)
	w.step("a removed pair returns", func(w *testLab) { pairReturns(w, pods[0], pods[1]) })

	watch = w.startWatch(pods)
	w.administer(functions + w.ciliumCommands("Roll back to VXLAN")[0])
	w.wantTunnel(true)
	w.log(fmt.Sprintf("from direct routes to VXLAN, the longest gap was %s", watch.endWithin(migrationLoss)))
	w.wantCaptured(pods[0], pods[1], true)
	w.wantPodNetwork(explain.TunnelCanBeTurnedOff)
}

// wantPodNetwork checks the verdict of underlay status. It waits for a controller manager that is being replaced.
func (l *testLab) wantPodNetwork(want explain.PodNetworkState) explain.PodNetwork {
	l.t.Helper()
	var report struct{ PodNetwork explain.PodNetwork }
	l.until(time.Minute, func(context.Context) string {
		r := l.startTool("status", "--output", "json")
		l.waitTool(r)
		l.must(json.Unmarshal(r.stdout.Bytes(), &report))
		if report.PodNetwork.State != want {
			return fmt.Sprintf("got %+v, want %s", report.PodNetwork, want)
		}
		return ""
	})
	l.statusText()
	return report.PodNetwork
}

func (l *testLab) writeFile(name, content string) {
	l.t.Helper()
	l.must(os.WriteFile(filepath.Join(l.Folder(), name), []byte(content), 0o600))
}

func (l *testLab) containersAndAddresses() string {
	l.t.Helper()
	return l.containers() + l.kubectl("get", "pods", "-o", "custom-columns=:.status.podIP")
}

func (l *testLab) statusText() string {
	l.t.Helper()
	r := l.startTool("status")
	l.waitTool(r)
	return r.stdout.String()
}

// allowOnlyTunnel leaves the nodes' group with the ingress rules that a cluster with VXLAN needs, and returns its ID.
func (l *testLab) allowOnlyTunnel() string {
	l.t.Helper()
	const vxlanPort, kubeletPort, echoPort = 8472, 10250, 8081 // the last is for the pod in a node's network
	ctx := l.t.Context()
	port, err := l.Cloud.Port(ctx, l.machine(verifiedNodes[0]).Port.ID)
	l.must(err)
	groups, err := l.Cloud.Groups(ctx)
	l.must(err)
	group := groups[slices.IndexFunc(groups, func(g tenant.Group) bool { return g.ID == port.Groups[0] })]
	apiPort := int(netip.MustParseAddrPort(l.Address()).Port()) // the control plane has the same group
	for protocol, ports := range map[string][]int{"udp": {vxlanPort, echoPort}, "tcp": {apiPort, kubeletPort, echoPort}} {
		for _, port := range ports {
			l.must(l.Cloud.AddRule(ctx, tenant.Rule{GroupID: group.ID, Direction: "ingress", EtherType: "IPv4", Protocol: protocol, PortMin: port, PortMax: port}))
		}
	}
	node := netip.MustParseAddr(l.machine(verifiedNodes[0]).Address)
	for _, rule := range group.Rules {
		remote, err := netip.ParsePrefix(rule.RemoteCIDR)
		if rule.Direction == "ingress" && (err != nil || remote.Contains(node) || remote.Overlaps(lab.ClusterCIDR)) {
			l.must(l.Cloud.DeleteRule(ctx, rule.ID))
		}
	}
	return group.ID
}

// wantCaptured checks how the packets between two pods leave the first one's node: inside VXLAN, or with their own
// addresses.
func (l *testLab) wantCaptured(from, to pod, inTunnel bool) {
	l.t.Helper()
	captured := make(chan string)
	go func() {
		out, _ := l.machine(from.Node).Exec(l.t.Context(), "timeout", "6", "tcpdump", "-Z", "root", "-lqnti", machine.Interface, "udp port 8472 or host "+to.IP)
		captured <- out // timeout always ends tcpdump
	}()
	time.Sleep(2 * time.Second)
	l.works(from, to)
	out := <-captured
	tunneled, plain := strings.Count(out, ".8472: "), strings.Count(out, "IP "+from.IP)
	l.log(fmt.Sprintf("%s of %s had %d VXLAN packets, and %d packets from %s to %s without a tunnel", machine.Interface, from.Node, tunneled, plain, from.IP, to.IP))
	if (tunneled > 0) != inTunnel || (plain > 0) == inTunnel {
		l.t.Errorf("want the tunnel: %t; got\n%s", inTunnel, out)
	}
}

func pairReturns(w *testLab, from, to pod) {
	w.must(w.Cloud.SetPairs(w.t.Context(), w.machine(from.Node).Port.ID, nil))
	removed := time.Now()
	w.untilPaired(from.Node)
	w.works(from, to)
	w.log(fmt.Sprintf("its pods answer %.0f s after the removal", time.Since(removed).Seconds()))
}

// joinsWithPair adds a node, which must not lose its taint before its port has the pair.
func joinsWithPair(w *testLab, from pod) {
	const name = "node-late"
	w.add(ciliumMachine(name, kubeProxy))
	w.until(ciliumTime, func(ctx context.Context) string { // the machine has its mounts once its kubelet runs
		if _, err := w.Client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{}); err != nil {
			return err.Error()
		}
		return ""
	})
	w.requireIsolated(w.machine(name))
	w.until(ciliumTime, func(ctx context.Context) string {
		node, err := w.Client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		if err != nil || nodestate.Uninitialized(node) {
			return fmt.Sprintf("%s is not initialized (%v)", name, err)
		}
		if port, err := w.Cloud.Port(ctx, w.machine(name).Port.ID); err != nil || len(port.Pairs) != 1 || len(node.Spec.PodCIDRs) > 0 {
			w.t.Errorf("%s is initialized with the pairs %v (%v) and the pod CIDRs %q", name, port.Pairs, err, node.Spec.PodCIDRs)
		}
		return ""
	})
	w.untilCiliumReady()
	w.works(from, w.pods(name)[0])
}

func balancerServes(w *testLab) {
	page := w.addPod("page-1", "page", "node-2")
	w.expose(everyNode, nil, func(s *corev1.ServiceSpec) {
		s.Ports = []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(pagePort)}}
	})
	w.always("get", pageAt(w.address(everyNode)), by(page.Name))
	w.kubectl("delete", "service/"+everyNode, "pod/"+page.Name, "--timeout="+balancerTime.String())
}
