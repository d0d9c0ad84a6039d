package explain_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	"underlay/internal/neutron"
	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

var seeds = flag.Uint64("seeds", 200, "how many random clusters are held against the model of packets")

// client is on the internet, and in the source range of a limited Service.
const client = "198.51.100.7"

// trial is a random cluster with one Service.
type trial struct {
	*cluster
	random *rand.Rand
	log    []string
}

func pick[T any](r *trial, all ...T) T { return all[r.random.IntN(len(all))] }

func newTrial(t *testing.T, seed uint64) *trial {
	t.Helper()
	r := &trial{random: rand.New(rand.NewPCG(seed, 0))}
	r.cluster = newCluster(t, pick(r, 2, 3, 4))
	provider, managed := pick(r, "amphora", "ovn"), pick(r, true, false)
	kind := pick(r, "Cluster", "Cluster", "Local", map[string]string{"amphora": "direct", "ovn": "Cluster"}[provider])
	monitored, isLimited := pick(r, true, false) || kind == "Local", pick(r, true, false) && (managed || provider != "ovn")
	r.configure("lb-provider="+provider, "lb-method="+map[string]string{"amphora": "ROUND_ROBIN", "ovn": "SOURCE_IP_PORT"}[provider],
		fmt.Sprint("manage-security-groups=", managed), fmt.Sprint("create-monitor=", monitored))
	r.revoke(byGroup) // the model does not know who is in a group
	r.allow(neutron.RuleMatch{RemotePrefix: nodeCIDR})
	if !managed && provider == "ovn" {
		r.allow(neutron.RuleMatch{Protocol: "tcp", PortMin: 30000, PortMax: 32767})
	}
	s, pods := newService("web"), 1+r.random.IntN(len(r.servers))
	for change, applies := range map[*func(*v1.Service)]bool{new(local): kind == "Local", new(direct): kind == "direct", new(limited): isLimited} {
		if applies {
			(*change)(s)
		}
	}
	r.create(s, r.pods("web", pods))
	for i := range pods {
		r.create(r.pod("web", i))
	}
	r.serve(s)
	r.log = []string{fmt.Sprintf("%s, %s, managed %v, monitored %v, limited %v, %d pods on %d nodes", provider, kind, managed, monitored, isLimited, pods, len(r.servers))}
	return r
}

// disturb makes a random change, which may be harmless.
func (tr *trial) disturb() {
	b, node := tr.balancer(), tr.random.IntN(len(tr.servers))
	parts := []string{b.ID}
	var members []string
	for _, l := range b.Listeners {
		parts = append(parts, l.ID)
	}
	for _, p := range b.Pools {
		parts = append(parts, p.ID)
		for _, m := range p.Members {
			members = append(members, m.ID)
		}
	}
	edit := func(ids []string, name string, value any) {
		if len(ids) > 0 {
			tr.cloud.EditLoadBalancer(pick(tr, ids...), simulator.Attributes{name: value})
		}
	}
	changes := []struct {
		name string
		make func()
	}{
		{"detach the floating IP", func() {
			_, err := tr.client.UpdateFloatingIP(tr.t.Context(), tr.cloud.FloatingIPs()[0].ID, &tree.VIP{}, nil)
			tr.must(err)
		}},
		{"disable a part", func() { edit(slices.Concat(parts, members), "admin_state_up", false) }},
		{"delete a part", func() { tr.cloud.DeleteLoadBalancerPart(pick(tr, slices.Concat(parts[1:], members)...)) }},
		{"weigh a member", func() { edit(members, "weight", pick(tr, 0, 0, 5)) }},
		{"limit a listener", func() {
			edit(parts[1:1+len(b.Listeners)], "allowed_cidrs", []any{pick(tr, "10.9.9.9/32", "198.51.100.0/24", "0.0.0.0/0")})
		}},
		{"add a member", func() {
			if len(b.Pools) > 0 {
				tr.cloud.AddMember(pick(tr, b.Pools...).ID, simulator.Attributes{"address": pick(tr, "192.168.11.200", tr.servers[node].Addresses[0]), "protocol_port": 31000 + len(tr.log)})
			}
		}},
		{"remove a route", func() {
			tr.routes(slices.DeleteFunc(tr.cloud.Router(tr.cloud.RouterID).Routes, func(route simulator.RouteState) bool { return route.NextHop == tr.servers[node].Addresses[0] })...)
		}},
		{"add a route", func() {
			tr.route(fmt.Sprintf("10.244.%d.%s", node, pick(tr, "0/24", "0/25", "128/25", "5/32")), pick(tr, "192.168.11.200", tr.servers[(node+1)%len(tr.servers)].Addresses[0]))
		}},
		{"change the pairs", func() {
			tr.cloud.SetAddressPairs(tr.servers[node].PortIDs[0], simulator.AddressPairState{IPAddress: fmt.Sprintf(pick(tr, "10.244.%d.128/25", "10.244.%d.0/25", "10.9.%d.0/24"), node)})
		}},
		{"take a group", func() {
			if groups := tr.cloud.Port(tr.servers[node].PortIDs[0]).SecurityGroups; len(groups) > 0 {
				at := tr.random.IntN(len(groups))
				tr.setGroups(node, slices.Delete(groups, at, at+1)...)
			}
		}},
		{"delete rules", func() {
			tr.revoke(func(rule simulator.SecurityRuleState) bool { return !isEgress(rule) && tr.random.IntN(3) == 0 })
		}},
		{"replace a rule", func() {
			tr.revoke(func(rule simulator.SecurityRuleState) bool { return rule.RemotePrefix == nodeCIDR && rule.PortMin == 0 })
			from := pick(tr, 1, 8080, 8443, 30000)
			tr.allow(neutron.RuleMatch{Protocol: pick(tr, "tcp", "tcp", "udp"), PortMin: from, PortMax: from + pick(tr, 0, 400, 32767) + len(tr.log), RemotePrefix: pick(tr, nodeCIDR, "192.168.0.0/16", "172.16.0.0/12")})
		}},
		{"delete a port", func() { tr.cloud.DeletePort(tr.servers[node].PortIDs[0]) }},
	}
	change := pick(tr, changes...)
	if tr.cloud.Port(tr.servers[node].PortIDs[0]).ID != "" && len(parts) > 1 {
		tr.log = append(tr.log, fmt.Sprintf("%s (node %d)", change.name, node))
		change.make()
	}
}

// losses returns why packets are lost, and whether some reach a pod, by the model. It gives the members the health that
// the model does.
func (tr *trial) losses() (lost []string, arrives bool) {
	services, err := tr.kube.CoreV1().Services("shop").List(tr.t.Context(), metav1.ListOptions{})
	tr.must(err)
	nodes, err := tr.kube.CoreV1().Nodes().List(tr.t.Context(), metav1.ListOptions{})
	tr.must(err)
	pods, err := tr.kube.CoreV1().Pods("shop").List(tr.t.Context(), metav1.ListOptions{})
	tr.must(err)
	for i := range nodes.Items { // by which the model knows their servers
		nodes.Items[i].Status.NodeInfo.SystemUUID = path.Base(nodes.Items[i].Spec.ProviderID)
	}
	s := &services.Items[0]
	network := packet.Read(tr.cloud.Cloud, packet.Cluster{Services: services.Items, Nodes: nodes.Items, Pods: pods.Items})
	for _, port := range s.Spec.Ports {
		fate := network.Send(packet.Packet{From: client, To: s.Status.LoadBalancer.Ingress[0].IP, Protocol: port.Protocol, Port: int(port.Port)})
		if !slices.ContainsFunc(fate.Paths, func(p packet.Path) bool { return !p.Down }) {
			lost = append(lost, "no path: "+fate.Dropped)
		}
		for _, path := range fate.Paths {
			switch {
			case path.Down:
				tr.markDown(int(port.Port), path.Member)
			case path.Lost != "":
				lost = append(lost, path.Lost)
			case path.Pod != "" || s.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal:
				arrives = true
			default: // kube-proxy passes it on to any pod, with the node's address
				for _, pod := range pods.Items {
					if pod.Spec.NodeName == path.Node {
						continue
					}
					if why := network.Deliver(packet.Packet{From: path.Member, To: pod.Status.PodIP, Protocol: port.Protocol, Port: port.TargetPort.IntValue()}).Lost; why != "" {
						lost = append(lost, why)
					} else {
						arrives = true
					}
				}
			}
		}
	}
	return lost, arrives
}

func (tr *trial) markDown(port int, address string) {
	b := tr.balancer()
	for _, l := range b.Listeners {
		for _, p := range b.Pools {
			for _, m := range p.Members {
				if l.Port == port && l.DefaultPoolID == p.ID && m.Address == address {
					tr.cloud.SetMemberOperatingStatus(m.ID, "ERROR")
				}
			}
		}
	}
}

// In random clusters with random faults, a lost packet is a hop to repair, a hop is broken only if packets are lost,
// and without a change all is well.
func TestService_AgreesWithPacketModel(t *testing.T) {
	skip.Slow(t)
	outages, harmless := 0, 0
	for seed := range *seeds {
		virtual(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := newTrial(t, seed)
			for range pick(r, 0, 1, 1, 1, 2, 3) {
				r.disturb()
			}
			lost, arrives := r.losses()
			chain, err := r.reader().Service(t.Context(), "shop", "web")
			r.must(err)
			wrong := ""
			switch at := chain.BrokenHop(); {
			case len(r.log) == 1 && !chain.Healthy():
				wrong = "a false alarm"
			case len(lost) > 0 && (at == nil || at.Hop == "plan"):
				wrong = "a miss"
			case len(lost) == 0 && arrives && at != nil && at.State == explain.Broken:
				wrong = "broken, though every packet arrives"
			case len(lost) > 0:
				outages++
			case len(r.log) > 1:
				harmless++
			}
			if wrong != "" {
				t.Errorf("%s\n%q\nlost: %q\n%s", wrong, r.log, lost, brief(chain))
			}
		})
	}
	if least := int(*seeds) / 10; outages < least || harmless < least {
		t.Errorf("only %d outages and %d harmless changes in %d clusters", outages, harmless, *seeds)
	}
}

// virtual runs a subtest in virtual time.
func virtual(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// brief shows the hops that are not ok.
func brief(chain *explain.Chain) (text string) {
	for _, hop := range chain.Hops {
		if hop.State != explain.OK {
			text += fmt.Sprintf("%s %s: %s\n", hop.State, hop.Hop, hop.Evidence)
		}
	}
	return text
}
