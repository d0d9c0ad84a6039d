package subset

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"underlay/internal/lists"
)

var now = time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)

// layout describes a cluster. Its nodes are spread evenly over the zones, and randomly over the hosts.
type layout struct{ nodes, zones, hosts, limit int }

func (l layout) String() string {
	return fmt.Sprintf("%d of %d nodes in %d zones on %d hosts", l.limit, l.nodes, l.zones, l.hosts)
}

func (l layout) node(random *rand.Rand, i, zone int) Node {
	return Node{
		Name: fmt.Sprintf("node-%d", i), Zone: fmt.Sprint("zone-", zone), Host: fmt.Sprint(zone, "-", random.IntN(l.hosts/l.zones)),
		Created: now.Add(time.Duration(i-100_000) * time.Minute),
	}
}

// newService returns a Service without members. All Services of one layout have equal nodes.
func (l layout) newService(name string) *service {
	s, random := &service{Request: Request{Service: name, Limit: l.limit, Now: now}}, rand.New(rand.NewPCG(1, 2))
	for i := range l.nodes {
		s.nodes = append(s.nodes, new(l.node(random, i, i%l.zones)))
	}
	return s
}

type service struct {
	Request
	nodes []*Node
}

func (s *service) members() []*Node { return lists.Filter(s.nodes, isMember) }
func (s *service) others() []*Node {
	return lists.Filter(s.nodes, func(n *Node) bool { return !n.Member })
}

func names(nodes []*Node) []string {
	return lists.Unique(lists.Map(nodes, func(n *Node) string { return n.Name }))
}

// choose calls Choose, and returns how many members it has added and removed.
func (s *service) choose() (added, removed int) {
	members, others := s.members(), s.others()
	Choose(s.Request, s.nodes)
	return len(lists.Filter(others, isMember)), len(members) - len(lists.Filter(members, isMember))
}

func (s *service) wantChange(t *testing.T, when string, wantAdded, wantRemoved int) {
	t.Helper()
	if added, removed := s.choose(); added != wantAdded || removed != wantRemoved {
		t.Errorf("%s: added %d and removed %d members, want %d and %d", when, added, removed, wantAdded, wantRemoved)
	}
}

// served returns a Service with 25 members among 200 nodes.
func served() *service {
	s := layout{200, 3, 60, 25}.newService("shop/web")
	s.choose()
	return s
}

func (s *service) setReady(ready bool, nodes ...*Node) {
	for _, n := range nodes {
		n.NotReady, n.ReadinessChanged = !ready, s.Now
	}
}

func mostCommon(nodes []*Node, key func(*Node) string) int {
	counts := map[string]int{}
	for _, n := range nodes {
		counts[key(n)]++
	}
	return slices.Max(slices.Collect(maps.Values(counts)))
}

var layouts = []layout{{200, 3, 60, 25}, {200, 1, 20, 25}, {200, 1, 400, 25}, {40, 2, 10, 25}, {30, 3, 9, 3}, {10, 1, 2, 2}, {1000, 4, 100, 25}}

func TestChoose_Spreads(t *testing.T) {
	for _, l := range layouts {
		var all []*Node
		for i := range 100 {
			s := l.newService(fmt.Sprint("shop/web-", i))
			s.wantChange(t, l.String(), l.limit, 0)
			if got, want := mostCommon(s.members(), func(n *Node) string { return n.Zone }), (l.limit+l.zones-1)/l.zones; got > want {
				t.Errorf("%s: %d members are in one zone, want at most %d", l, got, want)
			}
			if got, want := mostCommon(s.members(), func(n *Node) string { return n.Host }), min(2*l.limit/l.hosts+2, l.limit-1); got > want {
				t.Errorf("%s: %d members are on one host, want at most %d", l, got, want)
			}
			all = append(all, s.members()...)
		}
		if got, want := mostCommon(all, func(n *Node) string { return n.Name }), min(250*l.limit/l.nodes+8, 95); got > want {
			t.Errorf("%s: one node carries %d of 100 Services, want at most %d", l, got, want)
		}
	}
}

func TestChoose_NoNodeCarriesAllServices(t *testing.T) {
	for name, change := range map[string]func(*service){
		"a zone has one node": func(s *service) { s.nodes[0].Zone = "edge" },
		"a zone fails": func(s *service) {
			s.choose()
			s.nodes = lists.Filter(s.nodes, func(n *Node) bool { return n.Zone != "zone-0" })
		},
	} {
		var all []*Node
		for i := range 100 {
			s := layouts[0].newService(fmt.Sprint("shop/web-", i))
			change(s)
			s.choose()
			all = append(all, s.members()...)
		}
		if got := mostCommon(all, func(n *Node) string { return n.Name }); got > 60 {
			t.Errorf("%s: one node carries %d of 100 Services", name, got)
		}
	}
}

func TestChoose_IgnoresOrder(t *testing.T) {
	s := layouts[0].newService("shop/web")
	slices.Reverse(s.nodes)
	s.choose()
	if got, want := names(s.members()), names(served().members()); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestChoose_RollingReplacement(t *testing.T) {
	const services = 10
	for _, l := range layouts[:4] {
		for _, surge := range []int{0, 1, 10} {
			changes := 0
			for i := range services {
				s, random := l.newService(fmt.Sprint("shop/web-", i)), rand.New(rand.NewPCG(3, 4))
				s.choose()
				old := slices.Clone(s.nodes)
				random.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })
				for step := range l.nodes + surge {
					if step >= surge {
						s.nodes = slices.DeleteFunc(s.nodes, func(n *Node) bool { return n == old[step-surge] })
						added, _ := s.choose()
						changes += added
					}
					if step < l.nodes {
						n := new(l.node(random, l.nodes+step, int(old[step].Zone[len("zone-")]-'0')))
						s.nodes = append(s.nodes, n)
						s.wantChange(t, "a node joins", 0, 0)
					}
				}
			}
			perPlace := float64(changes) / float64(services*l.limit)
			t.Logf("%s, surge %d: %.2f changes per place", l, surge, perPlace)
			if perPlace > 1.2 {
				t.Errorf("%s, surge %d: a place changed %.2f times", l, surge, perPlace)
			}
		}
	}
}

func TestChoose_SmallClusterUsesAllNodes(t *testing.T) {
	s := layout{25, 1, 5, 25}.newService("shop/web")
	s.nodes[0].NotReady, s.nodes[1].Draining = true, true
	s.wantChange(t, "a new Service", 25, 0)
}

func TestChoose_LargerPoolOnlyShrinksWithItsNodes(t *testing.T) {
	s := served()
	for _, n := range s.others()[:100] {
		n.Member = true
	}
	s.members()[0].NotReady, s.members()[1].Draining = true, true
	s.wantChange(t, "a pool of 125", 0, 0)
}

func TestChoose_Substitutes(t *testing.T) {
	s := served()
	s.members()[0].Draining = true
	s.wantChange(t, "a member is draining", 1, 0)

	failed := s.members()[1]
	s.setReady(false, failed)
	s.Now = s.Now.Add(10 * time.Second)
	if got := Choose(s.Request, s.nodes); got != (Result{RecheckAfter: 20 * time.Second}) {
		t.Errorf("got %+v, want another check in 20 seconds", got)
	}
	s.Now = s.Now.Add(20 * time.Second)
	if s.wantChange(t, "a member has been NotReady for a while", 1, 1); failed.Member {
		t.Error("the NotReady node is still a member")
	}
	s.setReady(true, failed)
	s.wantChange(t, "it is Ready again", 0, 0)
}

func TestChoose_PrefersNodesThatStayAndAreReady(t *testing.T) {
	s := layouts[0].newService("shop/web")
	for i, n := range s.nodes[10:] {
		n.Avoided, n.NotReady = i < 10, i >= 10
	}
	s.Limit = 10
	if s.choose(); !slices.Equal(names(s.members()), names(s.nodes[:10])) {
		t.Errorf("got %v, want the first ten nodes", names(s.members()))
	}
	s.Limit = 25
	s.wantChange(t, "only avoided nodes are Ready", 10, 0)
	s.setReady(false, s.nodes...)
	s.wantChange(t, "no node is Ready", 5, 0)
}

func TestChoose_ControlPlaneOutageChangesNothing(t *testing.T) {
	for name, tc := range map[string]struct{ nodes, controlPlane, perSecond int }{
		"few nodes":                       {9, 0, 1},
		"the update takes a minute":       {300, 0, 5},
		"the control plane remains Ready": {60, 3, 10},
	} {
		s := layout{tc.nodes, 3, 9, 2}.newService("shop/web")
		s.choose()
		for _, n := range s.others()[:tc.controlPlane] {
			n.ControlPlane = true
		}
		// The members are the first to fail, and the last to recover.
		workers := lists.Filter(slices.Concat(s.members(), s.others()), func(n *Node) bool { return !n.ControlPlane })
		change := func(ready bool, perSecond int) {
			for nodes := range slices.Chunk(workers, perSecond) {
				s.setReady(ready, nodes...)
				s.Now = s.Now.Add(time.Second)
				s.wantChange(t, name, 0, 0)
			}
		}
		change(false, tc.perSecond)
		s.Now = s.Now.Add(time.Hour)
		s.wantChange(t, name, 0, 0)
		slices.Reverse(workers)
		change(true, tc.nodes/9)
	}
}

func TestChoose_Search(t *testing.T) {
	s := served()
	original, withPod := names(s.members()), s.others()[:3]
	for _, n := range withPod {
		n.HasPod = true
	}
	s.Search = Widen
	if s.wantChange(t, "the first round", 75, 0); len(lists.Filter(withPod, isMember)) != 3 {
		t.Error("not all nodes with a pod are tried")
	}
	s.wantChange(t, "the second round", 100, 0)
	s.Search = Narrow
	for _, n := range s.nodes {
		n.Health = 1
	}
	if s.choose(); !slices.Equal(names(s.members()), original) {
		t.Errorf("all nodes are healthy: got %v, want the original members", names(s.members()))
	}

	s.Search = Widen
	s.choose()
	for _, n := range s.nodes {
		n.Health = 0
	}
	withPod[0].Health, s.Search = 1, Narrow
	if s.wantChange(t, "one node is healthy", 0, 75); !withPod[0].Member || withPod[0].OnTrial {
		t.Errorf("got %+v, want a regular member", withPod[0])
	}
}

func TestChoose_SearchKeepsHealthyMembersOfLargerPool(t *testing.T) {
	s := served()
	for i, n := range s.nodes {
		n.Member, n.OnTrial, n.Health = true, i >= 150, 1
	}
	s.Search = Narrow
	s.wantChange(t, "150 members and 50 on trial", 0, 50)
}

func TestChoose_OnlyHealthyMemberStaysWhileNotReady(t *testing.T) {
	s := served()
	s.members()[0].NotReady, s.members()[0].Health = true, 1
	s.wantChange(t, "no other member passes", 0, 0)
	s.members()[1].Health = 1
	s.wantChange(t, "another member passes", 1, 1)
}

func TestChoose_SubstituteHasBeenReady(t *testing.T) {
	s := served()
	s.members()[0].NotReady = true
	s.setReady(true, s.others()...)
	s.wantChange(t, "the other nodes have just become Ready", 0, 0)
}

func TestChoose_SubstituteIsInSameZone(t *testing.T) {
	for i := range 10 {
		s := layout{30, 3, 9, 3}.newService(fmt.Sprint("shop/web-", i))
		s.choose()
		s.members()[0].NotReady = true
		if s.choose(); mostCommon(s.members(), func(n *Node) string { return n.Zone }) > 1 {
			t.Errorf("%s: got the members %v, want one in each zone", s.Service, names(s.members()))
		}
	}
}
