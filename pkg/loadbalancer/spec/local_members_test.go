package spec_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// localOnOVN is a new Service with externalTrafficPolicy=Local, a TCP and a UDP port, and the nodes a, b and c.
func localOnOVN() (spec.Input, spec.Facts) {
	s := web()
	s.Spec.ExternalTrafficPolicy, s.Spec.HealthCheckNodePort = v1.ServiceExternalTrafficPolicyLocal, 32000
	s.Spec.Ports[1].Protocol = v1.ProtocolUDP
	nodes := []*v1.Node{worker("a", "10.0.0.11", "fd00::11"), worker("b", "10.0.0.12", "fd00::12"), worker("c", "10.0.0.13", "fd00::13")}
	in := input(s, nodes...)
	in.Config.LBProvider = tree.OVN
	return in, cloud(nodes...)
}

// podsOn returns an IPv4 EndpointSlice with a pod on each node. A suffix is the pod's state if it is not ready.
func podsOn(nodes ...string) *discovery.EndpointSlice {
	return &discovery.EndpointSlice{
		Ports: []discovery.EndpointPort{{Name: new("http")}, {Name: new("https")}},
		Endpoints: lists.Map(nodes, func(text string) discovery.Endpoint {
			node, state, _ := strings.Cut(text, ":")
			return discovery.Endpoint{Addresses: []string{"10.244.0.2"}, NodeName: &node, Conditions: discovery.EndpointConditions{
				Ready: new(state == ""), Serving: new(state == "" || state == "terminating"), Terminating: new(state == "terminating" || state == "stopped"),
			}}
		}),
	}
}

func knowing(all ...*discovery.EndpointSlice) spec.LocalEndpoints {
	return spec.LocalEndpoints{Slices: all}
}

// memberNames returns the names of the members of each pool, as in "a b|a".
func memberNames(d tree.Desired) string {
	return strings.Join(lists.Map(d.Balancer.Listeners, func(l tree.Listener) string {
		return strings.Join(lists.Map(l.Pool.Members, func(m tree.Member) string { return m.Name }), " ")
	}), "|")
}

// createdWithPodOn returns the load balancer that is created while the only pod is on the node.
func createdWithPodOn(t *testing.T, in spec.Input, f spec.Facts, node string) *tree.Balancer {
	t.Helper()
	f.LocalEndpoints = knowing(podsOn(node))
	_, d, _ := resolve(t, in, f)
	d.Balancer.ID, d.Balancer.VIP.Address = id("a"), "10.0.0.5"
	return &d.Balancer
}

func TestLocalMembers_ByPodState(t *testing.T) {
	onlyHTTP := podsOn("c")
	onlyHTTP.Ports = onlyHTTP.Ports[:1]
	for name, c := range map[string]struct {
		known        spec.LocalEndpoints
		want, warned string
	}{
		"ready pods":                       {known: knowing(podsOn("c", "a:starting"), podsOn("b")), want: "b c|b c"},
		"a ready and a terminating pod":    {known: knowing(podsOn("c", "a:terminating", "b:stopped")), want: "a c|a c"},
		"a terminating and a starting pod": {known: knowing(podsOn("a:terminating", "c:starting")), want: "a|a"},
		"a stopped and a starting pod":     {known: knowing(podsOn("a:stopped", "c:starting")), want: "c|c"},
		"no pod":                           {known: knowing(podsOn()), want: "b|b"},
		"a pod on no member":               {known: knowing(podsOn("control-plane")), want: "b|b", warned: spec.UnwatchedTraffic},
		"a pod without a node":             {known: knowing(podsOn("a", "")), want: "a b c|a b c"},
		"a pod with only one of the ports": {known: knowing(podsOn("a"), onlyHTTP), want: "a c|a"},
		"no EndpointSlice":                 {want: "a b c|a b c"},
		"a failed read":                    {known: spec.LocalEndpoints{Err: errors.New("timeout")}, want: "b|b"},
		"no permission":                    {known: spec.LocalEndpoints{Err: errors.New("no"), Forbidden: true}, want: "a b c|a b c", warned: spec.UnwatchedTraffic},
	} {
		t.Run(name, func(t *testing.T) {
			in, f := localOnOVN()
			f.Balancer, f.LocalEndpoints = createdWithPodOn(t, in, f, "b"), c.known
			if _, d, notices := resolve(t, in, f); memberNames(d) != c.want || reasons(notices) != c.warned {
				t.Errorf("got the members %q and %v, want %q and %q", memberNames(d), notices, c.want, c.warned)
			}
		})
	}
}

func TestLocalMembers_NewServiceWithoutPods(t *testing.T) {
	in, f := localOnOVN()
	f.LocalEndpoints = knowing(podsOn())
	if _, d, _ := resolve(t, in, f); memberNames(d) != "a b c|a b c" {
		t.Errorf("got the members %q, want all nodes", memberNames(d))
	}
}

func TestLocalMembers_DualStack(t *testing.T) {
	in, f := localOnOVN()
	in.Service.Spec.IPFamilies = []v1.IPFamily{v1.IPv4Protocol, v1.IPv6Protocol}
	ipv6 := podsOn("a")
	ipv6.Endpoints[0].Addresses = []string{"fd00:244::2"}
	f.LocalEndpoints = knowing(podsOn("a", "c"), ipv6)
	_, d, _ := resolve(t, in, f)
	got := lists.Map(d.Balancer.Listeners[0].Pool.Members, func(m tree.Member) string { return m.Address })
	if want := []string{"10.0.0.11", "10.0.0.13", "fd00::11"}; !slices.Equal(got, want) {
		t.Errorf("got the members %v, want %v", got, want)
	}
}

func TestLocalMembers_MonitorSufficesOnlyForTCP(t *testing.T) {
	in, f := localOnOVN()
	in.Config.CreateMonitor, f.LocalEndpoints = true, knowing(podsOn("b"))
	if _, d, notices := resolve(t, in, f); memberNames(d) != "a b c|b" || len(notices) > 0 {
		t.Errorf("got the members %q and %v, want all nodes for TCP, b for UDP, and no warning", memberNames(d), notices)
	}
}

func TestLocalMembers_SecurityGroupIgnoresPods(t *testing.T) {
	in, _ := localOnOVN()
	in.Nodes, in.Config.ManageSecurityGroups = append(in.Nodes, worker("d", "10.9.0.14")), true
	groups := lists.Map([]string{"a", "d"}, func(node string) *tree.DesiredSecurityGroup {
		f := cloud(in.Nodes...)
		f.LocalEndpoints = knowing(podsOn(node))
		_, d, _ := resolve(t, in, f)
		return d.SecurityGroup
	})
	if !slices.Equal(groups[0].Rules, groups[1].Rules) || len(groups[0].PortIDs) != len(in.Nodes) {
		t.Errorf("got %+v and %+v, want the same rules on all nodes, wherever the pod is", groups[0], groups[1])
	}
}

func TestLocalMembers_OnlyForNewServices(t *testing.T) {
	served := func(in *spec.Input, settings string) {
		in.Service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "203.0.113.5"}}
		in.Service.Annotations[spec.LoadBalancerID], in.Service.Annotations[spec.LoadBalancerAddress] = id("a"), "203.0.113.5"
		in.Service.Annotations[spec.LoadBalancerSettings] = settings
	}
	for name, c := range map[string]struct {
		prepare func(in *spec.Input, f *spec.Facts, b *tree.Balancer)
		follows bool
	}{
		"tagged pools":   {func(in *spec.Input, f *spec.Facts, b *tree.Balancer) { served(in, "{}"); f.Balancer = b }, true},
		"untagged pools": {func(_ *spec.Input, f *spec.Facts, b *tree.Balancer) { f.Balancer = withoutFollowsPodsTag(b) }, false},
		"untagged pools without listeners": {func(_ *spec.Input, f *spec.Facts, b *tree.Balancer) {
			b.Pools, b.Listeners = []tree.Pool{*withoutFollowsPodsTag(b).Listeners[0].Pool}, nil
			f.Balancer = b
		}, false},
		"lost, with the entry":    {func(in *spec.Input, _ *spec.Facts, _ *tree.Balancer) { served(in, `{"follows-pods":"true"}`) }, true},
		"lost, without the entry": {func(in *spec.Input, _ *spec.Facts, _ *tree.Balancer) { served(in, "{}") }, false},
		"amphora":                 {func(in *spec.Input, _ *spec.Facts, _ *tree.Balancer) { in.Config.LBProvider = "amphora" }, false},
		"Octavia without tags":    {func(_ *spec.Input, f *spec.Facts, _ *tree.Balancer) { f.Version.Minor = 4 }, false},
		"created with the policy Cluster": {func(in *spec.Input, f *spec.Facts, _ *tree.Balancer) {
			before, _ := localOnOVN()
			before.Service.Spec = web().Spec
			f.Balancer = createdWithPodOn(t, before, *f, "b")
			served(in, "{}")
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			in, f := localOnOVN()
			c.prepare(&in, &f, createdWithPodOn(t, in, f, "b"))
			f.LocalEndpoints = knowing(podsOn("b"))
			intent, d, _ := resolve(t, in, f)
			if got := memberNames(d) == "b|b"; got != c.follows || intent.NeedsLocalEndpoints(f) != c.follows {
				t.Errorf("got the members %q, want them to follow the pods: %t", memberNames(d), c.follows)
			}
			recorded := strings.Contains(intent.Recording(f).Settings(tree.Actual{Balancer: f.Balancer, Owned: true}, true), "follows-pods")
			if f.Balancer != nil && recorded != c.follows {
				t.Errorf("got the entry follows-pods: %t, want %t", recorded, c.follows)
			}
		})
	}
}

func TestLocalMembers_ExistingClusterServiceIsOnlyRecorded(t *testing.T) {
	in, f := localOnOVN()
	in.Service.Spec = web().Spec
	f.Balancer, f.LocalEndpoints = withoutFollowsPodsTag(createdWithPodOn(t, in, f, "b")), knowing(podsOn("b"))
	intent, d, _ := resolve(t, in, f)
	if tags := d.Balancer.Listeners[0].Pool.Tags; memberNames(d) != "a b c|a b c" || slices.Contains(tags, owner.FollowsPodsTag) {
		t.Errorf("got the members %q and the tags %v, want all nodes and no new tag", memberNames(d), tags)
	}
	if got := intent.Recording(f).Settings(tree.Actual{Balancer: f.Balancer, Owned: true}, true); !strings.Contains(got, "follows-pods") {
		t.Errorf("got the settings %s, want the entry follows-pods for a later change of the policy", got)
	}
}

func withoutFollowsPodsTag(b *tree.Balancer) *tree.Balancer {
	for _, l := range b.Listeners {
		l.Pool.Tags = slices.DeleteFunc(l.Pool.Tags, func(tag string) bool { return tag == owner.FollowsPodsTag })
	}
	return b
}
