package subset

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"underlay/internal/lists"
)

type service struct {
	Request
	nodes []*Node
}

// newService returns a Service without members, on nodes that are spread evenly over the zones.
func newService(name string, nodes, zones, limit int) *service {
	now := time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)
	s := &service{Request: Request{Service: name, Limit: limit, Now: now}}
	for i := range nodes {
		s.join(i, fmt.Sprint("zone-", i%zones))
	}
	return s
}

// served returns a Service with the default limit that has chosen its members among nodes in three zones.
func served(nodes int) *service {
	s := newService("shop/web", nodes, 3, 25)
	s.choose()
	return s
}

func (s *service) join(i int, zone string) *Node {
	n := &Node{Name: fmt.Sprintf("node-%d", i), Zone: zone}
	s.nodes = append(s.nodes, n)
	return n
}

func (s *service) members() []*Node { return lists.Filter(s.nodes, isServing) }
func (s *service) others() []*Node {
	return lists.Filter(s.nodes, func(n *Node) bool { return !isServing(n) })
}

func names(nodes []*Node) []string {
	return lists.Unique(lists.Map(nodes, func(n *Node) string { return n.Name }))
}

// choose calls Choose, and returns how many nodes have begun and ceased to get connections.
func (s *service) choose() (added, removed int) {
	members, others := s.members(), s.others()
	Choose(s.Request, s.nodes)
	return len(lists.Filter(others, isServing)), len(members) - len(lists.Filter(members, isServing))
}

func (s *service) wantChange(t *testing.T, when string, wantAdded, wantRemoved int) {
	t.Helper()
	if added, removed := s.choose(); added != wantAdded || removed != wantRemoved {
		t.Errorf("%s: added %d and removed %d members, want %d and %d", when, added, removed, wantAdded, wantRemoved)
	}
}

func (s *service) wantMembers(t *testing.T, when string, want ...*Node) {
	t.Helper()
	if s.choose(); !slices.Equal(names(s.members()), names(want)) {
		t.Errorf("%s: got the members %v, want %v", when, names(s.members()), names(want))
	}
}

func (s *service) setCondition(condition Condition, nodes ...*Node) {
	for _, n := range nodes {
		n.Condition, n.Since = condition, s.Now
	}
}

func (s *service) pass(d time.Duration) { s.Now = s.Now.Add(d) }

func cordon(nodes ...*Node) {
	for _, n := range nodes {
		n.Departure = Cordoned
	}
}

var unusable = map[string]Status{
	"NotReady": {Condition: NotReady}, "uninitialized": {Condition: Uninitialized}, "unreachable": {Condition: Unreachable},
	"down": {Condition: Down}, "cordoned": {Departure: Cordoned}, "being removed": {Departure: Removing},
}

func TestChoose_OnlyUsableNodesServe(t *testing.T) {
	for name, status := range unusable {
		for _, size := range []int{2, 3, 25, 26, 200} {
			s := served(size)
			member, joining := s.members()[0], s.join(size, "zone-new")
			member.Status, joining.Status = status, status
			s.choose()
			if member.Role != Drained || joining.Role != NoMember || len(s.members()) != min(size-1, 25) {
				t.Errorf("%s among %d: got the roles %d and %d, and %d members", name, size, member.Role, joining.Role, len(s.members()))
			}
			member.Status, joining.Status = Status{}, Status{}
			if s.choose(); !isServing(member) || !isServing(joining) {
				t.Errorf("no longer %s among %d: got the roles %d and %d", name, size, member.Role, joining.Role)
			}
		}
	}
}

func TestChoose_FailureSettlesFirst(t *testing.T) {
	for _, condition := range []Condition{NotReady, Unreachable} {
		s := served(200)
		s.setCondition(condition, s.members()[0])
		s.setCondition(condition, s.join(200, "zone-new"))
		s.pass(10 * time.Second)
		if got := Choose(s.Request, s.nodes); got != (Result{RecheckAfter: 20 * time.Second}) {
			t.Errorf("got %+v, want another check in 20 seconds", got)
		}
		s.wantChange(t, "after 10 seconds", 0, 0)
		s.pass(20 * time.Second)
		if got := Choose(s.Request, s.nodes); got != (Result{Reselected: true}) || len(s.members()) != 25 {
			t.Errorf("after 30 seconds: got %+v and %d members, want an exchange", got, len(s.members()))
		}
	}
}

func TestChoose_ClockOfKubeletIsAhead(t *testing.T) {
	s := served(3)
	s.nodes[0].Status = Status{Condition: NotReady, Since: s.Now.Add(time.Hour)}
	s.wantChange(t, "the failure is dated an hour ahead", 0, 1)
}

func TestChoose_TrialEndsWithinLimit(t *testing.T) {
	s := served(200)
	n := s.members()[0]
	n.OnTrial = true
	if s.choose(); n.OnTrial {
		t.Error("the member is still on trial")
	}
}

func TestChoose_RejoinDelay(t *testing.T) {
	s := served(3)
	n := s.nodes[0]
	n.Role, n.Since, n.RejoinDelay = Drained, s.Now, time.Minute
	if got := Choose(s.Request, s.nodes); got.RecheckAfter != time.Minute || n.Role != Drained {
		t.Errorf("got %+v and the role %d, want the member to wait for a minute", got, n.Role)
	}
	s.pass(time.Minute)
	s.wantChange(t, "the delay is over", 1, 0)

	n.Role, n.Since = Drained, s.Now
	s.nodes[1].Condition, s.nodes[2].Condition = Down, Down
	s.wantMembers(t, "no other node is left", n)
}

func TestChoose_CordonedNodesKeepAQuarter(t *testing.T) {
	for size, want := range map[int]int{3: 1, 5: 2, 13: 4, 30: 7, 200: 7} {
		s := served(size)
		before, schedulable := s.members(), s.nodes[0]
		cordon(s.nodes[1:]...)
		s.choose()
		isNew := func(n *Node) bool { return n != schedulable && !slices.Contains(before, n) }
		if got := s.members(); len(got) != want || !isServing(schedulable) || slices.ContainsFunc(got, isNew) {
			t.Errorf("%d nodes: got the members %v, want the schedulable node and %d earlier members", size, names(got), want-1)
		}
		cordon(schedulable)
		s.wantChange(t, "all nodes are cordoned", 0, 0)
		s.members()[0].Condition = Down
		s.wantChange(t, "one of the members stops", 1, 1)
	}
}

func TestChoose_MinimumPrefersCurrentMembers(t *testing.T) {
	for i := range 4 {
		s := served(4)
		cordon(slices.Delete(slices.Clone(s.nodes), i, i+1)...)
		s.choose()
		cordon(s.nodes[i])
		s.wantMembers(t, "the last node is cordoned", s.nodes[i])
	}
}

func TestChoose_DisabledMember(t *testing.T) {
	s := served(2)
	s.nodes[0].Disabled = true
	cordon(s.nodes[1])
	s.wantChange(t, "the only enabled member is cordoned", 0, 0)
	s.nodes[0].Departure, s.nodes[1].Departure = Cordoned, Staying
	s.wantChange(t, "the disabled member is cordoned", 0, 0)

	s = served(30)
	for _, n := range s.members() {
		n.Disabled = true
	}
	s.wantChange(t, "all members are disabled", 0, 0)
	s.members()[0].Disabled = false
	s.wantChange(t, "all but one are disabled", 0, 0)
}

func TestChoose_PoolIsNeverEmpty(t *testing.T) {
	ranking := []Status{
		{Departure: Cordoned}, {Departure: Removing}, {Condition: NotReady}, {Condition: Uninitialized},
		{Condition: Unreachable}, {Condition: Down},
	}
	for first := range ranking {
		s := newService("shop/web", len(ranking)-first, 1, 25)
		for i, n := range s.nodes {
			n.Status = ranking[first+i]
		}
		s.wantMembers(t, fmt.Sprintf("the best status is %+v", ranking[first]), s.nodes[0])
	}

	s := newService("shop/web", 30, 3, 25)
	s.setCondition(NotReady, s.nodes...)
	s.wantChange(t, "a cluster without a network plugin", 25, 0)
	s.pass(time.Hour)
	s.wantChange(t, "an hour later", 0, 0)
	s.setCondition(Working, s.nodes[:10]...)
	s.wantMembers(t, "the plugin runs on ten nodes", s.nodes[:10]...)
}

func TestChoose_LastMemberStaysWhileUnreachable(t *testing.T) {
	s := served(2)
	s.nodes[0].Condition = Unreachable
	s.choose()
	s.nodes[1].Condition = Unreachable
	s.wantChange(t, "the other node becomes unreachable too", 0, 0)
	s.join(2, "zone-0").Condition = NotReady
	s.wantChange(t, "a node is starting", 1, 0)
	s.wantChange(t, "it is a member", 0, 0)

	s = served(4)
	s.nodes[0].Condition = Unreachable
	s.choose()
	s.nodes[1].Condition, s.nodes[2].Condition, s.nodes[3].Condition = Unreachable, Down, Down
	s.nodes[1].Departure, s.nodes[0].Departure = Removing, Removing
	s.wantMembers(t, "only nodes that are being removed may still run", s.nodes[1])
	s.setCondition(Down, s.nodes...)
	s.wantMembers(t, "all nodes are down", s.nodes...)
}

func TestChoose_ControlPlaneOutageChangesNothing(t *testing.T) {
	for name, tc := range map[string]struct {
		nodes, controlPlane, limit int
		// between is the time between the changes of two nodes.
		between                   time.Duration
		cordoned, allControlPlane bool
	}{
		"three nodes":                     {nodes: 3, limit: 25, between: 10 * time.Second},
		"a few nodes, slowly":             {nodes: 12, limit: 2, between: 8 * time.Second},
		"the update takes a minute":       {nodes: 300, limit: 25, between: 200 * time.Millisecond},
		"the control plane remains Ready": {nodes: 60, controlPlane: 3, limit: 25, between: 2 * time.Second},
		"there are no workers":            {nodes: 3, limit: 25, between: 4 * time.Second, allControlPlane: true},
		"it has most of the nodes":        {nodes: 5, controlPlane: 3, limit: 25, between: 5 * time.Second},
		"the workers are cordoned":        {nodes: 13, controlPlane: 1, limit: 25, between: time.Second, cordoned: true},
	} {
		s := newService("shop/web", tc.nodes, 3, tc.limit)
		for i, n := range s.nodes {
			if n.ControlPlane = i < tc.controlPlane; !n.ControlPlane && tc.cordoned {
				cordon(n)
			}
		}
		s.choose()
		// The members are the first to fail, and the last to recover.
		workers := lists.Filter(slices.Concat(s.members(), s.others()), func(n *Node) bool { return !n.ControlPlane })
		for _, condition := range []Condition{Unreachable, Working} {
			for _, n := range workers {
				n.ControlPlane = tc.allControlPlane
				s.setCondition(condition, n)
				n.RejoinDelay = SettlingTime
				s.pass(tc.between)
				s.wantChange(t, name, 0, 0)
			}
			s.pass(time.Hour)
			s.wantChange(t, name, 0, 0)
			slices.Reverse(workers)
		}
	}
}

func TestChoose_SlowRecoveryFromOutage(t *testing.T) {
	s := served(6)
	s.setCondition(Unreachable, s.nodes...)
	s.pass(time.Hour)
	s.setCondition(Working, s.nodes[0])
	s.nodes[0].RejoinDelay = SettlingTime
	s.pass(time.Minute)
	s.wantChange(t, "one node has been back for a minute", 0, 0)
	s.pass(time.Minute)
	s.wantMembers(t, "for two minutes", s.nodes[0])
}

func TestChoose_LeavingNodesStepIn(t *testing.T) {
	for _, departure := range []Departure{Cordoned, Removing} {
		s := served(2)
		s.nodes[1].Departure = departure
		s.choose()
		s.setCondition(Unreachable, s.nodes[0])
		s.wantChange(t, "the only member has just failed", 1, 0)
	}

	s := served(6)
	cordon(s.nodes[:3]...)
	s.choose()
	for _, n := range s.nodes[3:] {
		n.FailsChecks = true
	}
	s.wantChange(t, "the usable nodes fail their checks", 3, 0)
	s.wantChange(t, "the cordoned ones have no result yet", 0, 0)
	s.nodes[3].FailsChecks, s.nodes[3].Health = false, 1
	s.wantChange(t, "a usable node passes", 0, 3)
}

func TestChoose_Minimal(t *testing.T) {
	s := served(30)
	s.Minimal = true
	cordon(s.members()[0])
	s.join(30, "edge")
	s.wantChange(t, "a cordon and a new zone", 0, 0)
	s.members()[1].Condition = Down
	s.wantChange(t, "a member stops", 1, 1)
}

func TestChoose_FailuresThatAreNoOutage(t *testing.T) {
	s := served(2)
	s.nodes[0].ControlPlane, s.nodes[1].Condition = true, Unreachable
	s.wantMembers(t, "the only worker fails", s.nodes[0])

	s = served(30)
	zone := lists.Filter(s.nodes, func(n *Node) bool { return n.Zone == "zone-0" })
	s.setCondition(Unreachable, zone...)
	s.pass(SettlingTime)
	if s.choose(); slices.ContainsFunc(zone, isServing) {
		t.Error("a zone has failed, and still has members")
	}

	s = served(25)
	cordon(s.nodes[1:12]...)
	s.choose()
	s.nodes[0].Condition = Unreachable
	s.setCondition(Unreachable, s.nodes[1:12]...)
	s.setCondition(Working, s.nodes[12:22]...)
	s.wantChange(t, "one node fails while others reboot or join", 0, 1)
}

func TestChoose_OnlyHealthyMemberStays(t *testing.T) {
	for _, name := range []string{"NotReady", "unreachable", "cordoned"} {
		s := served(3)
		s.nodes[0].Status, s.nodes[0].Health = unusable[name], 1
		s.wantChange(t, name+", and no other member passes", 0, 0)
		s.nodes[1].Health = 1
		s.wantChange(t, name+", and another member passes", 0, 1)
	}
	for _, name := range []string{"down", "being removed"} {
		s := served(3)
		s.nodes[0].Status, s.nodes[0].Health = unusable[name], 1
		s.wantChange(t, name, 0, 1)
	}
}

func TestChoose_FullPoolSamplesLaterNodes(t *testing.T) {
	later := 0
	for i := range 100 {
		s := newService(fmt.Sprint("shop/web-", i), 30, 1, 25)
		s.choose()
		for k := 30; k < 90; k++ {
			s.join(k, "zone-0")
			if _, removed := s.choose(); removed > 0 {
				t.Fatalf("%s: a new node has displaced a member", s.Service)
			}
		}
		got := len(lists.Filter(s.nodes[30:], isServing))
		if later += got; got < 4 {
			t.Errorf("%s: %d members are among the later nodes, want at least 4", s.Service, got)
		}
	}
	if later > 100*15 {
		t.Errorf("the pools have grown by %d members on average, want at most 15", later/100)
	}
}

func TestChoose_EachZoneHasAMember(t *testing.T) {
	s := newService("shop/web", 200, 1, 2)
	s.choose()
	first, second := s.join(200, "edge"), s.join(201, "edge")
	s.wantChange(t, "a zone is added", 1, 0)
	cordon(lists.Filter([]*Node{first, second}, isServing)...)
	s.wantChange(t, "its member is cordoned", 1, 1)
}

func TestChoose_AvoidedNodesComeLast(t *testing.T) {
	s := newService("shop/web", 200, 3, 10)
	for _, n := range s.nodes[10:] {
		n.Avoided, n.Zone = true, "elsewhere"
	}
	s.wantMembers(t, "enough other nodes", s.nodes[:10]...)
	s.Limit = 25
	s.wantChange(t, "too few other nodes", 15, 0)
}

func TestChoose_ServicesShareTheNodes(t *testing.T) {
	services := map[string]int{}
	for i := range 100 {
		s := newService(fmt.Sprint("shop/web-", i), 200, 3, 25)
		s.wantChange(t, "a new Service", 25, 0)
		for _, name := range names(s.members()) {
			if services[name]++; services[name] == 30 {
				t.Errorf("%s carries 30 of 100 Services", name)
			}
		}
	}
}

func TestChoose_LargerPoolKeepsItsMembers(t *testing.T) {
	s := served(200)
	for _, n := range s.others()[:100] {
		n.Role = Serving
	}
	s.wantChange(t, "a pool of 125", 0, 0)
}

func TestChoose_CordonsDoNotInflateThePool(t *testing.T) {
	s := served(200)
	for _, n := range s.nodes {
		cordon(n)
		s.choose()
	}
	for _, n := range s.nodes {
		n.Departure = Staying
	}
	s.choose()
	if got := len(lists.Filter(s.nodes, func(n *Node) bool { return n.Role != NoMember })); got != 37 {
		t.Errorf("got %d members, want the limit and the sample", got)
	}
}

// An amphora takes one write for each change, and another to remove a drained member.
func TestChoose_RollingReplacementCost(t *testing.T) {
	const services, size = 10, 200
	writes := 0
	for i := range services {
		s := newService(fmt.Sprint("shop/web-", i), size, 3, 25)
		s.choose()
		for k, old := range slices.Clone(s.nodes) {
			s.join(size+k, old.Zone)
			added, _ := s.choose()
			cordon(old)
			_, drained := s.choose()
			writes += added + 2*drained
			s.nodes = s.nodes[1:]
		}
	}
	if writes > 75*services {
		t.Errorf("got %d writes for each pool, want at most 75", writes/services)
	}
}

func TestChoose_Properties(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for seed := range 3000 {
		s := newService("shop/web", 1+random.IntN(12), 3, 1+random.IntN(12))
		for _, n := range s.nodes {
			n.Role, n.ControlPlane = Role(random.IntN(3)), random.IntN(5) == 0
			n.Condition, n.Departure = Condition(max(random.IntN(9)-4, 0)), Departure(max(random.IntN(5)-2, 0))
			n.Since = s.Now.Add(-time.Duration(random.IntN(90)) * time.Second)
		}
		reversed := lists.Map(s.nodes, func(n *Node) *Node { return new(*n) })
		slices.Reverse(reversed)
		usableMembers := lists.Filter(s.members(), func(n *Node) bool { return n.Usable() })
		s.choose()
		Choose(s.Request, reversed)
		switch {
		case len(s.members()) == 0:
			t.Fatalf("case %d: the pool is empty", seed)
		case len(lists.Filter(usableMembers, isServing)) < len(usableMembers):
			t.Fatalf("case %d: a usable member was displaced", seed)
		case !slices.Equal(names(s.members()), names(lists.Filter(reversed, isServing))):
			t.Fatalf("case %d: the result depends on the order", seed)
		}
		s.wantChange(t, fmt.Sprintf("case %d, once more", seed), 0, 0)
	}
}

func TestChoose_Search(t *testing.T) {
	s := served(200)
	original, withPod := names(s.members()), s.others()[:3]
	for _, n := range withPod {
		n.HasPod = true
	}
	s.Search = Widen
	if s.wantChange(t, "the first round", 75, 0); len(lists.Filter(withPod, isServing)) != 3 {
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
	if s.wantChange(t, "one node is healthy", 0, 75); !isServing(withPod[0]) || withPod[0].OnTrial {
		t.Errorf("got %+v, want a regular member", withPod[0])
	}
}

func TestChoose_SearchKeepsHealthyMembersOfLargerPool(t *testing.T) {
	s := served(200)
	for i, n := range s.nodes {
		n.Role, n.OnTrial, n.Health = Serving, i >= 150, 1
	}
	s.Search, s.Minimal = Narrow, true
	s.wantChange(t, "150 members and 50 on trial", 0, 50)
}
