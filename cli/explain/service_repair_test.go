package explain_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/cli/explain"
	"underlay/internal/advice"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// fixOf returns the lines of the fixes of all hops.
func fixOf(chain *explain.Chain) (lines []string) {
	for _, hop := range chain.Hops {
		lines = append(lines, hop.Fix...)
	}
	return lines
}

func indexOfLine(lines []string, part string) int {
	return slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, part) })
}

func indexOfCost(lines []string) int {
	return slices.IndexFunc(lines, func(line string) bool { return advice.IsCost(text.Command(line)) })
}

func (cl *cluster) moveFloatingIP(portID string) {
	_, err := cl.client.UpdateFloatingIP(cl.t.Context(), cl.cloud.FloatingIPs()[0].ID, &tree.VIP{PortID: portID}, nil)
	cl.must(err)
}

func (cl *cluster) keepOnlyFirstPod() {
	cl.setPods(func(slice *discovery.EndpointSlice) { slice.Endpoints = slice.Endpoints[:1] })
}

// addGuest puts a second Service on the load balancer.
func (cl *cluster) addGuest() {
	s := newService("guest")
	s.UID, s.Annotations = "guest", map[string]string{spec.LoadBalancerID: cl.balancer().ID}
	s.Spec.Ports = []v1.ServicePort{{Name: "http", Protocol: v1.ProtocolTCP, Port: 81, NodePort: 30081}}
	cl.create(s, cl.pods("guest", 2))
	cl.serve(s)
}

func TestServiceRepair_ShownOnlyForAFailureThatStays(t *testing.T) {
	type damage = func(*cluster)
	stop := (*cluster).stopController
	deleteVIPPort := func(w *cluster) { w.cloud.DeletePort(w.balancer().VIPPortID) }
	failBalancer := func(w *cluster) { w.cloud.SetLoadBalancerStatus(w.balancer().ID, "ERROR") }
	detach := func(w *cluster) { w.moveFloatingIP("") }
	take := func(w *cluster) { w.moveFloatingIP(w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID})) }
	block := func(w *cluster) {
		w.cloud.EditLoadBalancer(w.balancer().Listeners[0].ID, simulator.Attributes{"allowed_cidrs": []any{"10.9.9.9/32"}})
	}
	drainAll := func(w *cluster) { w.editMembers(simulator.Attributes{"weight": 0}) }
	drainOne := func(w *cluster) {
		w.cloud.EditLoadBalancer(w.balancer().Pools[0].Members[0].ID, simulator.Attributes{"weight": 0})
	}
	disableMonitor := func(w *cluster) {
		w.cloud.EditLoadBalancer(w.balancer().Pools[0].Monitor.ID, simulator.Attributes{"admin_state_up": false})
	}
	failSync := func(w *cluster) {
		time.Sleep(time.Minute) // a warning counts only if it is later than the last successful sync
		w.warn("shop", "Service", "web", "SyncLoadBalancerFailed", "denied")
	}
	retarget := func(w *cluster) { w.retarget(9999) }
	for name, tt := range map[string]struct {
		kind    func(*v1.Service)
		damages []damage
		// command is a part of the repair that must be shown. If it is "", no repair may be shown.
		command string
	}{
		"a floating IP that Underlay associates again": {damages: []damage{detach}},
		"a floating IP without a controller manager":   {damages: []damage{detach, stop}, command: "floating ip set"},
		"a floating IP that another port uses":         {damages: []damage{take, stop}},

		"no VIP port":                          {damages: []damage{deleteVIPPort}, command: "failover"},
		"no VIP port, and Underlay repairs it": {damages: []damage{deleteVIPPort, failBalancer}},
		"no VIP port, and a second Service":    {damages: []damage{(*cluster).addGuest, deleteVIPPort}},
		"no VIP port, and an internal Service": {kind: private, damages: []damage{deleteVIPPort}},

		"a load balancer in ERROR":         {damages: []damage{failBalancer, stop}},
		"a listener in ERROR":              {damages: []damage{func(w *cluster) { w.cloud.SetLoadBalancerStatus(w.balancer().Listeners[0].ID, "ERROR") }, stop}},
		"clients that Underlay lets in":    {damages: []damage{block}},
		"blocked clients":                  {damages: []damage{block, stop}, command: "unset --wait --allowed-cidrs"},
		"blocked clients, and syncs fail":  {damages: []damage{block, failSync}, command: "unset --wait --allowed-cidrs"},
		"blocked source ranges":            {kind: limited, damages: []damage{block, stop}, command: "set --wait --allowed-cidr 198.51.100.0/24 "},
		"weights that Underlay restores":   {damages: []damage{drainAll}},
		"one member with weight 0":         {damages: []damage{drainOne, stop}},
		"all members with weight 0":        {damages: []damage{drainAll, stop}, command: "--weight 1"},
		"a disabled monitor":               {damages: []damage{disableMonitor}},
		"a disabled monitor, an idle node": {kind: local, damages: []damage{disableMonitor, (*cluster).keepOnlyFirstPod}, command: "healthmonitor set --enable"},
		"a disabled monitor, and no pod":   {kind: local, damages: []damage{disableMonitor, func(w *cluster) { w.setPods(unready) }}},

		"an undeclared targetPort that responds": {damages: []damage{retarget}},
		"an undeclared targetPort, and weight 0": {damages: []damage{retarget, drainAll}},
		"an undeclared targetPort that does not": {damages: []damage{retarget, func(w *cluster) { w.members("ERROR") }}, command: `"value":8080`},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			w.service(func(s *v1.Service) {
				if tt.kind != nil {
					tt.kind(s)
				}
			})
			for _, do := range tt.damages {
				do(w)
			}
			chain := w.web()
			fix := fixOf(chain)
			switch cost := indexOfCost(fix); {
			case tt.command == "" && (cost >= 0 || slices.ContainsFunc(fix, destructive.MatchString)):
				t.Errorf("want no repair in %s", show(chain))
			case tt.command == "" && indexOfLine(fix, "troubleshoot-load-balancers.md#") < 0:
				t.Errorf("want a section of the manual in %s", show(chain))
			case tt.command != "" && (cost < 0 || indexOfLine(fix, tt.command) < cost):
				t.Errorf("want %q after its cost in %s", tt.command, show(chain))
			}
		})
	}
}

// After a failed update, Octavia marks every member of the pool as ERROR, but the amphora still serves through them.
func TestServiceRepair_MembersInErrorAreNotDeleted(t *testing.T) {
	inCluster(t, "failed update", func(t *testing.T, w *cluster) {
		w.service(func(s *v1.Service) { s.Spec.Ports = s.Spec.Ports[:1] })
		pool := w.balancer().Pools[0].ID
		members, err := w.client.Members(t.Context(), pool)
		w.must(err)
		w.cloud.FailLoadBalancerChange(pool)
		w.must(w.client.SetMembers(t.Context(), pool, members))
		time.Sleep(time.Minute)
		if served := w.cloud.ServedLoadBalancer(w.balancer().ID).Pools[0].Members; len(served) != len(members) {
			t.Fatalf("got %d members that serve, want %d", len(served), len(members))
		}
		w.stopController()
		if got := show(w.web()); !strings.Contains(got, "may still serve") || strings.Contains(got, "member delete") {
			t.Errorf("got %s", got)
		}
	})
}

// A health monitor that cannot reach the nodes takes every member out of service.
func TestServiceRepair_RuleComesBeforeHealthMonitor(t *testing.T) {
	allow := func(w *cluster, port int, from string) {
		w.allow(neutron.RuleMatch{Protocol: "tcp", PortMin: port, PortMax: port, RemotePrefix: from})
	}
	for name, tt := range map[string]struct {
		allowedFrom, step string
	}{
		"the port is closed":               {"", "rule create --ingress --ethertype IPv4 --protocol tcp --dst-port 32000 --remote-ip " + nodeCIDR},
		"it is open to half of the subnet": {"192.168.8.0/22", "# first make sure that the security groups of all nodes allow TCP port 32000"},
		"it is open":                       {nodeCIDR, ""},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			w.configure()
			allow(w, 30080, nodeCIDR)
			allow(w, 30443, nodeCIDR)
			if tt.allowedFrom != "" {
				allow(w, 32000, tt.allowedFrom)
			}
			w.service(local, annotated("enable-health-monitor", "false"))
			w.keepOnlyFirstPod()
			overview, err := w.reader().Cluster(t.Context())
			w.must(err)
			want := []string{"# cost: ", tt.step, "enable-health-monitor=true"}
			want = slices.DeleteFunc(want, func(part string) bool { return part == "" })
			for _, fix := range [][]string{w.web().BrokenHop().Fix, overview.Findings[0].Fix} {
				if !slices.EqualFunc(fix, want, strings.Contains) {
					t.Errorf("got %q, want %q", fix, want)
				}
			}
		})
	}
}

// Another member subnet replaces all members, including those that the load balancer reaches.
func TestServiceRepair_MemberSubnetStaysWhileAMemberIsReachable(t *testing.T) {
	inCluster(t, "a node in the subnet of the VIP", func(t *testing.T, w *cluster) {
		w.apart("")
		b := w.balancer()
		server := w.cloud.AddServer(simulator.ServerSpec{Name: "near", Networks: []simulator.NIC{{NetworkID: b.VIPNetworkID}}})
		w.create(node(server))
		for _, pool := range b.Pools {
			w.cloud.AddMember(pool.ID, simulator.Attributes{"address": server.Addresses[0], "protocol_port": pool.Members[0].Port, "subnet_id": b.VIPSubnetID})
		}
		if got := show(w.web()); !strings.Contains(got, "there is no route") || strings.Contains(got, "annotate service") {
			t.Errorf("got %s", got)
		}
	})
}

// Octavia removes the VIP port of a load balancer whose amphora does not start.
func TestService_NeverStartedIsNotBlamedOnTheVIPPort(t *testing.T) {
	inCluster(t, "Nova has no capacity", func(t *testing.T, w *cluster) {
		w.cloud.SetAmphoraBootFault(simulator.BootWithoutHost)
		s := newService("web")
		w.create(s, w.pods("web", 2))
		if w.ensure(s) == nil {
			t.Fatal("the load balancer has started")
		}
		chain := w.web()
		w.check(chain, nil, want{"load balancer", "it has never started", "administrator"})
		if got := show(chain); !strings.Contains(got, "Octavia removed the port") || strings.Contains(got, "VIP port was deleted") {
			t.Errorf("got %s", got)
		}
	})
}
