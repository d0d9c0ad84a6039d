//go:build linux

package nodes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"underlay/cli/verify"
	"underlay/internal/testing/skip"
	"underlay/test/internal/hosts"
	"underlay/test/internal/lab"
	"underlay/test/internal/tenant"
)

// The tests of this file cause faults under real nodes, and hold `underlay verify` to each: it names that cause and
// no other, and its fix ends the fault. `make test-verify` runs them.

func TestVerify_L3Agent_HA(t *testing.T) {
	needAgents(t)
	options := built
	options.Name, options.Router = "ha", hosts.HA
	w := startVerified(t, options)
	w.step("a sound cluster passes", soundCluster)
	if t.Failed() {
		return // nothing below can hold
	}
	w.step("Ctrl-C leaves nothing", func(w *testLab) { w.interrupt("sender") })
	w.step("a stale route to another node", func(w *testLab) { staleRoute(w, w.machine("node-3").Address) })
	w.step("a stale route to a deleted server", func(w *testLab) { staleRoute(w, "192.168.11.254") })
	w.step("the MTU of one node's pods", func(w *testLab) {
		w.setPodMTU(9000, "node-2")
		mtuTooLarge(w, 1500, "node-2")
	})
	w.step("a stopped agent", stoppedAgent)
}

func TestVerify_L3Agent_Distributed(t *testing.T) {
	needAgents(t)
	options := built
	options.Name, options.Router = "distributed", hosts.Distributed
	w := startVerified(t, options)
	w.step("no SNAT for pods", noSNAT)
	w.step("SNAT is turned off", snatOff)
	w.step("a rule with a remote group admits pods", func(w *testLab) {
		onlyRemoteGroup(w)
		w.wantPassed()
		w.wantPodRules("ok")
	})
	w.step("a stopped agent", stoppedAgent)
}

func TestVerify_OVN(t *testing.T) {
	needNodes(t)
	if !built.OnOVN() || !built.CanAttach() || skip.Meant("ovn") {
		skip.Missing(t, "ovn", "needs an OpenStack with OVN and block devices; `make test-verify` starts one")
	}
	options := built
	options.Name, options.Balancers, options.Disks = "ovn", true, true
	w := startVerified(t, options, append(built.SidecarImages(), built.DriverImage)...)
	// The pods of manifests/node have 1500 bytes, and Geneve leaves the network 1442.
	w.step("the MTU of all pods", func(w *testLab) { mtuTooLarge(w, 1442, verifiedNodes...) })
	if t.Failed() {
		return // nothing below can hold
	}
	w.step("a rule with a remote group", remoteGroup)
	w.step("no SNAT for pods", func(w *testLab) {
		w.must(w.TranslateOnlySubnet(w.t.Context()))
		noSNAT(w)
	})
	w.step("an address that nobody has", func(w *testLab) {
		w.wantCause(verify.TargetSilent, verifiedNodes, "--egress", "203.0.113.254:80")
	})
	// From here on the probes have the driver's image.
	w.must(w.ApplyDriver(t.Context()))
	w.untilDriverOn(verifiedNodes...)
	w.step("a load balancer and a volume pass", func(w *testLab) {
		w.showVerify(0, "--egress", w.outside(), "--load-balancer", "--volume")
		w.wantOnlyNodes()
	})
	w.step("Ctrl-C leaves no load balancer or volume", func(w *testLab) {
		w.interrupt("reader", "--load-balancer", "--volume")
		w.wantOnlyNodes()
	})
}

// soundCluster runs the command as a new user does, without a flag.
func soundCluster(w *testLab) {
	probes := w.watchProbes()
	w.showVerify(0)
	w.wantProbesOfManager(probes())
}

// staleRoute gives the route of node-2 another next hop, and then its own again, as two replacements of a node do.
func staleRoute(w *testLab, between string) {
	cidr := w.podCIDR("node-2")
	right, err := w.Cloud.Routes(w.t.Context(), w.Network.RouterID)
	w.must(err)
	wrong := slices.Clone(right)
	wrong[slices.IndexFunc(wrong, func(r tenant.Route) bool { return r.Destination == cidr })].NextHop = between
	// The controller manager may repair the route before an agent has seen it.
	w.until(3*time.Minute, func(ctx context.Context) string {
		listed, err := w.Cloud.Routes(ctx, w.Network.RouterID)
		if err == nil && !slices.Contains(listed, tenant.Route{Destination: cidr, NextHop: between}) {
			err = w.Cloud.SetRoutes(ctx, w.Network.RouterID, wrong)
		}
		if got, errKernel := w.PodRoutes(ctx); !slices.Contains(got, cidr+" via "+between) {
			return fmt.Sprintf("the router has %v (%v, %v)", got, err, errKernel)
		}
		return ""
	})
	w.must(w.Cloud.SetRoutes(w.t.Context(), w.Network.RouterID, right))

	found := w.wantCause(verify.StaleRoute, []string{"node-2"})
	w.wantNoAllClear("node-2")
	if between == w.machine("node-3").Address { // it has answered, so the fix names it
		command := strings.TrimPrefix(w.fixLines(found, "sudo ip netns"), "sudo ip netns exec qrouter-"+w.Network.RouterID+" ip ")
		_, err := w.Hosts.IP(w.t.Context(), w.Network.RouterID, strings.Fields(command)...)
		w.must(err)
	} else {
		w.runFix(found, "openstack router set", "sleep")
	}
	w.untilRouterFollows()
	w.wantPassed()
}

// stoppedAgent: the route of a new node is in the API, and in no kernel.
func stoppedAgent(w *testLab) {
	w.must(w.Hosts.StopL3Agents(w.t.Context()))
	w.t.Cleanup(func() { w.must(w.Hosts.StartL3Agents(context.WithoutCancel(w.t.Context()))) })
	w.add(lab.MachineSpec{Name: "node-4", Images: []string{built.ControllerImage}})
	w.untilReady("node-4")

	found := w.wantCause(verify.RouteNotApplied, []string{"node-4"})
	w.wantNoAllClear("node-4")
	if agents := w.runFixAs("admin", found, "openstack network agent list"); !strings.Contains(agents, "L3 agent") {
		w.t.Errorf("got %q, want the router's agents", agents)
	}
	w.must(w.Hosts.StartL3Agents(w.t.Context()))
	w.untilRouterFollows()
	w.wantPassed()
}

func mtuTooLarge(w *testLab, network int, nodes ...string) {
	found := w.wantCause(verify.MTUTooLarge, nodes)
	w.wantNoAllClear(nodes[0])
	if want := fmt.Sprintf(`"mtu": %d`, network); !strings.Contains(fmt.Sprint(found.Fix), want) {
		w.t.Errorf("got the fix %q, want %s in it", found.Fix, want)
	}
	w.setPodMTU(network, nodes...)
	w.wantPassed()
}

// onlyRemoteGroup leaves the nodes' group only the rule that admits its own members.
func onlyRemoteGroup(w *testLab) {
	groups, err := w.Cloud.Groups(w.t.Context())
	w.must(err)
	for _, group := range groups {
		for _, rule := range group.Rules {
			if rule.RemoteCIDR == lab.ClusterCIDR.String() {
				w.must(w.Cloud.DeleteRule(w.t.Context(), rule.ID))
			}
		}
	}
}

func remoteGroup(w *testLab) {
	onlyRemoteGroup(w)
	found := w.wantCause(verify.RemoteGroupRule, verifiedNodes)
	w.wantPodRules("warning") // the project cannot see that this cloud has OVN
	w.wantNoAllClear("node-2")
	w.runFix(found, "openstack")
	w.wantPassed()
	w.wantPodRules("ok")
}

// noSNAT takes the masquerading of manifests/node away, where the router translates only the nodes' addresses.
func noSNAT(w *testLab) {
	for _, m := range w.Machines() {
		_, err := m.Exec(w.t.Context(), "nft", "delete", "table", "ip", "pods")
		w.must(err)
	}
	found := w.wantCause(verify.NoSNAT, verifiedNodes, "--egress", w.outside())
	w.wantNoAllClear("node-2")
	for _, name := range found.Nodes {
		_, err := w.machine(name).Exec(w.t.Context(), "sh", "-ec", `sudo() { "$@"; }`+"\n"+w.fixLines(found, ""))
		w.must(err)
	}
	w.wantPassed("--egress", w.outside())
}

func snatOff(w *testLab) {
	w.must(w.Hosts.SetSNAT(w.t.Context(), w.Network.RouterID, false))
	w.untilOutsideAnswers(false)
	found := w.wantCause(verify.NoSNAT, verifiedNodes, "--egress", w.outside())
	w.runFixAs("admin", found, "openstack")
	w.untilOutsideAnswers(true)
	w.wantPassed("--egress", w.outside())
}
