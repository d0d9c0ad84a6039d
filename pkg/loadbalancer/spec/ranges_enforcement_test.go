package spec_test

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// exposure is a Service with one port, on one node that has a global IPv6 address.
type exposure struct {
	spec.Input
	facts spec.Facts
}

type exposureEdit = func(*exposure)

func newExposure(edits ...exposureEdit) *exposure {
	n := worker("n1", "10.0.0.11", "2001:db8::11")
	e := &exposure{input(web(), n), cloud(n)}
	e.Service.Spec.Ports = e.Service.Spec.Ports[:1]
	e.facts.Subnets[1].CIDR = "2001:db8::/64"
	e.facts.Ports[0].FixedIPs = append(e.facts.Ports[0].FixedIPs, neutron.FixedIP{SubnetID: nodesV6, Address: "2001:db8::11"})
	for _, edit := range edits {
		edit(e)
	}
	return e
}

func (e *exposure) ovn()      { e.Config.LBProvider = "ovn" }
func (e *exposure) managed()  { e.Config.ManageSecurityGroups = true }
func (e *exposure) internal() { e.Config.InternalLB = true }
func (e *exposure) ranges()   { e.Service.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24"} }
func (e *exposure) ipv6()     { e.Service.Spec.IPFamilies = []v1.IPFamily{v1.IPv6Protocol} }
func (e *exposure) dual() {
	e.Service.Spec.IPFamilies = []v1.IPFamily{v1.IPv4Protocol, v1.IPv6Protocol}
}

// nodeGroup gives the node one group with a rule for the NodePort.
func (e *exposure) nodeGroup(from string) *neutron.SecurityGroup {
	g := &neutron.SecurityGroup{ID: id("7"), Name: "nodes", Rules: []neutron.GroupRule{{ID: "r", RuleMatch: neutron.RuleMatch{Direction: "ingress", RemotePrefix: from, PortMin: 30080, PortMax: 30080}}}}
	e.facts.Ports[0].SecurityGroupIDs = []string{g.ID}
	e.facts.Filters = neutron.NewFilters([]*neutron.SecurityGroup{g})
	return g
}

// existing adds a load balancer of both families whose listener admits all clients.
func (e *exposure) existing() {
	name := e.Cluster.BalancerName(spec.ServiceOf(e.Service))
	e.facts.Balancer = &tree.Balancer{
		Name: name, Provider: e.Config.LBProvider, Provisioning: tree.Active,
		VIP: tree.VIP{SubnetID: nodesV4, Address: "10.0.0.5"}, AdditionalVIPs: []tree.VIP{{SubnetID: nodesV6, Address: "2001:db8::5"}},
		Listeners: []tree.Listener{{Protocol: tree.TCP, Port: 80, Tags: []string{name}}},
	}
}

// outcome is "refused", or the reasons of the notices and the clients that the listener or else the group admits.
func (e *exposure) outcome(t *testing.T) string {
	t.Helper()
	intent, err := spec.Read(e.Input)
	if err != nil {
		t.Fatal(err)
	}
	facts := e.facts
	if !intent.Checks(facts).Filters {
		facts.Filters = nil
	}
	d, notices, err := intent.Recording(facts).Resolve(facts)
	if err != nil {
		return "refused"
	}
	clients := d.Balancer.Listeners[0].Settings.AllowedCIDRs
	if d.SecurityGroup != nil {
		clients = lists.Map(d.SecurityGroup.Rules, func(r neutron.RuleMatch) string { return r.RemotePrefix })
	}
	return fmt.Sprint(reasons(notices), clients)
}

func TestRanges_ByTheNodesGroups(t *testing.T) {
	const rules = "[10.0.0.0/24 10.244.0.0/16 192.0.2.0/24]"
	for name, c := range map[string]struct {
		edit exposureEdit
		want string
	}{
		"open":                          {func(e *exposure) { e.nodeGroup("0.0.0.0/0") }, "refused"},
		"open to an intranet":           {func(e *exposure) { e.nodeGroup("10.0.0.0/8") }, "refused"},
		"open to a public host":         {func(e *exposure) { e.nodeGroup("198.51.100.5/32") }, "refused"},
		"open to pods":                  {func(e *exposure) { e.nodeGroup("10.244.0.0/16") }, rules},
		"open in another family":        {func(e *exposure) { e.nodeGroup("::/0") }, rules},
		"an address group":              {func(e *exposure) { e.nodeGroup("0.0.0.0/0").Rules[0].RemoteAddressGroupID = "office" }, spec.SourceRangesNotEnforced + rules},
		"an orphaned group":             {func(e *exposure) { e.nodeGroup("0.0.0.0/0").Name = owner.SecurityGroupPrefix + "gone" }, "refused"},
		"no groups in the cloud":        {func(e *exposure) { e.facts.NoSecurityGroups = true }, "refused"},
		"a group of another controller": {func(e *exposure) { e.facts.Groups = []neutron.SecurityGroup{*e.nodeGroup("0.0.0.0/0")} }, rules},
		"adopted with these ranges": {func(e *exposure) {
			e.facts.Groups = []neutron.SecurityGroup{*e.nodeGroup("0.0.0.0/0")}
			e.existing()
			e.facts.Balancer.Description = "Kubernetes external service shop/web from cluster blue"
		}, "[192.0.2.0/24]"},
		"all of IPv4, and open in IPv6": {func(e *exposure) {
			e.dual()
			e.nodeGroup("::/0").Rules[0].EtherType = "IPv6"
			e.Service.Spec.LoadBalancerSourceRanges = []string{"0.0.0.0/0"}
		}, spec.SourceRangesNotEnforced + "[0.0.0.0/0 2001:db8::/64 fd00:244::/56]"},
		"a cluster CIDR of all": {func(e *exposure) { e.ClusterCIDRs[0] = netip.MustParsePrefix("0.0.0.0/0") }, "[10.0.0.0/24 192.0.2.0/24]"},
		"a hidden group": {func(e *exposure) {
			e.nodeGroup("10.0.0.0/24")
			e.facts.Ports[0].SecurityGroupIDs = []string{"foreign"}
		}, spec.SourceRangesNotEnforced + rules},
		"open, and served": {func(e *exposure) {
			e.nodeGroup("0.0.0.0/0")
			e.existing()
			e.publishVIP()
		}, spec.SourceRangesNotEnforced + rules},
	} {
		if got := newExposure((*exposure).ovn, (*exposure).managed, (*exposure).ranges, c.edit).outcome(t); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestRanges_AdviceNamesOnlyPrivateHost(t *testing.T) {
	for from, want := range map[string]bool{"10.200.0.5/32": true, "10.200.0.0/16": false, "198.51.100.5/32": false} {
		for _, kind := range []exposureEdit{(*exposure).internal, func(*exposure) {}} {
			_, err := newExposure((*exposure).ovn, (*exposure).managed, (*exposure).ranges, kind, func(e *exposure) { e.nodeGroup(from) }).resolve(t)
			if problems := spec.Problems(err); len(problems) != 1 || strings.Contains(problems[0].Advice, from) != want {
				t.Errorf("%s: got %v, want advice to add it: %t", from, err, want)
			}
		}
	}
}

func TestGlobalIPv6_Outcomes(t *testing.T) {
	const confined = "[0.0.0.0/0 2001:db8::/64 fc00::/7]"
	ranges := func(all ...string) exposureEdit {
		return func(e *exposure) { e.Service.Spec.LoadBalancerSourceRanges = all }
	}
	shown := func(e *exposure) { e.Service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "10.0.0.5"}} }
	openNodes := func(e *exposure) { e.nodeGroup("::/0") }
	for name, c := range map[string]struct {
		edits []exposureEdit
		want  string
	}{
		"new":                    {nil, confined},
		"ranges of everybody":    {[]exposureEdit{ranges("0.0.0.0/0", "::/0")}, "[0.0.0.0/0 ::/0]"},
		"named clients":          {[]exposureEdit{ranges("10.0.0.0/8", "2001:db8:5::/48")}, "[10.0.0.0/8 2001:db8:5::/48]"},
		"no IPv6 range":          {[]exposureEdit{ranges("0.0.0.0/0")}, spec.AddressAdmitsNobody + "[0.0.0.0/0]"},
		"open today":             {[]exposureEdit{(*exposure).existing, shown}, spec.OpenAtGlobalAddress + "[0.0.0.0/0 ::/0]"},
		"open, and never shown":  {[]exposureEdit{(*exposure).existing}, confined},
		"Zed":                    {[]exposureEdit{func(e *exposure) { e.facts.Version.Minor = 26 }}, spec.SingleStack + "[0.0.0.0/0]"},
		"ovn, open nodes":        {[]exposureEdit{(*exposure).ovn, openNodes}, spec.SingleStack + "[]"},
		"ovn, only IPv6":         {[]exposureEdit{(*exposure).ovn, (*exposure).ipv6, openNodes}, "refused"},
		"ovn, closed nodes":      {[]exposureEdit{(*exposure).ovn, func(e *exposure) { e.nodeGroup("2001:db8::/64") }}, "[]"},
		"ovn, unreadable groups": {[]exposureEdit{(*exposure).ovn}, spec.OpenAtGlobalAddress + "[]"},
		"open groups on the VIP": {[]exposureEdit{func(e *exposure) {
			e.nodeGroup("::/0").Rules[0].PortMin = 80
			e.Service.Annotations[spec.Prefix+"vip-security-group-ids"] = id("7")
		}}, spec.SingleStack + "[]"},
		"pods outside the cluster CIDR": {[]exposureEdit{func(e *exposure) {
			e.Nodes[0].Spec.PodCIDRs = []string{"2001:db8:1::/64", "2001:db8:1:1::/64"}
		}}, "[0.0.0.0/0 2001:db8::/64 2001:db8:1::/63 fc00::/7]"},
		"adopted, limited by hand": {[]exposureEdit{(*exposure).existing, func(e *exposure) {
			e.facts.Balancer.Listeners[0].Pool = &tree.Pool{Protocol: tree.TCP}
			e.facts.Balancer.Listeners[0].Settings.AllowedCIDRs = []string{"10.1.0.0/16"}
		}}, spec.ManualSettingKept + "[10.1.0.0/16]"},
		"unreadable networks": {[]exposureEdit{(*exposure).existing, func(e *exposure) {
			e.Settings = `{"global-ipv6":"confined"}`
			e.facts.UsableNetworks = nil
			e.facts.Subnets = append(e.facts.Subnets, neutron.Subnet{ID: id("8"), NetworkID: id("9"), CIDR: "2001:db8:9::/64", IPv6: true})
			e.facts.Balancer.Listeners[0].Settings.AllowedCIDRs = []string{"2001:db8:9::/64"}
		}}, "[0.0.0.0/0 2001:db8::/64 2001:db8:9::/64 fc00::/7]"},
	} {
		if got := newExposure(append([]exposureEdit{(*exposure).internal, (*exposure).dual}, c.edits...)...).outcome(t); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestConfined_OpenNodes(t *testing.T) {
	for from, want := range map[string]bool{"0.0.0.0/0": false, "10.0.0.0/8": true} {
		e := newExposure((*exposure).ovn, (*exposure).managed, (*exposure).internal, (*exposure).existing)
		e.nodeGroup(from)
		intent, _, _ := resolve(t, e.Input, e.facts)
		if _, got := intent.Confined(e.facts); got != want {
			t.Errorf("nodes open to %s: confined is %t, want %t", from, got, want)
		}
	}
}

func TestSubnets_AgainstSettings(t *testing.T) {
	annotation := func(name, value string) exposureEdit {
		return func(e *exposure) { e.Service.Annotations[spec.Prefix+name] = value }
	}
	for name, c := range map[string]struct {
		edits []exposureEdit
		want  string
	}{
		"the network's other subnet":     {[]exposureEdit{(*exposure).ipv6, annotation("subnet-id", nodesV4)}, "[::/0]"},
		"a network without IPv6":         {[]exposureEdit{(*exposure).ipv6, annotation("network-id", publicNet)}, spec.SingleStack + "[0.0.0.0/0]"},
		"the same with ovn":              {[]exposureEdit{(*exposure).ovn, (*exposure).ipv6, annotation("network-id", publicNet)}, "refused"},
		"a subnet of another network":    {[]exposureEdit{annotation("subnet-id", nodesV4), annotation("network-id", publicNet)}, "refused"},
		"members on an external network": {[]exposureEdit{annotation("member-subnet-id", publicV4)}, spec.WrongMemberSubnet + "[0.0.0.0/0]"},
	} {
		if got := newExposure(c.edits...).outcome(t); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestMembers_AdoptedKeepTheirAddress(t *testing.T) {
	e := newExposure((*exposure).existing)
	e.Config.SubnetID = nodesV4
	e.Nodes[0] = worker("n1", "10.9.0.11", "10.0.0.11")
	want := tree.Target{Address: "10.9.0.11", Port: 30080}
	e.facts.Balancer.Listeners[0].Pool = &tree.Pool{Protocol: tree.TCP, Members: []tree.Member{{Target: want}}}
	_, d, _ := resolve(t, e.Input, e.facts)
	if got := d.Balancer.Listeners[0].Pool.Members[0].Target; got != want {
		t.Errorf("got the member %v, want %v", got, want)
	}
}

func TestFamilies_GuestLacksOne(t *testing.T) {
	for _, families := range []exposureEdit{(*exposure).dual, (*exposure).ipv6} {
		e := newExposure(families)
		e.facts.Shared = true
		e.facts.Balancer = &tree.Balancer{Name: "by-hand", VIP: tree.VIP{SubnetID: nodesV4, Address: "10.0.0.5"}}
		if got, want := e.outcome(t), spec.SingleStack+"[0.0.0.0/0]"; got != want {
			t.Errorf("%v: got %s, want %s", e.Service.Spec.IPFamilies, got, want)
		}
	}
}

func TestNoNodes_BlamesNoSetting(t *testing.T) {
	tainted := worker("n1")
	tainted.Spec.Taints = []v1.Taint{{Key: cloudproviderapi.TaintExternalCloudProvider}}
	for _, nodes := range [][]*v1.Node{nil, {tainted}, {worker("n1")}, {tainted, excluded(worker("control", "10.0.0.5"))}} {
		intent, _ := spec.Read(input(newExposure((*exposure).dual).Service, nodes...))
		_, notices, err := intent.Resolve(cloud())
		if !errors.Is(err, spec.ErrNoNodes) || strings.Contains(err.Error(), "subnet-id") || len(notices) > 0 {
			t.Errorf("%d nodes: got %v and %v", len(nodes), err, notices)
		}
	}
}
