package verify

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"pgregory.net/rapid"

	"underlay/cli/explain"
	"underlay/internal/neutron"
	"underlay/internal/testing/fixtest"
	_ "underlay/internal/testing/seeded"
	"underlay/internal/text"
	"underlay/pkg/probe"
)

var (
	routerAddress = netip.MustParseAddr("192.168.0.1")
	clusterCIDR   = netip.MustParsePrefix("10.0.0.0/8")
)

func nodeName(i int) string { return fmt.Sprintf("n%d", i) }

func nodeAddress(i int) netip.Addr {
	return netip.AddrFrom4([4]byte{192, 168, 1 + byte(i>>8), byte(i)})
}

func podAddress(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), 2}) }

func podCIDR(i int) string { return netip.PrefixFrom(podAddress(i), 24).Masked().String() }

// network is what becomes of packets. Nodes are known by their numbers; the zero value loses nothing.
type network struct {
	// noRoute: nothing reaches the pods of these nodes. noPair: nothing leaves them. noRule: they get only replies.
	noRoute, noPair, noRule []int
	// cut are pairs of nodes between which nothing passes; a node with itself does not forward.
	cut           [][2]int
	noUDP         bool
	kubeletSilent []int
	// noRuleForNodes: the pods of these nodes get no request from the address of another node.
	noRuleForNodes []int
	masquerading   []int
	// carries is the largest packet of a node's interface, if it is less than 1500.
	carries map[int]int
	trace   probe.Trace
	// lost is how TCP fails on a dead path, if not by timeout.
	lost   probe.Failure
	egress map[int]probe.Path
}

func (w *network) delivers(from, to int, request bool) bool {
	if slices.Contains(w.cut, [2]int{min(from, to), max(from, to)}) {
		return false
	}
	return from == to || !slices.Contains(w.noPair, from) && !slices.Contains(w.noRoute, to) && (!request || !slices.Contains(w.noRule, to))
}

func (w *network) toPod(from, to int) probe.Path {
	if !w.delivers(from, to, true) || !w.delivers(to, from, false) {
		return probe.Path{TCP: cmp.Or(w.lost, probe.Timeout), UDP: probe.Timeout, MTU: 1500, Trace: w.trace}
	}
	p := probe.Path{Local: podAddress(from), Seen: podAddress(from), MTU: 1500, Largest: 1500}
	if from == to {
		return p
	}
	if slices.Contains(w.masquerading, from) {
		p.Seen = nodeAddress(from)
	}
	for _, end := range []int{from, to} {
		if limit, limited := w.carries[end]; limited {
			p.Largest = min(p.Largest, limit)
		}
	}
	if w.noUDP {
		p.UDP, p.Largest = probe.Timeout, 0
	}
	return p
}

func (w *network) hostToPod(from, to int) probe.Path {
	cut := slices.Contains(w.cut, [2]int{min(from, to), max(from, to)})
	if cut || slices.Contains(slices.Concat(w.noRoute, w.noPair, w.noRuleForNodes), to) {
		return probe.Path{TCP: probe.Timeout, UDP: probe.Timeout, MTU: 1500}
	}
	p := probe.Path{Local: nodeAddress(from), Seen: nodeAddress(from), MTU: 1500, Largest: 1500}
	if w.noUDP {
		p.UDP, p.Largest = probe.Timeout, 0
	}
	return p
}

func (w *network) toNode(from, to int) probe.Path {
	lost := from != to && (slices.Contains(w.noPair, from) || slices.Contains(w.noRoute, from) || slices.Contains(w.noRule, to))
	if lost || slices.Contains(w.kubeletSilent, to) {
		return probe.Path{TCP: probe.Timeout}
	}
	return probe.Path{}
}

func routedNode(i int) *v1.Node {
	n := &v1.Node{Spec: v1.NodeSpec{PodCIDR: podCIDR(i)}}
	n.Name = nodeName(i)
	n.Labels = map[string]string{v1.LabelHostname: n.Name}
	n.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: nodeAddress(i).String()}}
	n.Status.Conditions = []v1.NodeCondition{
		{Type: v1.NodeReady, Status: v1.ConditionTrue}, {Type: v1.NodeNetworkUnavailable, Status: v1.ConditionFalse, Reason: "RouteCreated"},
	}
	return n
}

// observe returns what the probes of a number of nodes see.
func (w *network) observe(nodes int) *observation {
	o, number := &observation{}, map[*node]int{}
	for i := range nodes {
		o.nodes = append(o.nodes, &node{Node: routedNode(i), serverIPs: []netip.Addr{podAddress(i)}})
		number[o.nodes[i]] = i
	}
	egress := ""
	if w.egress != nil {
		egress = "198.51.100.2:80"
	}
	for i, n := range o.nodes {
		toPods, toNodes := pathsFrom(o.nodes, i)
		result := &probe.Result{Egress: w.egress[i]}
		for _, p := range toPods {
			result.Pods, p.requestArrived = append(result.Pods, w.toPod(i, number[p.to])), w.delivers(i, number[p.to], true)
		}
		for _, p := range toNodes {
			result.Nodes = append(result.Nodes, w.toNode(i, number[p.to]))
		}
		o.record(n, toPods, toNodes, result, egress)
		for _, p := range hostPathsFrom(o.nodes, i) {
			p.Path = w.hostToPod(i, number[p.to])
			o.hostPaths = append(o.hostPaths, p)
		}
	}
	return o
}

// rightFacts are those of a cloud whose API shows no fault.
func rightFacts(nodes int) *facts {
	r := &router{RouterState: neutron.RouterState{ID: "router", GatewayNetworkID: "public"}}
	f := &facts{
		subnets:      []netip.Prefix{netip.MustParsePrefix("192.168.0.0/16")},
		clusterCIDRs: []netip.Prefix{clusterCIDR}, ports: map[netip.Addr]*neutron.Port{}, routers: map[string][]*router{"subnet": {r}},
		mtus: map[string]int{"network": 1500}, groups: map[string]neutron.SecurityGroup{}, chains: map[string]*explain.Chain{},
	}
	setRules(f, neutron.RuleMatch{RemotePrefix: clusterCIDR.String()})
	for i := range nodes {
		r.Routes = append(r.Routes, neutron.Route{Destination: podCIDR(i), NextHop: nodeAddress(i).String()})
		f.ports[nodeAddress(i)] = &neutron.Port{
			ID: "port-" + nodeName(i), NetworkID: "network", PortSecurity: true, SecurityGroupIDs: []string{"nodes"},
			FixedIPs: []neutron.FixedIP{{SubnetID: "subnet", Address: nodeAddress(i).String()}}, AddressPairs: []neutron.AddressPair{{IPAddress: podCIDR(i)}},
		}
	}
	r.table = neutron.NewRouteTable(r.Routes)
	return f
}

func setRules(f *facts, rules ...neutron.RuleMatch) {
	group := neutron.SecurityGroup{ID: "nodes"}
	for _, rule := range rules {
		rule.Direction, rule.EtherType = "ingress", "IPv4"
		group.Rules = append(group.Rules, neutron.GroupRule{RuleMatch: rule})
	}
	group.Rules = append(group.Rules, neutron.GroupRule{RuleMatch: neutron.RuleMatch{Direction: "egress", EtherType: "IPv4"}})
	f.groups["nodes"] = group
}

func summary(findings []Finding) string {
	var all []string
	for _, f := range findings {
		all = append(all, strings.TrimSpace(fmt.Sprintf("%s: %s %s", f.Check, f.Reason, strings.Join(f.Nodes, " "))))
	}
	return strings.Join(all, "; ")
}

func TestDiagnose(t *testing.T) {
	all := []int{0, 1, 2}
	via := func(hops ...netip.Addr) probe.Trace {
		return probe.Trace{Hops: append([]netip.Addr{{}, routerAddress}, hops...)}
	}
	everyNode := func(p probe.Path) map[int]probe.Path { return map[int]probe.Path{0: p, 1: p, 2: p} }
	vanishes := everyNode(probe.Path{TCP: probe.Timeout, Trace: via()})
	theRouter := func(f *facts) *router { return f.routers["subnet"][0] }
	kind := func(kind routerKind) func(*facts) { return func(f *facts) { theRouter(f).kind = kind } }
	ha := kind(highlyAvailable)
	snatHost := netip.MustParseAddr("192.168.0.224")
	remoteGroup := func(f *facts) { setRules(f, neutron.RuleMatch{RemoteGroupID: "nodes"}) }
	noCloud := func(f *facts) { *f = facts{} }
	withoutGroups := func(nodes ...int) func(*facts) {
		return func(f *facts) {
			for _, i := range nodes {
				f.ports[nodeAddress(i)].SecurityGroupIDs = nil
			}
		}
	}
	hop := func(name string, state explain.State) func(*facts) {
		return func(f *facts) {
			f.chains["n1"] = &explain.Chain{Hops: []explain.Hop{{Hop: name, State: state, Cause: "Because.", Fix: []string{"repair it"}}}}
		}
	}
	for name, c := range map[string]struct {
		network network
		facts   func(*facts)
		// want is the summary; says is a part of the first finding's text.
		want, says string
	}{
		"stale route, ICMP used up":                    {network{noRoute: []int{1}, trace: via(), lost: probe.Unreachable}, ha, "pod to pod: StaleRoute n1", "next hop that does not answer"},
		"two stale routes":                             {network{noRoute: []int{0, 1}, trace: via(nodeAddress(2))}, ha, "pod to pod: StaleRoute n0 n1", "10.0.1.0/24 via 192.168.1.2 # cost: "},
		"stopped agent, HA, a silent gateway":          {network{noRoute: []int{1}, trace: via()}, ha, "pod to pod: RouteNotApplied n1", "L3 agent has stopped"},
		"stopped agent, HA, a gateway that refuses":    {network{noRoute: []int{1}, trace: via(netip.MustParseAddr("203.0.113.1")), lost: probe.Unreachable}, ha, "pod to pod: RouteNotApplied n1", ""},
		"no route works on a legacy router":            {network{noRoute: all}, func(f *facts) { kind(legacy)(f); remoteGroup(f) }, "pod to pod: RouteNotApplied n0 n1 n2", ""},
		"stopped agent, distributed":                   {network{noRoute: []int{1}}, kind(distributed), "pod to pod: RouteNotApplied n1", "agent list --agent-type l3"},
		"a route that OVN lacks":                       {network{noRoute: []int{1}}, kind(ovn), "pod to pod: RouteNotApplied n1", "lr-route-list neutron-router"},
		"SNAT off, distributed":                        {network{egress: everyNode(probe.Path{TCP: probe.Timeout, Trace: via(snatHost)})}, func(f *facts) { kind(distributed)(f); theRouter(f).NoSNAT = true }, "egress: NoSNAT n0 n1 n2", "turned off"},
		"a silent address, distributed":                {network{egress: everyNode(probe.Path{TCP: probe.Timeout, Trace: via(snatHost)})}, kind(distributed), "egress: TargetSilent n0 n1 n2", ""},
		"a distributed router refuses pods":            {network{egress: everyNode(probe.Path{TCP: probe.Unreachable})}, kind(distributed), "egress: NoSNAT n0 n1 n2", "The router refuses"},
		"a legacy router has SNAT":                     {network{egress: vanishes}, kind(legacy), "egress: TargetSilent n0 n1 n2", ""},
		"nothing":                                      {},
		"stale route on an HA router":                  {network{noRoute: []int{1}, trace: via(nodeAddress(2))}, ha, "pod to pod: StaleRoute n1", "ip route flush 10.0.1.0/24 via 192.168.1.2"},
		"stale route to a deleted server":              {network{noRoute: []int{1}, trace: probe.Trace{NoHost: routerAddress}}, ha, "pod to pod: StaleRoute n1", "keepalived"},
		"stale route, no ICMP":                         {network{noRoute: []int{1}}, ha, "pod to pod: StaleRoute n1", "openstack router set --disable router"},
		"stale route, no cloud":                        {network{noRoute: []int{1}, trace: via(nodeAddress(2))}, noCloud, "pod to pod: StaleRoute n1", "underlay explain node n1"},
		"stopped agent":                                {network{noRoute: []int{1, 2}, trace: probe.Trace{NoRoute: routerAddress}}, nil, "pod to pod: RouteNotApplied n1 n2", "L3 agent has stopped"},
		"stopped agent of an HA router":                {network{noRoute: []int{1}, trace: via(netip.MustParseAddr("203.0.113.1"))}, ha, "pod to pod: RouteNotApplied n1", "which is not a node"},
		"stopped agent, and a remote group that works": {network{noRoute: []int{1}}, remoteGroup, "pod to pod: RouteNotApplied n1", ""},
		"no route works on an HA router":               {network{noRoute: all}, func(f *facts) { ha(f); remoteGroup(f) }, "pod to pod: StaleRoute n0 n1 n2", ""},
		"route missing in the API":                     {network{noRoute: []int{1}}, hop("route", explain.Broken), "pod to pod: VisibleInAPI n1", "repair it"},
		"a fault in the API that loses no packet":      {network{noRoute: []int{1}}, hop("controller manager", explain.Broken), "pod to pod: RouteNotApplied n1", ""},
		"pair missing in the API":                      {network{noPair: []int{1}}, hop("address pairs", explain.Broken), "pod to pod: VisibleInAPI n1", "Because."},
		"pair not applied":                             {network{noPair: []int{1}}, nil, "pod to pod: DroppedOnTheWay n1", "port-n1"},
		"pair missing, no cloud":                       {network{noPair: []int{1}}, noCloud, "pod to pod: DroppedOnTheWay n1", "address pair"},
		"remote group":                                 {network{noRule: all}, remoteGroup, "pod to pod: RemoteGroupRule n0 n1 n2", "--remote-ip 10.0.0.0/8 nodes"},
		"remote group, no cloud":                       {network{noRule: all}, noCloud, "pod to pod: DroppedOnTheWay n0 n1 n2", "remote group"},
		"no rule":                                      {network{noRule: []int{2}}, func(f *facts) { setRules(f) }, "pod to pod: NoRuleForPods n2", ""},
		"no rule, no cluster CIDR":                     {network{noRule: []int{2}}, func(f *facts) { setRules(f); f.clusterCIDRs = nil }, "pod to pod: NoRuleForPods n2", "--cluster-cidr CIDR"},
		"a port without groups":                        {network{noRule: []int{2}}, withoutGroups(2), "pod to pod: NoRuleForPods n2", "openstack port set --security-group nodes port-n2"},
		"no port has a group":                          {network{noRule: all}, withoutGroups(all...), "pod to pod: NoRuleForPods n0 n1 n2", "underlay explain node n"},
		"rule for TCP only":                            {network{noUDP: true}, func(f *facts) { setRules(f, neutron.RuleMatch{Protocol: "tcp"}) }, "pod to pod: NoRuleForPods n0 n1 n2", "UDP does not"},
		"UDP dropped":                                  {network{noUDP: true}, nil, "pod to pod: DroppedOnTheWay n0 n1 n2", "One protocol"},
		"firewall on the node":                         {network{noRule: []int{2}}, nil, "pod to pod: DroppedOnNode n2", "ssh n2"},
		"packets get to the node":                      {network{noRoute: []int{1}, trace: via(nodeAddress(1))}, ha, "pod to pod: DroppedOnNode n1", "as far as the node"},
		"a node does not forward":                      {network{cut: [][2]int{{1, 1}, {0, 1}, {1, 2}}}, nil, "pod to pod: DroppedOnNode n1", "ip_forward"},
		"two hypervisors":                              {network{cut: [][2]int{{0, 1}}}, nil, "pod to pod: DroppedOnTheWay n0 n1", "between them"},
		"a tunnel":                                     {network{noRoute: []int{1}}, func(f *facts) { theRouter(f).table = neutron.NewRouteTable(nil) }, "pod to pod: DroppedOnTheWay n1", "network plugin"},
		"masquerading":                                 {network{masquerading: []int{2}}, nil, "source address: Masqueraded n2", "seen as 192.168.1.2"},
		"MTU above the network's":                      {network{carries: map[int]int{0: 1442, 1: 1442, 2: 1442}}, func(f *facts) { f.mtus["network"] = 1442 }, "full MTU: MTUTooLarge n0 n1 n2", "which is 1442"},
		"MTU of one interface":                         {network{carries: map[int]int{1: 1400}}, nil, "full MTU: MTUTooLarge n1", `"mtu": 1400`},
		"MTU, no cloud":                                {network{carries: map[int]int{1: 1400}}, noCloud, "full MTU: MTUTooLarge n1", "1400 of 1500"},
		"kubelet behind a firewall":                    {network{kubeletSilent: []int{0}}, nil, "pod to node: DroppedOnNode n0", "port 10250"},
		"no SNAT on OVN":                               {network{egress: vanishes}, nil, "egress: NoSNAT n0 n1 n2", "ip saddr 10.0.0.0/8 ip daddr != '{ 10.0.0.0/8, 192.168.0.0/16 }'"},
		"no SNAT, distributed":                         {network{egress: vanishes}, kind(distributed), "egress: NoSNAT n0 n1 n2", "because a distributed router"},
		"one node does not masquerade":                 {network{egress: map[int]probe.Path{2: vanishes[2]}}, noCloud, "egress: NoSNAT n2", "other nodes get out"},
		"SNAT off":                                     {network{egress: vanishes}, func(f *facts) { theRouter(f).NoSNAT = true }, "egress: NoSNAT n0 n1 n2", "--external-gateway public --enable-snat"},
		"no gateway":                                   {network{egress: vanishes}, func(f *facts) { theRouter(f).GatewayNetworkID = "" }, "egress: NoGateway n0 n1 n2", ""},
		"an HA router has SNAT":                        {network{egress: vanishes}, ha, "egress: TargetSilent n0 n1 n2", ""},
		"a silent address":                             {network{egress: everyNode(probe.Path{TCP: probe.Timeout, Trace: via(netip.MustParseAddr("203.0.113.1"))})}, nil, "egress: TargetSilent n0 n1 n2", "from 203.0.113.1"},
		"a closed port":                                {network{egress: everyNode(probe.Path{TCP: probe.Refused})}, nil, "egress: TargetSilent n0 n1 n2", "refused"},
		"no DNS":                                       {network{egress: everyNode(probe.Path{TCP: probe.NoSuchName})}, nil, "egress: NameNotResolved n0 n1 n2", ""},
		"egress follows from a route":                  {network{noRoute: []int{1}, egress: map[int]probe.Path{1: vanishes[1]}}, nil, "pod to pod: RouteNotApplied n1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := rightFacts(3)
			if c.facts != nil {
				c.facts(f)
			}
			findings := diagnose(c.network.observe(3), f)
			if got := summary(findings); got != c.want {
				t.Fatalf("got %q, want %q\n%+v", got, c.want, findings)
			}
			if c.says != "" && !strings.Contains(fmt.Sprint(findings[0]), c.says) {
				t.Errorf("got %+v, want %q in it", findings[0], c.says)
			}
			for _, finding := range findings {
				fixtest.RunsAsPrinted(t, finding.Fix)
			}
		})
	}
}

func TestDiagnose_PodsOutsidePodCIDR(t *testing.T) {
	seen := (&network{noRoute: []int{1}}).observe(3)
	seen.nodes[1].Spec.PodCIDR = "172.30.0.0/24"
	if got := fmt.Sprint(diagnose(seen, rightFacts(3))); !strings.Contains(got, "ipam.mode=kubernetes") {
		t.Errorf("got %s, want the plugin's IPAM as the cause", got)
	}
}

// One fault, or two in a larger cluster: exactly the nodes at fault are named, each with its kind of fault.
func TestBlame_NamesTheCulprits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := rapid.IntRange(2, 40).Draw(t, "nodes")
		w, want := &network{}, map[string]faultKind{}
		for _, i := range rapid.SliceOfNDistinct(rapid.IntRange(0, nodes-1), 1, min(2, 1+nodes/7), rapid.ID).Draw(t, "culprits") {
			fault := rapid.SampledFrom([]faultKind{dropsInboundRequests, dropsAllInbound, dropsAllOutbound}).Draw(t, "fault")
			list := map[faultKind]*[]int{dropsInboundRequests: &w.noRule, dropsAllInbound: &w.noRoute, dropsAllOutbound: &w.noPair}[fault]
			*list, want[nodeName(i)] = append(*list, i), fault
		}
		faults, unexplained := w.observe(nodes).nodeFaults()
		got := map[string]faultKind{}
		for _, fault := range faults {
			got[fault.node.Name] = fault.kind
		}
		if fmt.Sprint(got) != fmt.Sprint(want) || len(unexplained) > 0 {
			t.Fatalf("got %v and the unexplained paths %v, want %v", got, unexplained, want)
		}
	})
}

func TestPlan_EveryNodeSendsAndReceives(t *testing.T) {
	for _, nodes := range []int{1, 2, 3, 4, 5, 6, 1000} {
		received := make([]int, nodes)
		for i := range nodes {
			for _, to := range receiversOf(i, nodes) {
				received[to]++
			}
		}
		if want := min(3, nodes); slices.Min(received) != want || slices.Max(received) != want {
			t.Errorf("%d nodes: each receives from %d to %d, want %d", nodes, slices.Min(received), slices.Max(received), want)
		}
	}
}

func TestPlan_DualStack(t *testing.T) {
	o := (&network{}).observe(2)
	for i, n := range o.nodes {
		n.serverIPs = append(n.serverIPs, netip.MustParseAddr(fmt.Sprintf("fd00:%d::2", i+1)))
	}
	o.nodes[1].Status.Addresses = append(o.nodes[1].Status.Addresses, v1.NodeAddress{Type: v1.NodeInternalIP, Address: "fd01::1"})
	toPods, toNodes := pathsFrom(o.nodes, 0)
	got := fmt.Sprint(addressesOf(toPods), addressesOf(toNodes))
	if want := "[10.0.0.2:8080 [fd00:1::2]:8080 10.0.1.2:8080 [fd00:2::2]:8080] [192.168.1.0:10250 192.168.1.1:10250 [fd01::1]:10250]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestChecks_NothingIsProvenWithinNodes(t *testing.T) {
	got := fmt.Sprint((&network{noRule: []int{0, 1, 2}}).observe(3).networkChecks()[1:4])
	if want := "[{pod to pod failed no answer on 6 of 9 paths} {source address skipped no path to check} {full MTU skipped no path to check}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestChecks_WorstMTU(t *testing.T) {
	o := (&network{}).observe(3)
	o.podPaths[1].MTU = 9000
	if got, want := o.networkChecks()[3].Detail, "only 1500 of 9000 bytes pass on 1 of 9 paths"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestDiagnose_OwnObjectsAreGone(t *testing.T) {
	refused := &explain.Chain{Hops: []explain.Hop{{
		State: explain.Broken, Cause: "Failed: over quota", Fix: []string{"openstack quota show", "kubectl -n run describe it", "kubectl -n kube-system get pods"},
	}}}
	o := &observation{scope: runScope{id: "run", namespace: "run"}, balancer: checkOutcome{failure: "no address: over quota"}, volume: checkOutcome{failure: "no file: a timeout"}}
	var got []string
	for _, f := range diagnose(o, &facts{service: refused, claim: refused}) {
		got = append(got, fmt.Sprint(f.Evidence, f.Fix))
	}
	const fix = " [openstack quota show kubectl -n kube-system get pods]"
	if want := []string{"[no address]" + fix, "[no file: a timeout]" + fix}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFindingForTestServiceOrClaim_DropsCostWithItsCommand(t *testing.T) {
	d := &diagnosis{observation: &observation{}, facts: &facts{}}
	d.scope.namespace = "probes"
	hop := &explain.Hop{Fix: []string{
		"# cost: clients reach another port", "kubectl -n probes patch service probe",
		"# cost: connections are reset", "openstack loadbalancer failover lb",
	}}
	want := []text.Command{"# cost: connections are reset", "openstack loadbalancer failover lb"}
	if got, _ := d.findingForTestServiceOrClaim(hop, "no response"); !slices.Equal(got.Fix, want) {
		t.Errorf("got the fix %q, want %q", got.Fix, want)
	}
}
