package explore

import (
	"math/rand/v2"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	model "underlay/internal/neutron"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// judgeAccess: access.Admitted says of each client what happens to its packets. Peer ports are left out, because Octavia
// does not report them, and so are pools whose members lose packets for another reason.
func (n network) judgeAccess() *breach {
	groups := n.accessGroups()
	for _, b := range lists.Pointers(n.Balancers) {
		balancer := &tree.Balancer{Provider: b.Provider, AdminUp: &b.AdminStateUp, VIP: tree.VIP{Address: b.VIPAddress}}
		balancer.AdditionalVIPs = lists.Map(packet.VIPs(b)[1:], func(address string) tree.VIP { return tree.VIP{Address: address} })
		for _, l := range lists.Pointers(b.Listeners) {
			admitted := access.Admitted(balancer, listenerOf(b, l), groups)
			for _, p := range n.packetsTo(b, l) {
				fate := n.Send(p)
				lostOtherwise := len(fate.Paths) == 0 || slices.ContainsFunc(fate.Paths, func(p packet.Path) bool { return p.Lost != "" && p.Lost != packet.Filtered })
				if packet.IsPeerPort(b, p.Protocol, p.Port) || b.Provider == tree.OVN && lostOtherwise && len(fate.Listeners) > 0 {
					continue
				}
				passes := slices.Contains(fate.Listeners, l.ID) && (b.Provider != tree.OVN || letsIn(fate))
				if model.Covered(model.ParseRange(p.From), admitted.AtLeast()) != passes {
					return newBreach("Truth", "access.Admitted is wrong about %s: %+v", flow{p, holder(l)}, admitted)
				}
			}
		}
	}
	return nil
}

func listenerOf(b *simulator.LoadBalancerState, l *simulator.ListenerState) *tree.Listener {
	listener := &tree.Listener{
		Protocol: tree.Protocol(l.Protocol), Port: l.Port, Pool: &tree.Pool{},
		Settings: tree.ListenerSettings{AdminUp: &l.AdminStateUp, AllowedCIDRs: l.AllowedCIDRs},
	}
	if pool := poolOf(b, l); pool != nil {
		for _, m := range lists.Filter(pool.Members, func(m simulator.MemberState) bool { return m.Weight > 0 && m.AdminStateUp }) {
			listener.Pool.Members = append(listener.Pool.Members, tree.Member{Target: tree.Target{Address: m.Address, Port: m.Port}})
		}
	}
	return listener
}

func (n network) accessGroups() access.Groups {
	if n.NoSecurityGroups {
		return access.Groups{Filters: model.NoFilters()}
	}
	groups := lists.Map(n.Groups, func(g simulator.SecurityGroupState) *model.SecurityGroup {
		return &model.SecurityGroup{ID: g.ID, Rules: lists.Map(g.Rules, func(r simulator.SecurityRuleState) model.GroupRule {
			return model.GroupRule{RuleMatch: model.RuleMatch{
				Direction: r.Direction, EtherType: r.EtherType, Protocol: r.Protocol, PortMin: r.PortMin, PortMax: r.PortMax,
				RemotePrefix: r.RemotePrefix, RemoteGroupID: r.RemoteGroupID,
			}}
		})}
	})
	return access.Groups{Filters: model.NewFilters(groups), Ports: lists.Map(n.Ports, func(p simulator.PortState) model.Port {
		return model.Port{
			ID: p.ID, DeviceID: p.DeviceID, DeviceOwner: p.DeviceOwner, PortSecurity: p.PortSecurity, SecurityGroupIDs: p.SecurityGroups,
			FixedIPs: lists.Map(p.FixedIPs, func(ip simulator.FixedIPState) model.FixedIP { return model.FixedIP{Address: ip.Address} }),
			AddressPairs: lists.Map(p.AllowedAddressPairs, func(pair simulator.AddressPairState) model.AddressPair {
				return model.AddressPair{IPAddress: pair.IPAddress}
			}),
		}
	})}
}

// TestAccess_AgreesWithPackets covers the listeners and rules that people write, which no history has.
func TestAccess_AgreesWithPackets(t *testing.T) {
	for seed := range uint64(5000) {
		if b := randomAccess(rand.New(rand.NewPCG(seed, 0))).judgeAccess(); b != nil {
			t.Fatalf("seed %d: %s", seed, b.text)
		}
	}
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// randomAccess returns a dual-stack load balancer with one listener, whose members are two nodes with random groups.
func randomAccess(r *rand.Rand) network {
	cidrs := []string{"0.0.0.0/0", "0.0.0.0/1", "128.0.0.0/1", "10.0.0.0/8", "192.0.2.0/24", clientA + "/32", "::/0", "2001:db8:a::/48", "2001:db8:7::/64"}
	protocol := oneOf(r, v1.ProtocolTCP, v1.ProtocolUDP)
	n := &packet.Network{
		FloatingIPs: []simulator.FloatingIPState{{Address: "203.0.113.4", PortID: "vip", FixedIP: "10.0.0.9"}},
		Routers:     []simulator.RouterState{{Interfaces: []simulator.InterfaceState{{CIDR: "10.0.0.0/16"}, {CIDR: "2001:db8:7::/64"}}}},
		Balancers: []simulator.LoadBalancerState{{
			Provider: oneOf(r, "amphora", tree.OVN), AdminStateUp: r.IntN(20) > 0, VIPAddress: "10.0.0.9", VIPPortID: "vip",
			Listeners: []simulator.ListenerState{{ID: "listener", AdminStateUp: r.IntN(20) > 0, Protocol: string(protocol), Port: 80, DefaultPoolID: "pool"}},
			Pools:     []simulator.PoolState{{ID: "pool", AdminStateUp: true}},
		}},
	}
	b := &n.Balancers[0]
	b.AdditionalVIPs = append(b.AdditionalVIPs, simulator.FixedIPState{Address: "2001:db8:7::9"})
	n.Services = []v1.Service{{Spec: v1.ServiceSpec{Ports: []v1.ServicePort{{Protocol: protocol, Port: 80, NodePort: 30080}}}}}
	if b.Provider != tree.OVN {
		n.NoSecurityGroups = r.IntN(10) == 0
		b.Listeners[0].AllowedCIDRs = lists.Filter(cidrs, func(string) bool { return r.IntN(5) == 0 })
	}
	for _, id := range []string{"5", "6"} {
		group := simulator.SecurityGroupState{ID: id}
		for range r.IntN(6) {
			from, ports := oneOf(r, cidrs...), oneOf(r, [2]int{}, [2]int{30080, 30080}, [2]int{30000, 32767}, [2]int{80, 80}, [2]int{30081, 30090})
			group.Rules = append(group.Rules, simulator.SecurityRuleState{
				Direction: oneOf(r, "ingress", "ingress", "egress"), EtherType: string(packet.Family(from)), Protocol: oneOf(r, "", "tcp", "udp"),
				PortMin: ports[0], PortMax: ports[1], RemotePrefix: oneOf(r, from, from, from, ""), RemoteGroupID: oneOf(r, "", "", "", "5"),
			})
		}
		port := simulator.PortState{ID: id, DeviceID: id, DeviceOwner: "compute:nova", PortSecurity: r.IntN(20) > 0, SecurityGroups: []string{id}}
		for _, address := range []string{"10.0.0." + id, "2001:db8:7::" + id} {
			port.FixedIPs = append(port.FixedIPs, simulator.FixedIPState{Address: address})
			b.Pools[0].Members = append(b.Pools[0].Members, simulator.MemberState{AdminStateUp: true, Address: address, Port: 30080, Weight: 1})
		}
		n.Groups, n.Ports = append(n.Groups, group), append(n.Ports, port)
		n.Nodes = append(n.Nodes, v1.Node{ObjectMeta: metav1.ObjectMeta{Name: id}, Status: v1.NodeStatus{NodeInfo: v1.NodeSystemInfo{SystemUUID: id}}})
	}
	return network{n}
}
