package plan_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// planInput starts as the internal Service web, alone on a load balancer that is up to date.
type planInput struct {
	desired    tree.Desired
	actual     tree.Actual
	lb         *tree.Balancer
	want, have *tree.Listener
}

func webBalancer(id string) tree.Balancer {
	name := blue.BalancerName(web)
	return tree.Balancer{
		ID: id, Name: name, Tags: []string{name, blue.Tag()}, Provisioning: tree.Active, VIP: tree.VIP{PortID: "vip-" + id, Address: "10.0.0.9"},
		Listeners: []tree.Listener{{
			ID: "listener-" + id, Protocol: tree.TCP, Port: 80, Tags: []string{name}, Settings: tree.ListenerSettings{AllowedCIDRs: []string{"10.0.0.0/8"}},
			Pool: &tree.Pool{ID: "pool-" + id, Protocol: tree.TCP, Tags: []string{name}, Members: []tree.Member{{Target: tree.Target{Address: "10.0.0.1", Port: 30080}}}},
		}},
	}
}

func newPlanInput(edit func(*planInput)) *planInput {
	in := &planInput{lb: new(webBalancer("lb"))}
	in.desired = tree.Desired{Cluster: blue, Service: web, BalancerName: in.lb.Name, Balancer: webBalancer("lb"), CascadeDelete: true}
	in.actual = tree.Actual{Balancer: in.lb, Owned: true}
	in.want, in.have = &in.desired.Balancer.Listeners[0], &in.lb.Listeners[0]
	edit(in)
	return in
}

func (in *planInput) deleted()   { in.desired.Gone, in.desired.Balancer.Listeners = true, nil }
func (in *planInput) guest()     { in.actual.Owned, in.lb.Name = false, blue.BalancerName(api) }
func (in *planInput) untagged()  { in.lb.Tags = in.lb.Tags[:1] }
func (in *planInput) portTaken() { in.have.Tags = []string{blue.BalancerName(api)} }

func (in *planInput) previous() *tree.Balancer {
	in.actual.Former = []tree.Balancer{webBalancer("old")}
	return &in.actual.Former[0]
}

func (in *planInput) floatingIP(b *tree.Balancer) {
	in.desired.KnownAddress = "192.0.2.1"
	in.actual.FloatingIPs = []tree.FloatingIP{{ID: "ip", Address: "192.0.2.1", NetworkID: "public", PortID: b.VIP.PortID, Description: blue.FloatingIPDescription(web)}}
}

func (in *planInput) external(b *tree.Balancer) {
	in.floatingIP(b)
	in.desired.FloatingIP = &tree.DesiredFloatingIP{NetworkID: "public"}
}

func (in *planInput) group() *neutron.SecurityGroup {
	in.actual.SecurityGroups = []neutron.SecurityGroup{{ID: "group", Name: owner.SecurityGroupName(web)}}
	return &in.actual.SecurityGroups[0]
}

func stepTypes(steps []step.Step) string {
	return strings.Join(lists.Map(steps, func(s step.Step) string { return strings.TrimPrefix(fmt.Sprintf("%T", s), "plan.") }), " ")
}

func TestPlan_RemovesOnlyWhatIsObsolete(t *testing.T) {
	const leaves = "DeleteListener DeletePool UpdateLoadBalancer"
	lastGuest := func(in *planInput) { in.guest(); in.deleted(); in.untagged() }
	ovnRule := func(in *planInput, description string) {
		old := ingress(30080)
		old.RemotePrefix = "198.51.100.0/24"
		in.lb.Provider, in.desired.SecurityGroup = tree.OVN, &tree.DesiredSecurityGroup{Rules: []neutron.RuleMatch{ingress(30080)}}
		in.group().Rules = []neutron.GroupRule{{RuleMatch: old, Description: description}}
		in.want.Pool.Members[0].Address = "10.0.0.2"
	}
	for name, tc := range map[string]struct {
		edit func(*planInput)
		want string
	}{
		"last guest":                            {lastGuest, "DeleteLoadBalancer"},
		"last guest of a user":                  {func(in *planInput) { lastGuest(in); in.lb.Name = "mine" }, leaves},
		"last guest of another cluster":         {func(in *planInput) { lastGuest(in); in.lb.Tags = append(in.lb.Tags, owner.Cluster{UID: api.UID}.Tag()) }, leaves},
		"last guest, no tags":                   {func(in *planInput) { lastGuest(in); in.lb.Tags = []string{} }, "DeleteListener DeletePool"},
		"last guest, others only presumed gone": {func(in *planInput) { lastGuest(in); in.desired.DepartingServices = []string{in.lb.Name} }, leaves},
		"guest of a same-named Service": {func(in *planInput) {
			lastGuest(in)
			in.lb.Name = "kube_service_red_shop_web"
			in.lb.Tags = append(in.lb.Tags, in.lb.Name)
		}, leaves},
		"guest fails over": {func(in *planInput) { in.guest(); in.lb.Provisioning = tree.Failed }, "FailoverLoadBalancer"},

		"another Service's listener":        {func(in *planInput) { in.portTaken(); in.want.Settings.AllowedCIDRs = []string{"0.0.0.0/0"} }, ""},
		"user's listener on a guest's port": {func(in *planInput) { in.guest(); in.have.Tags = []string{} }, ""},
		"user's pool":                       {func(in *planInput) { in.have.Pool.Tags, in.want.Pool.ID = []string{}, "" }, "CreatePool SetMembers UpdateListener"},
		"another Service's pool":            {func(in *planInput) { in.have.Pool.Tags = []string{blue.BalancerName(api)} }, "CreatePool SetMembers UpdateListener"},
		"pool that a user's listener uses": {func(in *planInput) {
			in.want.Port = 81
			in.lb.Listeners = append(in.lb.Listeners, tree.Listener{ID: "mine", Protocol: tree.TCP, Port: 90, Pool: in.have.Pool})
		}, "CreatePool SetMembers CreateListener DeleteListener"},
		"user's pool with a legacy name behind an L7 policy": {func(in *planInput) {
			in.guest()
			in.deleted()
			in.lb.Name, in.have.L7Policies = "mine", 1
			in.lb.Pools = []tree.Pool{{ID: "mine", Name: "HTTP_80_pool", ListenerIDs: []string{in.have.ID}}}
		}, leaves},
		"listeners are not specified": {func(in *planInput) { in.desired.Balancer.Listeners = nil }, ""},
		"members are not specified":   {func(in *planInput) { in.want.Pool.Members = nil }, ""},
		"members stay in their subnet in ERROR": {func(in *planInput) {
			in.lb.Provisioning, in.have.Pool.Members[0].SubnetID, in.want.Pool.Members[0].SubnetID = tree.Failed, new("a"), new("b")
		}, "FailoverLoadBalancer"},
		"SNI certificate in use": {func(in *planInput) {
			in.have.Settings.SNIContainerRefs, in.actual.Certificates = []string{"ref"}, []tree.Certificate{{Ref: "ref"}}
		}, ""},

		"previous is a user's": {func(in *planInput) { in.previous().Name = "mine" }, leaves},
		"previous is a same-named Service's": {func(in *planInput) {
			b := in.previous()
			b.Name, b.Tags[1] = "kube_service_red_shop_web", "kube_service_red_shop_web"
		}, leaves},
		"previous is shared and in ERROR": {func(in *planInput) {
			b := in.previous()
			b.Provisioning, b.Tags = tree.Failed, append(b.Tags, blue.BalancerName(api))
		}, ""},
		"previous has the address of a deleted Service": {func(in *planInput) { in.deleted(); in.floatingIP(in.previous()) }, "DeleteLoadBalancer DeleteFloatingIP DeleteLoadBalancer"},
		"previous is still being deleted": {func(in *planInput) {
			in.floatingIP(in.previous())
			in.actual.Former[0].Provisioning = tree.PendingDelete
		}, ""},
		"only one of two previous has the address": {func(in *planInput) {
			in.floatingIP(in.previous())
			in.actual.Former = append(in.actual.Former, webBalancer("older"))
		}, "DeleteFloatingIP DeleteLoadBalancer DeleteLoadBalancer"},
		"previous serves during creation": {func(in *planInput) {
			in.floatingIP(in.previous())
			in.lb.Provisioning, in.desired.KnownAddress = tree.PendingCreate, "10.0.0.9"
		}, ""},
		"previous serves during a failover": {func(in *planInput) { in.external(in.previous()); in.actual.Unresponsive = true }, "FailoverLoadBalancer"},

		"address changes network": {func(in *planInput) {
			in.external(in.lb)
			in.desired.FloatingIP = &tree.DesiredFloatingIP{NetworkID: "other", Address: "198.51.100.1"}
		}, "CreateFloatingIP AttachFloatingIP DetachFloatingIP DeleteFloatingIP"},
		"user's address on the user's port": {func(in *planInput) { in.deleted(); in.floatingIP(in.lb); in.actual.FloatingIPs[0].Description = "mine" }, "DeleteLoadBalancer"},

		"groups are no longer managed": {func(in *planInput) { in.group() }, ""},
		"own group":                    {func(in *planInput) { in.deleted(); in.group() }, "DeleteLoadBalancer DeleteSecurityGroup"},
		"user's group":                 {func(in *planInput) { in.deleted(); in.group().Name = "mine" }, "DeleteLoadBalancer"},
		"another cluster's group": {func(in *planInput) {
			in.deleted()
			in.group().Description = owner.Cluster{Name: "blue", UID: api.UID}.SecurityGroupDescription(web)
		}, "DeleteLoadBalancer"},
		"ovn closes an old range first": {func(in *planInput) { ovnRule(in, blue.Tag()) }, "CreateRules DeleteRule SetMembers"},
		"ovn keeps a user's rule":       {func(in *planInput) { ovnRule(in, "mine") }, "CreateRules SetMembers"},
	} {
		t.Run(name, func(t *testing.T) {
			in := newPlanInput(tc.edit)
			if got := stepTypes(plan.Plan(in.desired, in.actual)); got != tc.want {
				t.Errorf("got steps %q, want %q", got, tc.want)
			}
		})
	}
}

func TestPlan_TestsTLSListenerBeforeDeletion(t *testing.T) {
	in := newPlanInput(func(in *planInput) { in.want.Protocol = tree.TerminatedHTTPS })
	steps := plan.Plan(in.desired, in.actual)
	if deletion, ok := steps[0].(plan.DeleteListener); !ok || deletion.For == nil {
		t.Errorf("got %#v, want a deletion that depends on the new listener", steps[0])
	}
}

func TestEssentials_NeitherOpensNorDropsPorts(t *testing.T) {
	for name, edit := range map[string]func(*planInput){
		"ranges removed":           func(in *planInput) { in.want.Settings.AllowedCIDRs = []string{} },
		"NodePort changed":         func(in *planInput) { in.want.Pool.Members[0].Port++ },
		"port changed, no members": func(in *planInput) { in.want.Port, in.want.Pool.Members = 81, nil },
		"port changed, no pool":    func(in *planInput) { in.want.Port, in.have.Pool = 81, nil },
	} {
		in := newPlanInput(edit)
		if closing, _ := plan.Essentials(in.desired, in.actual, plan.Certain{Ranges: true}); len(closing) > 0 {
			t.Errorf("%s: got %v, want no steps", name, closing)
		}
	}
}

func TestOpens_ReportsLostRestriction(t *testing.T) {
	for _, tc := range []struct {
		edit func(*planInput)
		want string
	}{
		{func(*planInput) {}, ""},
		{func(in *planInput) { in.lb.AdminUp = new(false) }, "it is disabled"},
		{func(in *planInput) { in.lb.VIPSecurityGroupIDs = []string{"a"} }, "its VIP has the security groups a"},
		{func(in *planInput) { in.have.Settings.AdminUp = new(false) }, "port TCP/80 is disabled"},
		{func(in *planInput) { in.have.Pool.Settings.AdminUp = new(false) }, "port TCP/80 is disabled"},
		{func(in *planInput) { in.have.Settings.ClientAuthentication = new("MANDATORY") }, "port TCP/80 requires a client certificate"},
		{func(in *planInput) { in.want.Settings.AllowedCIDRs = nil }, "port TCP/80 allows only 10.0.0.0/8"},
	} {
		in := newPlanInput(tc.edit)
		if got := plan.Opens(in.desired, in.actual, &in.desired.Balancer, nil); got != tc.want {
			t.Errorf("got %q, want %q", got, tc.want)
		}
	}
}

func TestReplacementLacks_WhatTrafficNeeds(t *testing.T) {
	for want, edit := range map[string]func(*planInput){
		"": func(*planInput) {},
		"the listener of port TCP/80": func(in *planInput) {
			in.have.Port = 81
			in.desired.Balancer.Listeners = append(in.desired.Balancer.Listeners, *in.have)
		},
		"the listener of port TCP/81": func(in *planInput) { in.want.Port, in.lb.Listeners = 81, nil },
		"the rules of the security group": func(in *planInput) {
			in.lb.VIP.SubnetID, in.desired.SecurityGroup = "other", &tree.DesiredSecurityGroup{}
		},
	} {
		in := newPlanInput(edit)
		if got := plan.ReplacementLacks(in.desired, in.actual, new(webBalancer("old"))); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestReplacement_RespectsOtherServices(t *testing.T) {
	for name, tc := range map[string]struct {
		edit      func(*planInput)
		alone     bool
		listeners int
	}{
		"owner":              {func(*planInput) {}, true, 1},
		"guest":              {(*planInput).guest, false, 1},
		"guest has the port": {(*planInput).portTaken, false, 0},
	} {
		in := newPlanInput(tc.edit)
		if alone, n := plan.Alone(in.desired, in.actual), len(plan.AvailableListeners(in.desired, in.actual)); alone != tc.alone || n != tc.listeners {
			t.Errorf("%s: got alone: %t with %d listeners, want %t with %d", name, alone, n, tc.alone, tc.listeners)
		}
	}
}

func TestAtAddressesOf_KeepsAdditionalVIP(t *testing.T) {
	old := &tree.Balancer{AdditionalVIPs: []tree.VIP{{SubnetID: "v6", Address: "fd00::9"}}}
	if got := plan.AtAddressesOf(tree.Balancer{AdditionalVIPs: []tree.VIP{{SubnetID: "v6"}}}, old); !got.HasVIP("fd00::9") {
		t.Errorf("got VIPs %+v, want fd00::9", got.VIPs())
	}
}

func TestStillRight_AfterConcurrentChange(t *testing.T) {
	in := newPlanInput(func(in *planInput) { in.external(in.lb) })
	ip := in.actual.FloatingIPs[0]
	for name, tc := range map[string]struct {
		step              step.Step
		port, description string
	}{
		"moved to a server": {plan.MoveFloatingIP{ID: ip.ID, FromPortID: ip.PortID}, "server", ip.Description},
		"marked as kept":    {plan.DescribeFloatingIP{ID: ip.ID, Address: ip.Address}, ip.PortID, blue.KeptFloatingIPDescription(web)},
		"already created":   {plan.CreateFloatingIP{}, ip.PortID, ip.Description},
	} {
		now := tree.Actual{FloatingIPs: []tree.FloatingIP{{ID: ip.ID, Address: ip.Address, PortID: tc.port, Description: tc.description}}}
		if plan.StillRight(tc.step, in.desired, in.actual, now) {
			t.Errorf("%s: %v is still allowed", name, tc.step)
		}
	}
}

func TestRunnable_BlocksUnsafeStep(t *testing.T) {
	actual := movingService()
	actual.Balancer.Listeners[0].Settings.DefaultTLSContainerRef = new("used")
	for i, ref := range []string{"unrelated", "oldest", "superseded", "used"} {
		actual.Certificates = append(actual.Certificates, tree.Certificate{Ref: ref, Secret: "tls", Issued: time.Unix(int64(i), 0)})
	}
	actual.Certificates[0].Secret = "other"
	update := plan.UpdateListener{ID: "l80", Key: port80}
	// All steps but the last fail.
	for name, steps := range map[string][]step.Step{
		"certificate in use":                  {update, plan.DeleteCertificate{Ref: "used", Secret: "tls"}},
		"last certificate that worked":        {update, plan.DeleteCertificate{Ref: "oldest", Secret: "tls"}},
		"address, obsolete listener remains":  {plan.DeleteListener{Key: port81}, update, plan.AttachFloatingIP{}},
		"address, port range remains open":    {plan.DeleteRule{Rule: neutron.RuleMatch{PortMin: 30000, PortMax: 32767}}, plan.AttachFloatingIP{}},
		"members, old balancer remains":       {plan.DeleteListener{ID: "lOld", Key: port80}, plan.SetMembers{Pool: plan.PoolRef{Key: port81}}},
		"old balancer, new one is incomplete": {plan.CreatePool{Key: port81}, plan.DeleteLoadBalancer{ID: "old"}},
		"listener, new pool is missing":       {plan.CreatePool{Key: port80}, plan.DeleteListener{ID: "l80", Key: port80}},
		"monitor without its rule":            {plan.CreateRules{}, plan.CreateMonitor{Pool: plan.PoolRef{ID: "p80", Key: port80}}},
		"group that is still on a port":       {plan.SetPortGroups{}, plan.DeleteSecurityGroup{}},
	} {
		failing := lists.Map(steps[:len(steps)-1], step.Step.String)
		run, _ := plan.Runnable(steps, actual, func(s step.Step) error {
			if slices.Contains(failing, s.String()) {
				return cloud.ErrQuota
			}
			return nil
		})
		if len(run) > 0 {
			t.Errorf("%s: got %v, want no steps", name, run)
		}
	}
}

func TestPlan_DeletesUnusedPoolOfTakenPort(t *testing.T) {
	in := newPlanInput((*planInput).portTaken)
	in.lb.Pools, in.have.Pool = []tree.Pool{*in.have.Pool}, nil
	if got := stepTypes(plan.Plan(in.desired, in.actual)); got != "DeletePool" {
		t.Errorf("got steps %q, want DeletePool", got)
	}
}

func TestPlan_SwapsSecurityGroupsInOneUpdate(t *testing.T) {
	in := newPlanInput(func(in *planInput) {
		in.actual.Ports = []neutron.Port{{ID: "node", PortSecurity: true, SecurityGroupIDs: []string{in.group().ID}}}
		in.desired.SecurityGroup = &tree.DesiredSecurityGroup{Stateless: new(true), PortIDs: []string{"node"}}
	})
	if got := lists.Filter(plan.Plan(in.desired, in.actual), step.Is[plan.SetPortGroups]); len(got) != 1 {
		t.Errorf("got %v, want one update of the port", got)
	}
}

func TestEssentials_NoMembersForExposedBalancer(t *testing.T) {
	in := newPlanInput(func(in *planInput) { in.floatingIP(in.previous()) })
	in.actual.Former[0].Listeners[0].Pool.Members[0].Address = "10.0.0.2"
	if _, members := plan.Essentials(in.desired, in.actual, plan.Certain{Members: true}); len(members) > 0 {
		t.Errorf("got %v, want no steps", members)
	}
}

func TestPlan_DetachesFromUserPortOnlyForDeletedService(t *testing.T) {
	in := newPlanInput(func(in *planInput) {
		in.floatingIP(in.lb)
		in.actual.Ports, in.desired.Balancer.VIP.PortID = []neutron.Port{{ID: in.lb.VIP.PortID, Name: "mine"}}, ""
		in.lb.Provisioning = tree.Failed
	})
	if steps := plan.MarkFloatingIPs(in.desired, in.actual); slices.ContainsFunc(steps, step.Is[plan.DetachFloatingIP]) {
		t.Errorf("before a replacement: got steps %q, want the address to stay attached", stepTypes(steps))
	}
	in.desired.Gone = true
	steps := plan.Plan(in.desired, in.actual)
	if !slices.ContainsFunc(steps, step.Is[plan.DetachFloatingIP]) || !slices.ContainsFunc(steps, step.Is[plan.DeleteFloatingIP]) {
		t.Errorf("got steps %q, want the address detached and released", stepTypes(steps))
	}
}

func TestMarkFloatingIPs_OnlyOnOwnBalancer(t *testing.T) {
	for _, isGuest := range []bool{false, true} {
		in := newPlanInput(func(in *planInput) {
			in.external(in.lb)
			in.desired.Balancer.VIP.PortID = ""
			in.actual.FloatingIPs[0].Description = "Floating IP for Kubernetes external service shop/web from cluster " + in.desired.Cluster.Name
			if isGuest {
				in.guest()
			}
		})
		steps := plan.MarkFloatingIPs(in.desired, in.actual)
		if marked := slices.ContainsFunc(steps, step.Is[plan.DescribeFloatingIP]); marked == isGuest {
			t.Errorf("guest %t: got steps %q", isGuest, stepTypes(steps))
		}
	}
}
