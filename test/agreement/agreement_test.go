package agreement

import (
	"context"
	"flag"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/cli/commands/status"
	"underlay/cli/explain"
	"underlay/cli/preflight"
	"underlay/cli/verify"
	"underlay/internal/lists"
	"underlay/internal/testing/fixtest"
	"underlay/internal/testing/probetest"
	"underlay/pkg/openstack/storage"
)

var seeds = flag.Uint64("seeds", 300, "how many random clusters are broken")

// foundFaults are the seeds beyond the default that have found a fault. They always run.
var foundFaults = []uint64{389, 520}

// trial is a world after its changes, with what the model and explain say of it.
type trial struct {
	*model
	fate    serviceFate
	service *explain.Chain
	chains  []*explain.Chain
	// seen counts the kinds of verdicts in all trials.
	seen map[string]int
}

func TestAgreement(t *testing.T) {
	seen := map[string]int{}
	for seed := range max(*seeds, slices.Max(foundFaults)+1) {
		if seed >= *seeds && !slices.Contains(foundFaults, seed) {
			continue
		}
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(klog.NewContext(t.Context(), logr.Discard()), t, seed)
				for range pick(w, 0, 1, 1, 1, 1, 2, 2, 3) {
					w.change()
				}
				t.Logf("%+v\n%s", w.setUp, strings.Join(w.history, "\n"))
				tr := &trial{model: w.model(), seen: seen}
				tr.fate = tr.serviceFate()
				w.showHealth(tr.fate.down)
				tr.explainAgrees()
				tr.statusAgrees()
				tr.configCheckAgrees()
				tr.verifyAgrees()
				seen["trials"]++
			})
		})
	}
	t.Log(seen)
	if seen["trials"] < 200 { // -run has chosen some
		return
	}
	for _, verdict := range []string{
		"a harmless change", "a Service loses packets", "a node is not routed", "a node filters", "router fails", "pod rules fails", "NodePort rules fails",
		string(verify.VisibleInAPI), string(verify.NoRuleForPods), string(verify.RemoteGroupRule),
	} {
		if seen[verdict] == 0 {
			t.Errorf("no trial had %q", verdict)
		}
	}
}

func (tr *trial) count(verdict string, has bool) {
	if has {
		tr.seen[verdict]++
	}
}

func (tr *trial) explainer() *explain.Reader {
	client := tr.newClient()
	return &explain.Reader{
		Kubernetes: tr.kube, Cloud: client, Volumes: storage.New(client.Session(), storage.Options{}),
		Config: tr.conf, ClusterName: clusterName, ClusterCIDRs: clusterCIDRs,
		Resolve: func(context.Context, string) ([]netip.Addr, error) {
			return []netip.Addr{netip.MustParseAddr(tr.address)}, nil
		},
	}
}

// brief shows the hops that are not ok.
func brief(chain *explain.Chain) (text string) {
	for _, hop := range chain.Hops {
		if hop.State != explain.OK {
			text += fmt.Sprintf("\n  %s %s: %s", hop.State, hop.Hop, hop.Evidence)
		}
	}
	return text
}

// faultAt reports whether one of the hops is broken or degraded.
func faultAt(chain *explain.Chain, hops ...string) bool {
	return slices.ContainsFunc(chain.Hops, func(h explain.Hop) bool { return h.Faulty() && slices.Contains(hops, h.Hop) })
}

var wayHops = []string{"port", "router", "route", "address pairs"}

const groupsHop = "security groups"

// explainAgrees: each lost packet is a hop to repair, and a hop is broken only if packets are lost.
func (tr *trial) explainAgrees() {
	reader := tr.explainer()
	for node, server := range tr.servers {
		chain, err := reader.Node(tr.ctx, server.Name)
		tr.must(err)
		tr.chains = append(tr.chains, chain)
		routed, filters := tr.routed(node), tr.filters(node)
		if faultAt(chain, wayHops...) == routed || faultAt(chain, groupsHop) != filters || tr.sound(node) != chain.Healthy() {
			tr.t.Errorf("explain: in the model %s is routed: %t, and filters: %t%s", server.Name, routed, filters, brief(chain))
		}
		tr.count("a node is not routed", !routed)
		tr.count("a node filters", filters)
	}

	var err error
	tr.service, err = reader.Service(tr.ctx, "shop", "web")
	tr.must(err)
	switch at := tr.service.BrokenHop(); {
	case len(tr.history) == 0 && !tr.service.Healthy():
		tr.t.Errorf("explain: a false alarm for the Service%s", brief(tr.service))
	case len(tr.fate.lost) > 0 && (at == nil || at.Hop == "plan"):
		tr.t.Errorf("explain: it misses that the Service loses packets: %q%s", tr.fate.lost, brief(tr.service))
	case len(tr.fate.lost) == 0 && at != nil && at.State == explain.Broken:
		tr.t.Errorf("explain: the Service is broken, although every packet arrives%s", brief(tr.service))
	}
	for _, chain := range append([]*explain.Chain{tr.service}, tr.chains...) {
		for _, hop := range chain.Hops {
			fixtest.RunsAsPrinted(tr.t, hop.Fix)
		}
	}
	tr.count("a Service loses packets", len(tr.fate.lost) > 0)
	tr.count("a harmless change", len(tr.history) > 0 && tr.service.Healthy())
}

// statusAgrees: exactly what loses packets is not serving, for a cause that explain names too.
func (tr *trial) statusAgrees() {
	report, err := status.Of(tr.ctx, tr.explainer(), "")
	tr.must(err)
	judge := func(object string, chain *explain.Chain, loses bool) {
		outages := lists.Filter(report.Outages, func(o status.Outage) bool { return slices.Contains(o.Affects, object) })
		if loses != (len(outages) > 0) {
			tr.t.Errorf("status: in the model %s loses packets: %t; not serving: %+v\nexplain says:%s", object, loses, outages, brief(chain))
		}
		for _, outage := range outages {
			if !hasCause(chain, outage.Cause) {
				tr.t.Errorf("status: another cause for %s: %s\nexplain says:%s", object, outage.Cause, brief(chain))
			}
		}
	}
	judge("service/shop/web", tr.service, len(tr.fate.lost) > 0)
	for node, server := range tr.servers {
		judge("node/"+server.Name, tr.chains[node], !tr.sound(node))
		if row := report.Nodes[node]; row.Node != server.Name || row.OK != tr.routed(node) {
			tr.t.Errorf("status: in the model %s is routed: %t; its row is %+v", server.Name, tr.routed(node), row)
		}
	}
}

func hasCause(chain *explain.Chain, cause string) bool {
	return slices.ContainsFunc(chain.Hops, func(h explain.Hop) bool { return h.Faulty() && h.Cause == cause })
}

// configCheckAgrees: a check fails exactly if the model has no node whose groups would do for all nodes, present and
// future. The command knows no cluster, so a server with other groups may be no node.
func (tr *trial) configCheckAgrees() {
	someNode := func(is func(int) bool) bool { return slices.ContainsFunc(tr.members(), is) }
	works := map[string]bool{
		"router": !tr.disabled[tr.cloud.RouterID],
		"pod rules": someNode(func(node int) bool {
			own := tr.nodeAddress(node) // that of a node in the same groups
			pods := tr.exchanges(node, podAddress(node, probeHost), podAddress(nextNode, probeHost))
			return pods && tr.accepts(node, own, v1.ProtocolTCP, targetPort) && tr.accepts(node, own, v1.ProtocolUDP, targetPort)
		}),
		"NodePort rules": tr.managed || someNode(func(node int) bool { return tr.accepts(node, tr.balancerSource(), v1.ProtocolTCP, nodePort) }),
	}
	client := tr.newClient()
	results := preflight.Check(tr.ctx, client, storage.New(client.Session(), storage.Options{}), preflight.Options{Config: tr.conf, ClusterCIDRs: clusterCIDRs, Timeout: time.Minute})
	for _, r := range results {
		want, judged := works[r.Check]
		fails := r.State == preflight.Fails || r.State == preflight.Unknown
		if fails != (judged && !want) {
			tr.t.Errorf("config check: the model contradicts: %s %s: %s", r.State, r.Check, r.Detail)
		}
		fixtest.RunsAsPrinted(tr.t, r.Fix)
		delete(works, r.Check)
		tr.count(r.Check+" fails", fails)
	}
	if len(works) > 0 {
		tr.t.Errorf("config check: no result for %v", works)
	}
}

// verifyAgrees: the probes get the model's packets. Every fault of these worlds shows in the API, so each cause must be
// one that explain finds too, on the same node.
func (tr *trial) verifyAgrees() {
	lost := false
	probetest.Run(tr.t, tr.kube, func(from netip.Addr, to netip.AddrPort, protocol v1.Protocol) (arrives, answered bool) {
		arrives, answered = tr.probeNetwork(from, to, protocol)
		lost = lost || !answered
		return arrives, answered
	})
	reader := tr.explainer()
	verifier := verify.Verifier{Kubernetes: tr.kube, Cloud: tr.newClient(), Explainer: reader}
	report, err := verifier.Run(tr.ctx, verify.Options{Images: []verify.Image{{Name: "underlay"}}, PodTimeout: time.Minute, Timeout: time.Minute, ClusterCIDRs: clusterCIDRs})
	tr.must(err)
	want := map[bool]verify.State{false: verify.Passed, true: verify.Failed}[lost]
	if report.Result != want || lost != (len(report.Findings) > 0) {
		tr.t.Errorf("verify: got %s with %+v, want %s", report.Result, report.Findings, want)
	}
	for _, f := range report.Findings {
		tr.count(string(f.Reason), true)
		fixtest.RunsAsPrinted(tr.t, f.Fix)
		for _, name := range f.Nodes {
			node := slices.Index(lists.Map(tr.chains, func(c *explain.Chain) string { return c.Name }), name)
			if !explains(tr.chains[node], f) {
				tr.t.Errorf("verify: %s on %s: %s %q\nexplain says:%s", f.Reason, name, f.Cause, f.Evidence, brief(tr.chains[node]))
			}
		}
	}
}

// explains reports whether a node's chain has the cause that verify has named.
func explains(chain *explain.Chain, f verify.Finding) bool {
	switch f.Reason {
	case verify.VisibleInAPI:
		return hasCause(chain, f.Cause)
	case verify.NoRuleForPods, verify.NoRuleForNodes, verify.RemoteGroupRule:
		return faultAt(chain, groupsHop)
	default:
		return false
	}
}
