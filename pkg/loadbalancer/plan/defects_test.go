package plan_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// The tests here are the defects of kubernetes/cloud-provider-openstack that a
// plan decides, each by the issue in which somebody met it.

// shop is an external Service with a port over all nodes, as it stands.
func shop(t *testing.T) (*cloudModel, *intent) {
	t.Helper()
	w, s := newCloudModel(), &intent{service: web, nodes: nodes, external: true, provider: "amphora",
		ports: []wantedPort{{port: 80, nodePort: 30080, listener: tree.TCP, pool: tree.TCP, cidrs: []string{}}}}
	w.reach(t, s.desired())
	w.settled(t, s.desired())
	return w, s
}

// lines is a plan as text.
func lines(steps []step.Step) []string {
	var texts []string
	for _, s := range steps {
		texts = append(texts, s.String())
	}
	return texts
}

func (c *cloudModel) wants(t *testing.T, s *intent, want ...string) {
	t.Helper()
	d := s.desired()
	if diff := gocmp.Diff(want, lines(plan.Plan(d, c.observe(d)))); diff != "" {
		t.Fatalf("plan (-want +got):\n%s", diff)
	}
}

// What Octavia never created is deleted and created again, and nothing of others.
func TestNeverCreated_Parts(t *testing.T) {
	w, s := shop(t)
	d := s.desired()
	actual := w.observe(d)
	l := actual.Balancer.Listeners[0]
	actual.NeverCreated = []string{l.ID, l.Pool.ID, "somebody's"}
	want := []string{
		"create pool TCP for TCP/80 on kube_service_blue_shop_web",
		"set 3 members of pool TCP/80 (+10.0.0.1:30080 +10.0.0.2:30080 +10.0.0.3:30080)",
		"delete listener TCP/80: Octavia never finished creating it",
		"add listener TCP/80 to kube_service_blue_shop_web",
		"delete pool pool_0_kube_service_blue_shop_web: no listener uses it",
	}
	if diff := gocmp.Diff(want, lines(plan.Plan(d, actual))); diff != "" {
		t.Errorf("plan (-want +got):\n%s", diff)
	}
	if diff := gocmp.Diff([]string{"listener TCP/80", "pool pool_0_kube_service_blue_shop_web"}, plan.NeverCreated(d, actual)); diff != "" {
		t.Errorf("names (-want +got):\n%s", diff)
	}
	if got := plan.NeverCreated(d, tree.Actual{}); got != nil {
		t.Errorf("got %v without a load balancer", got)
	}
}

// To delete a monitor that the provider ovn never heard of leaves the load balancer immutable, so its
// pool is replaced.
func TestNeverCreated_Monitor(t *testing.T) {
	w, s := shop(t)
	s.ports[0].monitor = "TCP"
	w.reach(t, s.desired())
	d := s.desired()
	actual := w.observe(d)
	actual.NeverCreated = []string{actual.Balancer.Listeners[0].Pool.MonitorID}
	want := []string{
		"create pool TCP for TCP/80 on kube_service_blue_shop_web",
		"set 3 members of pool TCP/80 (+10.0.0.1:30080 +10.0.0.2:30080 +10.0.0.3:30080)",
		"add TCP monitor to pool TCP/80",
		"change listener TCP/80: switches to another pool",
		"delete pool pool_0_kube_service_blue_shop_web: no listener uses it",
	}
	if diff := gocmp.Diff(want, lines(plan.Plan(d, actual))); diff != "" {
		t.Errorf("plan (-want +got):\n%s", diff)
	}
	if diff := gocmp.Diff([]string{"the health monitor of pool pool_0_kube_service_blue_shop_web"}, plan.NeverCreated(d, actual)); diff != "" {
		t.Errorf("names (-want +got):\n%s", diff)
	}
}

// The provider ovn ignored listeners that are created with their load balancer before Yoga.
func TestOldOVN_NoTreeCreate(t *testing.T) {
	for minor, listeners := range map[int]int{24: 0, 25: 1} {
		s := &intent{service: web, nodes: nodes, provider: tree.OVN, ports: []wantedPort{{port: 80, nodePort: 30080, listener: tree.TCP, pool: tree.TCP}}}
		d := s.desired()
		d.Capabilities.Version.Minor = minor
		create, ok := plan.Plan(d, tree.Actual{})[0].(plan.CreateLoadBalancer)
		if !ok || len(create.Desired.Listeners) != listeners {
			t.Errorf("2.%d: got %v, want %d listeners with it", minor, create, listeners)
		}
	}
}

func TestSessionAffinity_Applied(t *testing.T) {
	w, s := shop(t)
	s.ports[0].sticky = true
	w.wants(t, s, "change pool TCP/80: session persistence")
	w.reach(t, s.desired())
	s.ports[0].sticky = false
	w.wants(t, s, "change pool TCP/80: session persistence")
}

// A load balancer that is gone neither blocks its Service nor hides what it left.
func TestDeletion_BalancerGone(t *testing.T) {
	w, s := shop(t)
	s.groups = true
	w.reach(t, s.desired())
	if err := w.deleteBalancer(deleteStep(w.first().ID)); err != nil {
		t.Fatal(err)
	}
	s.gone = true
	if d := s.desired(); len(plan.Plan(d, w.observe(d))) == 0 {
		t.Error("address and group are there: the Service must not be forgotten")
	}
	w.reach(t, s.desired())
	if left := leftOf(w); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestErrorStatus_Repaired(t *testing.T) {
	w, s := shop(t)
	w.first().Provisioning = tree.Failed
	w.wants(t, s, "fail over load balancer kube_service_blue_shop_web: it is in ERROR")
	address := w.first().VIP.Address
	w.reach(t, s.desired())
	w.settled(t, s.desired())
	if got := w.first().VIP.Address; got != address {
		t.Errorf("got VIP %s, want %s", got, address)
	}
	s.gone = true
	w.first().Provisioning = tree.Failed
	w.reach(t, s.desired())
	if left := leftOf(w); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestErrorStatus_SharedIsFailedOver(t *testing.T) {
	w, s := shop(t)
	w.reach(t, (&intent{service: api, shared: w.first().ID}).desired())
	w.first().Provisioning = tree.Failed
	w.wants(t, s, "fail over load balancer kube_service_blue_shop_web: it is in ERROR")
}

// What is neither the Service's nor this cluster's is not ours to fail over.
func TestErrorStatus_ForeignUntouched(t *testing.T) {
	w, s := shop(t)
	s.shared = "lb-green"
	w.balancer("lb-green").Provisioning = tree.Failed
	d := s.desired()
	actual := w.observe(d)
	if err := plan.Check(d, actual); !errors.Is(err, plan.ErrBroken) {
		t.Errorf("got %v, want ErrBroken", err)
	}
	if steps := plan.Plan(d, actual); len(steps) > 0 {
		t.Errorf("got %v, want nothing", lines(steps))
	}
}

func TestPortGroups_ExcludedNodes(t *testing.T) {
	w, s := shop(t)
	s.groups = true
	w.reach(t, s.desired())
	s.nodes = nodes[:2]
	w.wants(t, s, "set 2 members of pool TCP/80 (-10.0.0.3:30080)", "remove security group sg-6 from port port-10.0.0.3")
}

// Listeners conflict by port, not by protocol.
func TestConflicts_ByPort(t *testing.T) {
	w, s := shop(t)
	second := &intent{service: api, shared: w.first().ID, nodes: nodes, ports: []wantedPort{
		{port: 80, nodePort: 30180, listener: tree.TerminatedHTTPS, pool: tree.HTTP},
	}}
	d := second.desired()
	var conflict *plan.ConflictError
	if err := plan.Check(d, w.observe(d)); !errors.As(err, &conflict) || !slices.Equal(conflict.Holders, []string{blue.BalancerName(web)}) {
		t.Fatalf("got %v, want a ConflictError that names the holder", err)
	}
	w.reach(t, d)
	w.settled(t, s.desired())
}

// A listener of a Service of the same name in another cluster.
func TestOwnership_OtherClusterUntouched(t *testing.T) {
	w, s := shop(t)
	before := othersOf(w)
	s.gone = true
	w.reach(t, s.desired())
	if diff := gocmp.Diff(before, othersOf(w), everything); diff != "" {
		t.Errorf("(-before +after):\n%s", diff)
	}
}

func TestMembers_Drift(t *testing.T) {
	w, s := shop(t)
	p := w.first().Listeners[0].Pool
	p.Members = append(p.Members[:1], stranger())
	p.Members[0].Weight = new(9)
	w.wants(t, s, "set 3 members of pool TCP/80 (+10.0.0.2:30080 +10.0.0.3:30080 -10.9.9.9:1 ~10.0.0.1:30080)")
}

func TestLoadBalancerIP_Changed(t *testing.T) {
	w, s := shop(t)
	s.address = "203.0.113.9"
	w.reach(t, s.desired())
	w.settled(t, s.desired())
	if f := w.addresses[len(w.addresses)-1]; f.Address != s.address || f.FixedIP != w.first().VIP.Address {
		t.Errorf("got %+v at the VIP, want %s", f, s.address)
	}
}

// The Service has its own load balancer now, and still parts on another.
func TestSharing_LeavesPrevious(t *testing.T) {
	w, s := shop(t)
	second := &intent{service: api, shared: w.first().ID, nodes: nodes,
		ports: []wantedPort{{port: 443, nodePort: 30443, listener: tree.TCP, pool: tree.TCP}}}
	w.reach(t, second.desired())
	second.shared = ""
	w.wants(t, second,
		"create load balancer kube_service_blue_shop_api: TCP/443 with 3 members",
		"delete listener TCP/443: the Service has no such port",
		"delete pool pool_0_kube_service_blue_shop_api: no listener uses it",
		"change load balancer kube_service_blue_shop_web: the Service no longer uses it")
	w.reach(t, second.desired())
	w.settled(t, second.desired())
	w.settled(t, s.desired())
}

func TestRulesOfOthersStay(t *testing.T) {
	w, s := shop(t)
	s.groups = true
	w.reach(t, s.desired())
	g := &w.groups[len(w.groups)-1]
	g.Rules = append(g.Rules, neutron.GroupRule{ID: "by-hand", RuleMatch: ingress(22), Description: "mine"},
		neutron.GroupRule{ID: "egress", RuleMatch: neutron.RuleMatch{Direction: "egress", EtherType: "IPv4"}})
	w.settled(t, s.desired())
	// In a group that openstack-cloud-controller-manager created, no rule is marked; manually added rules have a
	// description or a range.
	w.unmark()
	g.Rules[len(g.Rules)-2].Description = "mine"
	w.first().Tags = append(w.first().Tags, blue.Tag())
	w.settled(t, s.desired())
}

func TestSharing_Internal(t *testing.T) {
	w, s := shop(t)
	s.external = false
	w.reach(t, s.desired())
	second := &intent{service: api, shared: w.first().ID, nodes: nodes, ports: []wantedPort{
		{port: 443, nodePort: 30443, listener: tree.TCP, pool: tree.TCP},
	}}
	for _, external := range []bool{false, true} { // who forgets to say it makes nothing public
		second.external = external
		if err := plan.Check(second.desired(), w.observe(second.desired())); err != nil {
			t.Fatal(err)
		}
		w.reach(t, second.desired())
		w.settled(t, second.desired())
		w.settled(t, s.desired())
	}
	second.address = "203.0.113.2"
	if err := plan.Check(second.desired(), w.observe(second.desired())); err == nil || !strings.HasPrefix(err.Error(), "floating IP 203.0.113.") {
		t.Errorf("got %v, want an error about the floating IP", err)
	}
	w.settled(t, second.desired())
}

// A name by which the load balancer is not found again is set right; one
// that it had under another --cluster-name stays, with the parts that carry it.
func TestNamesOfBalancers(t *testing.T) {
	w, s := shop(t)
	w.first().Name = "renamed"
	d := s.desired()
	actual := w.observe(d)
	actual.Balancer, actual.Owned, actual.Former = w.first(), true, nil
	want := []string{"change load balancer renamed: name"}
	if diff := gocmp.Diff(want, lines(plan.Plan(d, actual))); diff != "" {
		t.Errorf("renamed by hand (-want +got):\n%s", diff)
	}
	old := owner.Cluster{Name: "old", UID: blue.UID}.BalancerName(web)
	b := w.first()
	b.Name, b.Tags = old, []string{old, blue.Tag()}
	b.Listeners[0].Tags, b.Listeners[0].Name = []string{old}, owner.PartName("listener", 0, old)
	b.Listeners[0].Pool.Tags, b.Listeners[0].Pool.Name = []string{old}, owner.PartName("pool", 0, old)
	want = []string{"change load balancer " + old + ": tags", "change listener TCP/80: tags"}
	if diff := gocmp.Diff(want, lines(plan.Plan(d, actual))); diff != "" {
		t.Errorf("another --cluster-name (-want +got):\n%s", diff)
	}
	s.gone = true
	if len(plan.Plan(s.desired(), actual)) == 0 {
		t.Error("the load balancer is the Service's own: it has to go with it")
	}
}

// Octavia never changes the subnet of a member that stays.
func TestMembers_WrongSubnet(t *testing.T) {
	w, s := shop(t)
	w.first().Listeners[0].Pool.Members[1].SubnetID = new("wrong")
	w.wants(t, s,
		"set 2 members of pool TCP/80 (-10.0.0.2:30080)",
		"set 3 members of pool TCP/80 (~10.0.0.2:30080)")
	w.reach(t, s.desired())
	w.settled(t, s.desired())
}

// Octavia reaches a member without a subnet from that of the VIP.
func TestMembers_DefaultSubnet(t *testing.T) {
	w, s := shop(t)
	w.first().Listeners[0].Pool.Members[1].SubnetID = new("")
	w.settled(t, s.desired())
	w.first().VIP.SubnetID = "another"
	w.wants(t, s,
		"set 2 members of pool TCP/80 (-10.0.0.2:30080)",
		"set 3 members of pool TCP/80 (~10.0.0.2:30080)")
}

func TestMembers_NoNodePorts(t *testing.T) {
	w, s := shop(t)
	s.ports[0].nodePort = 0
	w.wants(t, s, "set 0 members of pool TCP/80 (-10.0.0.1:30080 -10.0.0.2:30080 -10.0.0.3:30080)")
	w.reach(t, s.desired())
	w.settled(t, s.desired())
}

func TestDeletion_AddressLast(t *testing.T) {
	w, s := shop(t)
	s.gone = true
	d := s.desired()
	steps := plan.Plan(d, w.observe(d))
	at := func(verb string) int {
		return slices.IndexFunc(steps, func(s step.Step) bool { return strings.HasPrefix(s.String(), verb) })
	}
	if b, f := at("delete load balancer"), at("delete floating IP"); b < 0 || f < b {
		t.Errorf("got %v, want the load balancer first", lines(steps))
	}
}

// Marks that somebody took off a listener do not keep it, nor the load balancer
// once another Service is the last on it. A listener that somebody made stays.
func TestOwnership_ListenerByPool(t *testing.T) {
	w, s := shop(t)
	second := sharer(w.first().ID)
	w.reach(t, second)
	l := w.first().Listener(tree.Key{Transport: tree.TCP, Port: 80})
	l.Name, l.Tags = "mine", []string{}
	s.gone = true
	w.reach(t, s.desired())
	if l := w.first().Listener(tree.Key{Transport: tree.TCP, Port: 80}); l != nil {
		t.Errorf("listener %s is still there", l.Name)
	}
	second.Gone = true
	w.reach(t, second)
	if left := leftOf(w); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestOwnership_UserListenerKept(t *testing.T) {
	w, s := shop(t)
	b := w.first()
	b.Listeners = append(b.Listeners, tree.Listener{ID: "by-hand", Name: "mine", Tags: []string{}, Protocol: tree.TCP, Port: 8080, Pool: b.Listeners[0].Pool})
	s.ports[0].port = 81
	w.reach(t, s.desired())
	if l := w.first().Listener(tree.Key{Transport: tree.TCP, Port: 8080}); l == nil || l.Pool == nil {
		t.Error("the listener that somebody made lost its pool or is gone")
	}
}

// The subnet of a member never changes: it leaves and comes again, and others serve meanwhile.
func TestMembers_PoolNeverEmpty(t *testing.T) {
	w, s := shop(t)
	d := s.desired()
	actual := w.observe(d)
	in := func(members []tree.Member, subnet string) {
		for i := range members {
			members[i].SubnetID = new(subnet)
		}
	}
	in(d.Balancer.Listeners[0].Pool.Members, "new")
	in(actual.Balancer.Listeners[0].Pool.Members, "old")
	had := map[tree.Target]string{}
	for _, m := range actual.Balancer.Listeners[0].Pool.Members {
		had[m.Target] = *m.SubnetID
	}
	steps := plan.Plan(d, actual)
	if len(steps) != 3 {
		t.Fatalf("got %v", lines(steps))
	}
	for _, one := range steps {
		set, ok := one.(plan.SetMembers)
		if !ok || len(set.Members) == 0 {
			t.Fatalf("%s: it leaves no member", one)
		}
		has := map[tree.Target]string{}
		for _, m := range set.Members {
			if before := had[m.Target]; before != "" && before != *m.SubnetID {
				t.Errorf("%s: member %s changes its subnet in place", one, m.Target)
			}
			has[m.Target] = *m.SubnetID
		}
		had = has
	}
	for target, subnet := range had {
		if subnet != "new" {
			t.Errorf("member %s ends in subnet %s", target, subnet)
		}
	}
}
