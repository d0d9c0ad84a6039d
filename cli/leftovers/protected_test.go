package leftovers_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/leftovers"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// inhabited is a project with the servers blue-0 at 10.0.0.1, which has the pods 10.244.0.0/24, and other at 10.0.0.2.
func inhabited() *leftovers.Project {
	port := func(server, address string, pairs ...neutron.AddressPair) neutron.Port {
		return neutron.Port{ID: server, DeviceID: server, NetworkID: "net", FixedIPs: []neutron.FixedIP{{SubnetID: "subnet", Address: address}}, AddressPairs: pairs}
	}
	return &leftovers.Project{
		Servers: map[string]string{"blue-0": "blue-0", "other": "other"},
		Ports:   []neutron.Port{port("blue-0", "10.0.0.1", neutron.AddressPair{IPAddress: "10.244.0.0/24"}), port("other", "10.0.0.2")},
		CIDRs:   map[string]netip.Prefix{"overlapping": netip.MustParsePrefix("10.0.0.0/24")},
	}
}

// addPool gives the newest load balancer a pool of a Service of the cluster blue, with one member.
func addPool(p *leftovers.Project, service, subnet, address string) {
	p.Pools = append(p.Pools, tree.Pool{
		ID: service, BalancerID: p.Balancers[len(p.Balancers)-1].ID, Tags: []string{"kube_service_blue_shop_" + service},
		MemberIDs: []string{"member"}, Members: []tree.Member{{ID: "member", Target: tree.Target{Address: address}, SubnetID: &subnet}},
	})
}

func findSparing(p *leftovers.Project, selector leftovers.Selector, w leftovers.Witness) leftovers.Found {
	p.Spared = leftovers.Spare(*p, leftovers.FindOwners(*p, selector, w))
	return leftovers.Find(*p, selector)
}

func TestLives_FollowMembers(t *testing.T) {
	for name, c := range map[string]struct {
		subnet, address string
		want            []string
	}{
		"a node":                     {"subnet", "10.0.0.1", []string{"blue-0"}},
		"a pod":                      {"subnet", "10.244.0.7", []string{"blue-0"}},
		"behind a router":            {"front", "10.0.0.1", []string{"blue-0"}},
		"a deleted server":           {"subnet", "10.0.0.9", nil},
		"the same address elsewhere": {"overlapping", "10.0.0.1", nil},
		"a younger server":           {"subnet", "10.0.0.2", nil},
	} {
		p := inhabited()
		p.Created = map[string]time.Time{"fip0": time.Unix(1, 0), "lb0": time.Unix(2, 0), "member": time.Unix(3, 0), "other": time.Unix(4, 0)}
		made(p, blue, "web", true)
		addPool(p, "web", c.subnet, c.address)
		life := leftovers.Lives(*p)[leftovers.Clusters(*p)[0].Selector()]
		if !slices.Equal(p.ServerNames(life.Servers()), c.want) || life.Created.Unix() != 1 {
			t.Errorf("%s: got %+v", name, life)
		}
	}
}

func TestSpare_ByName(t *testing.T) {
	for name, c := range map[string]struct {
		member  string
		witness leftovers.Witness
		spared  bool
	}{
		"a deleted server":        {"10.0.0.9", leftovers.Witness{}, false},
		"an unknown server":       {"10.0.0.2", leftovers.Witness{}, true},
		"a node":                  {"10.0.0.2", leftovers.Witness{Nodes: sets.New("other")}, false},
		"named after the cluster": {"10.0.0.1", leftovers.Witness{}, false},
		"another cluster's node":  {"10.0.0.1", leftovers.Witness{OtherNodes: sets.New("blue-0")}, true},
	} {
		p := inhabited()
		made(p, upstream, "web", true)
		addPool(p, "web", "subnet", c.member)
		got := touched(findSparing(p, leftovers.Selector{Name: "blue"}, c.witness))
		if slices.Contains(got, "lb0") == c.spared || slices.Contains(got, "fip0") == c.spared {
			t.Errorf("%s: got steps on %v", name, got)
		}
	}
}

// A neighbour of the same name shares a load balancer that has the cluster's ID.
func TestSpare_Guest(t *testing.T) {
	for member, spared := range map[string]bool{"10.0.0.1": false, "10.0.0.2": true} {
		p := inhabited()
		made(p, blue, "web", true)
		addPool(p, "web", "subnet", "10.0.0.1")
		addPool(p, "guest", "subnet", member)
		got := touched(findSparing(p, leftovers.Selector{UID: blue.UID}, leftovers.Witness{}))
		if slices.Contains(got, "fip0") == spared || slices.Contains(got, "guest") {
			t.Errorf("%s: got steps on %v", member, got)
		}
	}
}

func TestFind_KeepsWhatAMovedBalancerNeeds(t *testing.T) {
	p := inhabited()
	made(p, blue, "web", true)
	p.Balancers[0].Tags = []string{green.Tag(), owner.FromTag(blue.UID)}
	p.Balancers[0].VIPSecurityGroupIDs = []string{"sg0"}
	p.FloatingIPs[0].PortID = ""
	if f := leftovers.Find(*p, leftovers.Selector{UID: blue.UID}); len(touched(f)) > 0 || len(f.Kept) != 2 {
		t.Errorf("got steps on %v, kept %v", touched(f), f.Kept)
	}
}

func TestNamesOnly(t *testing.T) {
	p := inhabited()
	made(p, upstream, "web", true)
	addPool(p, "web", "subnet", "10.0.0.1")
	for node, want := range map[string]bool{"blue-0": true, "other": false} {
		if got := leftovers.NamesOnly(*p, "blue", sets.New(node), running("web").Services); got != want {
			t.Errorf("with node %s: got %v", node, got)
		}
	}
}

// An address that has only the cluster's name is not marked while it may be a neighbour's.
func TestKeep_MarksWhatIsTheClusters(t *testing.T) {
	for name, c := range map[string]struct {
		cluster owner.Cluster
		member  string
		marked  bool
	}{
		"by ID":                 {blue, "10.0.0.2", true},
		"by name":               {upstream, "10.0.0.9", true},
		"by name, a stranger's": {upstream, "10.0.0.2", false},
	} {
		p := inhabited()
		made(p, c.cluster, "web", true)
		addPool(p, "web", "subnet", c.member)
		p.Keep = leftovers.Keep(*p, leftovers.Owners{}, "asked")
		var marked, deleted bool
		for _, job := range slices.Concat(findSparing(p, leftovers.Selector{UID: c.cluster.UID, Name: "blue"}, leftovers.Witness{}).Phases()...) {
			for _, s := range job.Steps {
				switch s := s.(type) {
				case plan.DescribeFloatingIP:
					marked = strings.HasPrefix(s.Description, owner.KeptPrefix)
				case plan.DeleteFloatingIP:
					deleted = true
				}
			}
		}
		if marked != c.marked || deleted {
			t.Errorf("%s: marked %v, deleted %v", name, marked, deleted)
		}
	}
}
