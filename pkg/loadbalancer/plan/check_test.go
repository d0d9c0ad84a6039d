package plan_test

import (
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// A named load balancer that does not exist is not created: it would be a different one.
func TestPlan_NamedBalancerNotCreated(t *testing.T) {
	w := newCloudModel()
	w.wants(t, &intent{service: api, shared: "lb-nowhere", external: true})
}

func TestPlan_GuestKeepsAddress(t *testing.T) {
	w, _ := shop(t)
	second := &intent{service: api, shared: w.first().ID, external: true, address: "203.0.113.9"}
	d := second.desired()
	if err := plan.Check(d, w.observe(d)); err == nil || !strings.HasPrefix(err.Error(), "floating IP 203.0.113.") {
		t.Errorf("got %v, want an error about the floating IP", err)
	}
	w.wants(t, second, "change load balancer kube_service_blue_shop_web: tags")
}

// Without tags (API before 2.5), names and descriptions identify the owner.
func TestWithoutTags(t *testing.T) {
	w, s := newCloudModel(), &intent{service: web, nodes: nodes, external: true, provider: "amphora", old: true,
		ports: []wantedPort{{port: 80, nodePort: 30080, listener: tree.TCP, pool: tree.TCP}}}
	w.reach(t, s.desired())
	w.settled(t, s.desired())
	b := w.first()
	if b.Tags != nil || b.Listeners[0].Tags != nil {
		t.Fatalf("got tags %v and %v, want none", b.Tags, b.Listeners[0].Tags)
	}
	b.Description = "Kubernetes external service shop/web from cluster blue"
	b.Listeners[0].Name, b.Listeners[0].Pool.Name = "mine", "TCP_80_pool"
	w.wants(t, s,
		"change load balancer kube_service_blue_shop_web: description",
		"create pool TCP for TCP/80 on kube_service_blue_shop_web",
		"set 3 members of pool TCP/80 (+10.0.0.1:30080 +10.0.0.2:30080 +10.0.0.3:30080)",
		"change listener TCP/80: switches to another pool, name")
	b.Listeners[0].Name = "listener_7_" + b.Name
	s.ports[0].pool = tree.Proxy
	w.wants(t, s,
		"change load balancer kube_service_blue_shop_web: description",
		"change pool TCP/80: name",
		"create pool PROXY for TCP/80 on kube_service_blue_shop_web",
		"set 3 members of pool TCP/80 (+10.0.0.1:30080 +10.0.0.2:30080 +10.0.0.3:30080)",
		"change listener TCP/80: switches to another pool",
		"delete pool TCP_80_pool: no listener uses it")
	w.reach(t, s.desired())
	w.settled(t, s.desired())
	s.gone = true
	w.reach(t, s.desired())
	if left := leftOf(w); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// What is being deleted serves nobody: its address moves to the next one.
func TestPlan_DeletingBalancerReplaced(t *testing.T) {
	w, s := shop(t)
	b := w.first()
	b.Provisioning = tree.PendingDelete
	address := w.addresses[len(w.addresses)-1].Address
	w.wants(t, s,
		"create load balancer kube_service_blue_shop_web at "+b.VIP.Address+": TCP/80 with 3 members (replaces "+b.ID+", which is being deleted)",
		"attach floating IP "+address+" to the VIP")
	s.gone = true
	w.wants(t, s, "delete floating IP "+address+": the Service no longer exists")
}

// The owner of a load balancer in ERROR has to repair it before we can leave it.
func TestPlan_BrokenForeignBalancer(t *testing.T) {
	w, _ := shop(t)
	second := &intent{service: api, shared: "lb-green", nodes: nodes,
		ports: []wantedPort{{port: 443, nodePort: 30443, listener: tree.TCP, pool: tree.TCP}}}
	w.reach(t, second.desired())
	second.gone = true
	w.balancer("lb-green").Provisioning = tree.Failed
	w.wants(t, second)
	if d := second.desired(); plan.CheckDeletion(d, w.observe(d)) == nil {
		t.Error("its listener is still there")
	}
	w.balancer("lb-green").Provisioning = tree.Active
	w.reach(t, second.desired())
	if d := second.desired(); plan.CheckDeletion(d, w.observe(d)) != nil || len(plan.Plan(d, w.observe(d))) > 0 {
		t.Error("nothing of it is there any more")
	}
}

// A VIP port that the user created outlives the load balancer.
func TestUsersPort(t *testing.T) {
	w, s := newCloudModel(), &intent{service: web, nodes: nodes, external: true, provider: "amphora", vipPort: "port-users", portText: new("the shop"),
		ports: []wantedPort{{port: 80, nodePort: 30080, listener: tree.TCP, pool: tree.TCP}}}
	w.reach(t, s.desired())
	w.settled(t, s.desired())
	if got := w.port("port-users").Description; got != "the shop" {
		t.Errorf("got description %q", got)
	}
	w.port("port-users").Description = "changed"
	w.wants(t, s, `set the description of the VIP port to "the shop"`)
	address := w.addresses[len(w.addresses)-1].Address
	s.gone = true
	w.wants(t, s,
		"detach floating IP "+address+": its port is not deleted",
		"delete load balancer kube_service_blue_shop_web with its listeners, pools and members: it is no longer used by any Service",
		"delete floating IP "+address+": the Service no longer exists")
}

// Settings and monitors that the API did not report are taken as equal.
func TestPlan_UnreadIsEqual(t *testing.T) {
	w, s := shop(t)
	s.ports[0].monitor = "TCP"
	w.reach(t, s.desired())
	p := w.first().Listeners[0].Pool
	p.Monitor = nil
	p.Settings, w.first().Listeners[0].Settings = tree.PoolSettings{}, tree.ListenerSettings{}
	w.settled(t, s.desired())
}

func TestDescribe_LongLinesCut(t *testing.T) {
	var targets []tree.Target
	for i := range 12 {
		targets = append(targets, tree.Target{Address: "fd00::1", Port: i})
	}
	for want, s := range map[string]step.Step{
		"set 0 members of pool TCP/80 (+[fd00::1]:0 +[fd00::1]:1 +[fd00::1]:2 +[fd00::1]:3 +[fd00::1]:4 +[fd00::1]:5 +[fd00::1]:6 " +
			"+[fd00::1]:7 +[fd00::1]:8 +[fd00::1]:9 and 2 more)": plan.SetMembers{Pool: plan.PoolRef{Key: tree.Key{Transport: tree.TCP, Port: 80}}, Added: targets},
		"add the managed security group to port p in place of a, b": plan.SetPortGroups{PortID: "p", Add: &plan.GroupRef{}, Remove: []string{"a", "b"}},
		"change monitor of pool x: delay":                           plan.UpdateMonitor{Pool: plan.PoolRef{ID: "x"}, Why: "delay"},
		"delete rule ingress IPv6 any protocol/1-9 from g":          plan.DeleteRule{Rule: neutron.RuleMatch{Direction: "ingress", EtherType: "IPv6", PortMin: 1, PortMax: 9, RemoteGroupID: "g"}},
	} {
		if got := s.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPortGroups_Steps(t *testing.T) {
	s := plan.SetPortGroups{GroupIDs: []string{"default", "old", "more"}, Add: &plan.GroupRef{}, Remove: []string{"old"}}
	if diff := gocmp.Diff([]string{"default", "more", "new"}, s.Groups("new")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	s.Add, s.Remove = nil, []string{"default", "old", "more"}
	if got := s.Groups(""); got == nil || len(got) > 0 {
		t.Errorf("got %#v, want none, not nil", got)
	}
}
