package spec_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func (e *exposure) publishVIP() {
	e.Service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "10.0.0.5"}}
}

func TestRanges_RefusesNewExposure(t *testing.T) {
	type edits = []exposureEdit
	published, managed := (*exposure).publishVIP, (*exposure).managed
	limitedBy := func(by string) exposureEdit {
		return func(e *exposure) { e.Settings = fmt.Sprintf(`{"clients-limited-by":%q}`, by) }
	}
	wasAmphora := func(e *exposure) {
		old := newExposure((*exposure).existing, (*exposure).ranges)
		intent, desired, _ := resolve(t, old.Input, old.facts)
		e.Settings = intent.Recording(old.facts).Settings(*made(desired), true)
	}
	foreignListener := func(e *exposure) {
		e.existing()
		e.facts.Balancer.Listeners = []tree.Listener{{Protocol: tree.TCP, Port: 22, Pool: &tree.Pool{Members: []tree.Member{{Target: tree.Target{Address: "10.0.0.99", Port: 22}}}}}}
	}
	open := func(e *exposure) { e.managed(); e.nodeGroup("0.0.0.0/0") }
	groupOfService := func(e *exposure) {
		e.managed()
		other := web()
		other.Name = "api"
		e.facts.Services = []*v1.Service{other}
		e.nodeGroup("0.0.0.0/0").Name = owner.SecurityGroupName(spec.ServiceOf(other))
	}
	for name, tc := range map[string]struct {
		edits   edits
		refused bool
	}{
		"recreated, was as open":                {edits{published, limitedBy("nodes")}, false},
		"recreated, listeners enforced ranges":  {edits{published, open, wasAmphora}, true},
		"recreated, was internal":               {edits{published, limitedBy("nodes, internal")}, true},
		"recreated, no record":                  {edits{published}, true},
		"copied manifest":                       {edits{limitedBy("nodes")}, true},
		"load balancer has never served it":     {edits{foreignListener}, true},
		"joins a shared load balancer":          {edits{published, foreignListener, func(e *exposure) { e.facts.Shared = true }}, true},
		"internal, private VIP":                 {edits{(*exposure).internal}, true},
		"internal, public VIP":                  {edits{(*exposure).internal, func(e *exposure) { e.Config.SubnetID = publicV4 }}, true},
		"internal, global IPv6 VIP":             {edits{(*exposure).internal, (*exposure).dual, func(e *exposure) { e.Service.Spec.LoadBalancerSourceRanges = []string{"0.0.0.0/0"} }}, true},
		"no port security":                      {edits{managed, func(e *exposure) { e.facts.Ports[0].PortSecurity = false }}, true},
		"open group beside the managed one":     {edits{open, func(e *exposure) { e.facts.Groups = []neutron.SecurityGroup{{ID: "own"}} }}, true},
		"rule that another Service will delete": {edits{groupOfService}, false},
		"rule of a ClusterIP Service":           {edits{groupOfService, func(e *exposure) { e.facts.Services[0].Spec.Type = v1.ServiceTypeClusterIP }}, true},
		"rule of a deleted Service":             {edits{groupOfService, func(e *exposure) { e.facts.Services[0] = web() }}, true},
		"user's rule in a managed group":        {edits{groupOfService, func(e *exposure) { e.facts.Filters.Group(id("7")).Rules[0].Description = "mine" }}, true},
	} {
		t.Run(name, func(t *testing.T) {
			got := newExposure(append(edits{(*exposure).ovn, (*exposure).ranges}, tc.edits...)...).outcome(t)
			if (got == "refused") != tc.refused {
				t.Errorf("got %s, want refused: %t", got, tc.refused)
			}
		})
	}
}

func TestConfined_AdmitsNoExternalClient(t *testing.T) {
	clusterCIDR := func(cidr string) exposureEdit {
		return func(e *exposure) { e.ClusterCIDRs = []netip.Prefix{netip.MustParsePrefix(cidr)} }
	}
	for name, tc := range map[string]struct {
		edit exposureEdit
		want string // empty if the restriction cannot be enforced
	}{
		"VIP security groups":                      {func(e *exposure) { e.Service.Annotations[spec.Prefix+"vip-security-group-ids"] = id("9") }, ""},
		"no security groups":                       {func(e *exposure) { e.facts.NoSecurityGroups = true }, ""},
		"amphora without allowed CIDRs":            {func(e *exposure) { e.managed(); e.facts.Version.Minor = 11 }, ""},
		"cluster CIDR overlaps an external subnet": {clusterCIDR("203.0.0.0/16"), "[10.0.0.0/24 10.9.0.0/24]"},
		"cluster CIDR is the internet": {func(e *exposure) {
			clusterCIDR("0.0.0.0/0")(e)
			e.facts.Subnets = slices.Delete(e.facts.Subnets, 2, 3)
		}, "[10.0.0.0/24 10.9.0.0/24]"},
		"external subnet has private addresses": {func(e *exposure) {
			e.facts.Subnets[2].CIDR, e.Service.Spec.LoadBalancerSourceRanges = "10.0.1.0/24", []string{"10.0.0.0/16"}
		}, "[10.0.0.0/24]"},
		"pod CIDR is the internet": {func(e *exposure) {
			e.PodRoutes, e.ClusterCIDRs, e.Nodes[0].Spec.PodCIDRs = true, nil, []string{"0.0.0.0/0"}
		}, "[10.0.0.0/24 10.9.0.0/24]"},
		"source range is narrower than a subnet": {func(e *exposure) { e.ranges(); e.facts.Subnets[3].CIDR = "192.0.0.0/16" }, "[192.0.2.0/24]"},
	} {
		t.Run(name, func(t *testing.T) {
			e := newExposure((*exposure).internal, tc.edit)
			intent, err := spec.Read(e.Input)
			if err != nil {
				t.Fatal(err)
			}
			var got string
			if confined, ok := intent.Confined(e.facts); ok {
				desired, _, err := confined.Resolve(e.facts)
				if err != nil {
					t.Fatal(err)
				}
				got = fmt.Sprint(desired.Balancer.Listeners[0].Settings.AllowedCIDRs)
			}
			if got != tc.want {
				t.Errorf("got allowed CIDRs %q, want %q", got, tc.want)
			}
		})
	}
}

func TestRanges_StayOnOldDualStackOctavia(t *testing.T) {
	e := newExposure((*exposure).dual, (*exposure).existing, (*exposure).publishVIP, (*exposure).ranges)
	e.facts.Version.Minor = 26
	_, desired, _ := resolve(t, e.Input, e.facts)
	if got, want := desired.Balancer.Listeners[0].Settings.AllowedCIDRs, e.Service.Spec.LoadBalancerSourceRanges; !slices.Equal(got, want) {
		t.Errorf("got allowed CIDRs %v, want %v", got, want)
	}
}

func TestResolve_RejectsInvalidValueWithoutSafeFallback(t *testing.T) {
	for name, edit := range map[string]exposureEdit{
		"source ranges": func(e *exposure) { e.Service.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/33"} },
		"member subnet, nodes with several addresses": func(e *exposure) {
			e.Service.Annotations[spec.Prefix+"member-subnet-id"], e.Nodes[0] = "typo", worker("n1", "10.0.0.11", "10.9.0.11")
		},
		"subnet, load balancer has to be recreated": func(e *exposure) {
			e.Service.Annotations[spec.Prefix+"subnet-id"], e.facts.Balancer.Provisioning = "typo", tree.PendingDelete
		},
	} {
		e := newExposure((*exposure).existing, (*exposure).publishVIP, edit)
		if got := complaints(e.Input, e.facts); len(got) != 1 {
			t.Errorf("%s: got problems %q, want one", name, got)
		}
	}
}

func TestManualRanges_FollowPortChanges(t *testing.T) {
	const office, vpn = "192.0.2.0/24", "198.51.100.0/24"
	for name, tc := range map[string]struct {
		first string
		edit  func(*living)
	}{
		"changed in Octavia": {vpn, func(*living) {}},
		"renumbered":         {vpn, func(l *living) { l.in.Service.Spec.Ports[1].Port = 8443 }},
		"replaced":           {vpn, func(l *living) { l.in.Service.Spec.Ports = l.in.Service.Spec.Ports[:1]; l.addPort() }},
		"added":              {office, (*living).addPort},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLiving(t, nil)
			l.reconcile()
			l.disown()
			l.actual.Balancer.ID = "lb"
			listeners := l.actual.Balancer.Listeners
			listeners[0].Settings.AllowedCIDRs, listeners[1].Settings.AllowedCIDRs = []string{tc.first}, []string{vpn}
			intent, _, _ := resolve(t, l.in, l.facts())
			l.in.Settings = intent.Recording(l.facts()).Settings(l.actual, true)
			listeners[1].Settings.AllowedCIDRs = []string{office}
			tc.edit(l)
			listeners = l.reconcile().Balancer.Listeners
			if got := listeners[len(listeners)-1].Settings.AllowedCIDRs; !slices.Equal(got, []string{office}) {
				t.Errorf("got allowed CIDRs %v on the last port, want %s", got, office)
			}
		})
	}
}

func TestKeepingAddress_AfterMigration(t *testing.T) {
	const requested = "203.0.113.7"
	for name, tc := range map[string]struct{ balancer, floatingIP, want string }{
		"not migrated":           {want: requested},
		"migrated load balancer": {balancer: "Kubernetes external service shop/web from cluster blue"},
		"migrated floating IP":   {floatingIP: owner.FloatingIPPrefix + "shop/web from cluster blue"},
	} {
		e := newExposure((*exposure).existing)
		b := e.facts.Balancer
		e.Service.Spec.LoadBalancerIP, b.VIP.PortID, b.Description = requested, "vip", tc.balancer
		intent, _, _ := resolve(t, e.Input, e.facts)
		actual := tree.Actual{Owned: true, Balancer: b, FloatingIPs: []tree.FloatingIP{{Address: "203.0.113.9", PortID: "vip", Description: tc.floatingIP}}}
		if desired, _, err := intent.KeepingAddress(actual).Resolve(e.facts); err != nil || desired.FloatingIP.Address != tc.want {
			t.Errorf("%s: got %+v, %v, want address %q", name, desired.FloatingIP, err, tc.want)
		}
	}
}

func TestMembers_DrainingNodeServesIfNoOtherIsReady(t *testing.T) {
	draining, notReady := worker("n1", "10.0.0.11"), worker("n2", "10.0.0.12")
	draining.Spec.Taints = []v1.Taint{{Key: "ToBeDeletedByClusterAutoscaler", Effect: v1.TaintEffectNoSchedule}}
	notReady.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionFalse}}
	_, desired, _ := resolve(t, input(web(), draining, notReady), cloud(draining, notReady))
	if m := desired.Balancer.Listeners[0].Pool.Members[0]; m.Name != "n1" || at(m.Weight) != "1" {
		t.Errorf("got member %s with weight %s, want n1 with weight 1", m.Name, at(m.Weight))
	}
}

func TestResolve_NoFloatingIPForIPv6(t *testing.T) {
	e := newExposure((*exposure).ipv6)
	if _, desired, _ := resolve(t, e.Input, e.facts); desired.FloatingIP != nil {
		t.Errorf("got floating IP %+v, want none", desired.FloatingIP)
	}
}

func TestGlobalIPv6_InternalServiceStaysClosed(t *testing.T) {
	const confined = "[2001:db8::/64 fc00::/7]"
	for name, tc := range map[string]struct {
		edit exposureEdit
		want string
	}{
		"cluster CIDR is the internet": {func(e *exposure) { e.ClusterCIDRs[1] = netip.MustParsePrefix("2000::/3") }, confined},
		"ovn, cluster CIDR is the internet": {func(e *exposure) {
			e.ovn()
			e.managed()
			e.ClusterCIDRs[1], e.Service.Spec.LoadBalancerSourceRanges = netip.MustParsePrefix("2000::/3"), []string{"2001:db8::/64"}
		}, "[2001:db8::/64]"},
		"open group is no longer managed": {func(e *exposure) { e.ovn(); e.facts.Groups = []neutron.SecurityGroup{*e.nodeGroup("::/0")} }, "refused"},
	} {
		if got := newExposure((*exposure).internal, (*exposure).ipv6, tc.edit).outcome(t); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

func TestConfined_RefusesPublicClientsOutsideRanges(t *testing.T) {
	e := newExposure((*exposure).internal, (*exposure).ovn, (*exposure).managed, (*exposure).ranges)
	e.facts.Subnets[3].CIDR = "198.51.100.0/24"
	e.nodeGroup("198.51.100.0/24")
	intent, _ := spec.Read(e.Input)
	confined, _ := intent.Confined(e.facts)
	if _, _, err := confined.Resolve(e.facts); err == nil {
		t.Error("the Service was accepted")
	}
}

func TestRanges_CloseUnrestrictedListener(t *testing.T) {
	e := newExposure((*exposure).ranges, (*exposure).existing)
	e.facts.Balancer.Listeners[0].Settings.AllowedCIDRs = []string{}
	_, desired, _ := resolve(t, e.Input, e.facts)
	if got := desired.Balancer.Listeners[0].Settings.AllowedCIDRs; !slices.Contains(got, "192.0.2.0/24") {
		t.Errorf("got allowed CIDRs %v, want the source range", got)
	}
}

func TestManualRanges_ExposeNothing(t *testing.T) {
	const office = "192.0.2.0/24"
	l := newLiving(t, nil)
	l.in.Config.InternalLB = true
	l.reconcile()
	l.disown()
	l.actual.Balancer.ID, l.actual.Balancer.Listeners[0].Settings.AllowedCIDRs = "lb", []string{office}
	intent, _, _ := resolve(t, l.in, l.facts())
	l.in.Settings = intent.Recording(l.facts()).Settings(l.actual, true)

	confined, _ := intent.Confined(l.facts())
	desired, _, err := confined.Resolve(l.facts())
	if err != nil {
		t.Fatal(err)
	}
	if got := desired.Balancer.Listeners[0].Settings.AllowedCIDRs; slices.Contains(got, office) {
		t.Errorf("behind a floating IP: got allowed CIDRs %v, want only internal clients", got)
	}
	l.actual.Balancer, l.in.Config.LBProvider = nil, "ovn"
	if got := fmt.Sprint(complaints(l.in, l.facts())); !strings.Contains(got, office) {
		t.Errorf("recreated with ovn: got problems %s, want one about the allowed CIDRs", got)
	}
}

func TestVIP_ReturnsToPreviousSubnet(t *testing.T) {
	recorded := withSettings(fmt.Sprintf(`{"subnet-id":%q}`, otherV4))
	for name, tc := range map[string]struct {
		edit exposureEdit
		want string
	}{
		"recorded":     {func(*exposure) {}, otherV4},
		"not recorded": {withSettings(""), nodesV4},
		"restricted":   {func(e *exposure) { e.Config.Restrict = []string{"cloud-ids"} }, nodesV4},
		"has a node":   {func(e *exposure) { e.Settings, e.Nodes = "", append(e.Nodes, worker("n2", "10.9.0.12")) }, otherV4},
		"was a guest":  {withSettings(fmt.Sprintf(`{"subnet-id":%q,"shared-with":"kube_service_blue_shop_api"}`, otherV4)), nodesV4},
		"external":     {func(e *exposure) { e.facts.ExternalNetworks[0].SubnetIDs = []string{otherV4} }, nodesV4},
	} {
		e := newExposure((*exposure).internal, withStatus("10.9.0.5"), recorded, tc.edit)
		if _, desired, _ := resolve(t, e.Input, e.facts); desired.Balancer.VIP.SubnetID != tc.want {
			t.Errorf("%s: got VIP %+v, want subnet %s", name, desired.Balancer.VIP, tc.want)
		}
	}
}

func TestVIP_RejectsAddressOutsideSubnets(t *testing.T) {
	e := newExposure((*exposure).internal)
	e.Service.Spec.LoadBalancerIP = "203.0.113.7"
	if got := complaints(e.Input, e.facts); len(got) != 1 {
		t.Errorf("got problems %q, want one", got)
	}
}

func TestVIP_RequestsPublishedAddress(t *testing.T) {
	for name, tc := range map[string]struct {
		internal                bool
		subnet, published, want string
	}{
		"internal, subnet is not visible":   {true, id("8"), "10.8.0.5", "10.8.0.5"},
		"external, published its VIP":       {false, nodesV4, "10.0.0.5", "10.0.0.5"},
		"external, published a floating IP": {false, nodesV4, "203.0.113.5", ""},
	} {
		e := newExposure(withStatus(tc.published))
		e.Config.InternalLB, e.Config.SubnetID = tc.internal, tc.subnet
		if _, desired, _ := resolve(t, e.Input, e.facts); desired.Balancer.VIP.Address != tc.want {
			t.Errorf("%s: got VIP %+v, want address %q", name, desired.Balancer.VIP, tc.want)
		}
	}
}

func TestVIP_InternalServiceOverridesNetworkOfClass(t *testing.T) {
	l := newLiving(t, map[string]string{"class": "gold", "network-id": nodesNet})
	l.in.Config.InternalLB, l.in.Classes["gold"].NetworkID = true, publicNet
	if vip := l.reconcile().Balancer.VIP; vip.NetworkID != nodesNet {
		t.Errorf("got VIP %+v, want network %s", vip, nodesNet)
	}
}

func TestMembers_OnlyEligibleNodes(t *testing.T) {
	for name, edit := range map[string]func(*spec.Input){
		"selector without a value": func(in *spec.Input) { in.Service.Annotations[spec.Prefix+"node-selector"] = "role" },
		"excluded node, another port has pod members": func(in *spec.Input) {
			in.PodRoutes, in.Service.Spec.Ports[1].NodePort = true, 0
			in.Nodes[1].Labels[v1.LabelNodeExcludeBalancers] = ""
		},
	} {
		l := newLiving(t, nil)
		edit(&l.in)
		if got := l.reconcile().Balancer.Listeners[0].Pool.Members; len(got) != 1 || got[0].Name != "n1" {
			t.Errorf("%s: got members %+v, want only n1", name, got)
		}
	}
}

func TestMembers_StayDisabledOnlyInOwnPool(t *testing.T) {
	const other = "kube_service_blue_shop_api"
	detach := func(b *tree.Balancer) { b.Pools, b.Listeners = []tree.Pool{*b.Listeners[0].Pool}, b.Listeners[1:] }
	for name, tc := range map[string]struct {
		edit func(*tree.Balancer)
		want bool
	}{
		"own listener":               {func(*tree.Balancer) {}, true},
		"own unattached pool":        {detach, true},
		"another Service's listener": {func(b *tree.Balancer) { b.Listeners[0].Tags = []string{other} }, false},
		"another Service's unattached pool": {func(b *tree.Balancer) {
			detach(b)
			b.Pools[0].Name, b.Pools[0].Tags = "pool_0_"+other, []string{other}
		}, false},
	} {
		l := newLiving(t, nil)
		l.reconcile()
		l.actual.Balancer.Listeners[0].Pool.Members[1].Disabled = true
		tc.edit(l.actual.Balancer)
		if got := l.reconcile().Balancer.Listeners[0].Pool.Members; got[0].Disabled || got[1].Disabled != tc.want {
			t.Errorf("%s: got disabled %t and %t, want false and %t", name, got[0].Disabled, got[1].Disabled, tc.want)
		}
	}
}

func TestMembers_AdoptedWithWeightZero(t *testing.T) {
	for name, tc := range map[string]struct{ settings, want string }{
		"set by an operator":          {"", "0"},
		"drained by an older release": {`{"tags":"a"}`, "1"},
	} {
		l := newLiving(t, nil)
		l.reconcile()
		l.disown()
		l.in.Settings = tc.settings
		members := l.actual.Balancer.Listeners[0].Pool.Members
		members[0].Weight, members[1].Weight = new(0), new(5)
		if got := at(l.reconcile().Balancer.Listeners[0].Pool.Members[0].Weight); got != tc.want {
			t.Errorf("%s: got weight %s, want %s", name, got, tc.want)
		}
	}
}

func TestPool_ReusedOnlyIfAdoptedAndNotShared(t *testing.T) {
	for name, tc := range map[string]struct {
		adopted   bool
		listeners []string
		want      string
	}{
		"adopted":       {true, []string{"a"}, "pool"},
		"two listeners": {true, []string{"a", "b"}, ""},
		"not adopted":   {false, []string{"a"}, ""},
	} {
		l := newLiving(t, nil)
		l.reconcile()
		if tc.adopted {
			l.disown()
		}
		pool := l.actual.Balancer.Listeners[0].Pool
		pool.ID, pool.ListenerIDs = "pool", tc.listeners
		if got := l.reconcile().Balancer.Listeners[0].Pool.ID; got != tc.want {
			t.Errorf("%s: got pool ID %q, want %q", name, got, tc.want)
		}
	}
}

func TestInvalidAnnotation_DoesNotDecideTLS(t *testing.T) {
	type annotations = map[string]string
	const ref = "default-tls-container-ref"
	for name, tc := range map[string]struct {
		before, after annotations
		port          int32
		want          tree.Protocol
	}{
		"certificate added":              {nil, annotations{ref: cert, "x-forwarded-for": "typo"}, 443, tree.TerminatedHTTPS},
		"certificate removed":            {annotations{ref: cert}, annotations{"use-app-protocol": "typo"}, 443, tree.TCP},
		"new port without a certificate": {annotations{ref: cert}, annotations{"port.http." + ref: cert, "x-forwarded-for": "typo"}, 444, tree.TCP},
	} {
		l := newLiving(t, tc.before)
		l.reconcile()
		l.in.Service.Annotations, l.in.Service.Spec.Ports[1].Port = annotated(tc.after).Annotations, tc.port
		if got := l.reconcile().Balancer.Listeners[1].Protocol; got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

func TestMetricsListener_KeptOnlyWhileAnnotationIsInvalid(t *testing.T) {
	for name, tc := range map[string]struct {
		edit func(*v1.Service)
		want []string
	}{
		"annotation removed":     {func(s *v1.Service) { clear(s.Annotations) }, []string{"TCP 80", "TCP 443"}},
		"Service port removed":   {func(s *v1.Service) { s.Spec.Ports = s.Spec.Ports[:1] }, []string{"TCP 80", "PROMETHEUS 9100"}},
		"Service needs the port": {func(s *v1.Service) { s.Spec.Ports[1].Port = 9100 }, []string{"TCP 80", "TCP 9100"}},
	} {
		l := newLiving(t, map[string]string{"prometheus-port": "9100", "prometheus-source-ranges": "10.0.0.0/8"})
		l.reconcile()
		l.in.Service.Annotations[spec.Prefix+"prometheus-port"] = "typo"
		tc.edit(l.in.Service)
		var got []string
		for _, listener := range l.reconcile().Balancer.Listeners {
			got = append(got, fmt.Sprintf("%s %d", listener.Protocol, listener.Port))
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got listeners %q, want %q", name, got, tc.want)
		}
	}
}

// Every member would fail a check of a healthCheckNodePort that the Service no longer has.
func TestMonitor_LeavesReleasedHealthCheckNodePort(t *testing.T) {
	l := newLiving(t, map[string]string{"enable-health-monitor": "true"})
	s := local(l.in.Service)
	l.reconcile()
	s.Spec.ExternalTrafficPolicy, s.Spec.HealthCheckNodePort = v1.ServiceExternalTrafficPolicyCluster, 0
	s.Annotations[spec.Prefix+"health-monitor-http-path"] = "not a path"
	if pool := l.reconcile().Balancer.Listeners[0].Pool; pool.Monitor.Type != "TCP" || at(pool.Members[0].MonitorPort) != "0" {
		t.Errorf("got a monitor of type %s at port %s, want TCP at the NodePort", pool.Monitor.Type, at(pool.Members[0].MonitorPort))
	}
}

func TestMonitor_NoDefaultWithThirdPartyProvider(t *testing.T) {
	for provider, want := range map[string]bool{"amphora": true, "vmwareedge": false} {
		l := newLiving(t, map[string]string{"lb-provider": provider})
		local(l.in.Service)
		if got := l.reconcile().Balancer.Listeners[0].Pool.Monitor != nil; got != want {
			t.Errorf("%s: got a monitor: %t, want %t", provider, got, want)
		}
	}
}

// Octavia rejects allowed CIDRs on a load balancer that has VIP security groups.
func TestManualRanges_OmittedWithVIPSecurityGroups(t *testing.T) {
	e := newExposure((*exposure).existing, (*exposure).publishVIP, withSettings(`{"noted":"shop/web","manual.source-ranges@TCP/80":"192.0.2.0/24"}`))
	e.facts.Balancer.Listeners, e.facts.Balancer.VIPSecurityGroupIDs = nil, []string{id("9")}
	_, desired, _ := resolve(t, e.Input, e.facts)
	if got := desired.Balancer.Listeners[0].Settings.AllowedCIDRs; len(got) > 0 {
		t.Errorf("got allowed CIDRs %v, want none", got)
	}
}
