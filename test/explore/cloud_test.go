package explore

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

const neutron = "/network/v2.0/"

// handMade is what others have in the project.
type handMade struct {
	// balancer leads to a database server, at port 5432. It has no floating IP.
	balancer string
	// spare is the address of an idle floating IP, and port the ID of an idle port.
	spare, port string
	// neighbour is the second cluster's Service.
	neighbour v1.Service
}

const (
	databasePort = 5432
	foreignCIDR  = "172.16.0.0/24"
	// strayHop is a next hop that no port has.
	strayHop = "10.0.99.2"
)

func (w *world) makeByHand() {
	database := w.cloud.Boot("database")
	provider, algorithm := "amphora", "ROUND_ROBIN"
	if w.ovn {
		provider, algorithm = "ovn", "SOURCE_IP_PORT"
	}
	w.made.balancer = w.cloud.AddLoadBalancer(simulator.Attributes{
		"name": "database", "provider": provider, "vip_subnet_id": w.cloud.Nodes.SubnetIDs[0],
		"listeners": []simulator.Attributes{{"name": "sql", "protocol": "TCP", "protocol_port": databasePort, "default_pool": simulator.Attributes{
			"name": "sql", "protocol": "TCP", "lb_algorithm": algorithm, "members": []simulator.Attributes{{"address": database.Addresses[0], "protocol_port": databasePort}},
		}}},
	}).ID
	w.made.spare = w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, Description: "in DNS"}).Address
	w.made.port = w.cloud.AddPort(simulator.PortSpec{Name: "reserved", NetworkID: w.cloud.Nodes.ID})
	w.cloud.SetRoutes(w.cloud.RouterID, []simulator.RouteState{{Destination: foreignCIDR, NextHop: database.Addresses[0]}})
	w.cloud.AddSecret("password", []byte("of the database"))
}

// runNeighbour lets a second cluster with the same name serve its own shop/web, and stops it.
func (w *world) runNeighbour() {
	api := newAPI(w.t)
	kubetest.Create(w.t, api.CoreV1().Nodes(), kubetest.Node(w.cloud.Boot("neighbour"), "10.245.0.0/24"))
	s := newService("shop/web")
	w.apply(s, []string{"ports=80"})
	kubetest.Create(w.t, api.CoreV1().Services(s.Namespace), s)
	p := w.run(api, w.name, "10.245.0.0/16")
	w.pass(45 * time.Second)
	p.kill()
	w.made.neighbour = *kubetest.Get(w.t, api.CoreV1().Services(s.Namespace), s.Name)
	if shown(&w.made.neighbour) == "" {
		w.report(newBreach("Progress", "the second cluster's Service has no address"))
	}
}

// target is what a Service has in the cloud. Fields are nil where it has nothing.
type target struct {
	balancer *simulator.LoadBalancerState
	listener *simulator.ListenerState
	pool     *simulator.PoolState
	ip       *simulator.FloatingIPState
	group    *simulator.SecurityGroupState
}

// disturb returns the objects of a Service, and notes that all Services on its load balancer may lose traffic. It
// returns false unless the Service has a listener with a pool.
func (w *world) disturb(name string) (target, bool) {
	n, s := w.network(), w.service(name)
	if s == nil {
		return target{}, false
	}
	var t target
	if t.balancer = n.balancer(currentID(s)); t.balancer == nil || w.foreign[t.balancer.ID] {
		return t, false
	}
	if t.listener = find(t.balancer.Listeners, func(l *simulator.ListenerState) bool { return holds(name, l) }); t.listener == nil {
		return t, false
	}
	t.pool, t.ip = poolOf(t.balancer, t.listener), n.floatingIPOf(t.balancer)
	t.group = find(n.Groups, func(g *simulator.SecurityGroupState) bool {
		return describedService(g.Description) == name && !w.foreign[g.ID]
	})
	for _, relative := range w.family(name) {
		w.record(relative).disturbed = true
	}
	return t, t.pool != nil
}

// hand SERVICE CHANGE changes or deletes an object of the Service in the cloud.
func (w *world) hand(args []string) {
	change := known(w, handChanges, args[1])
	if t, ok := w.disturb(args[0]); ok {
		change(w, t)
		w.restAfter(driftLimit)
	}
}

// driftLimit is the time within which the product promises to repair what a hand has changed.
const driftLimit = 90 * time.Second

var handChanges = map[string]func(w *world, t target){
	"delete-balancer": func(w *world, t target) {
		for _, vip := range packet.VIPs(t.balancer) {
			w.loseAddress(vip)
		}
		w.cloud.DeleteLoadBalancer(t.balancer.ID)
	},
	"delete-listener": func(w *world, t target) { w.cloud.DeleteLoadBalancerPart(t.listener.ID) },
	"delete-pool":     func(w *world, t target) { w.cloud.DeleteLoadBalancerPart(t.pool.ID) },
	"delete-members":  func(w *world, t target) { w.cloud.SetMembers(t.pool.ID) },
	"delete-monitor": func(w *world, t target) {
		if t.pool.Monitor != nil {
			w.cloud.DeleteLoadBalancerPart(t.pool.Monitor.ID)
		}
	},
	"add-member": func(w *world, t target) {
		w.serial++
		address := "10.0.99.1"
		if ipv6(t.balancer.VIPAddress) {
			address = "2001:db8:7::9901"
		}
		w.cloud.AddMember(t.pool.ID, simulator.Attributes{"address": address, "subnet_id": t.balancer.VIPSubnetID, "protocol_port": w.serial})
	},
	"open": func(w *world, t target) {
		if t.balancer.Provider != "ovn" {
			w.opened[holder(t.listener)] = time.Now()
			everybody := sourceRanges["all"]
			if ipv6(t.balancer.VIPAddress) {
				everybody = sourceRanges["all6"]
			}
			w.cloud.EditLoadBalancer(t.listener.ID, simulator.Attributes{"allowed_cidrs": []string{everybody}})
		}
	},
	"untag": func(w *world, t target) {
		w.cloud.EditLoadBalancer(t.balancer.ID, simulator.Attributes{"tags": []string{}})
	},
	"delete-ip": func(w *world, t target) {
		if t.ip != nil {
			w.loseAddress(t.ip.Address)
			w.call(http.MethodDelete, neutron+"floatingips/"+t.ip.ID, "")
		}
	},
	"detach-ip": func(w *world, t target) {
		if t.ip != nil {
			w.call(http.MethodPut, neutron+"floatingips/"+t.ip.ID, `{"floatingip": {"port_id": null}}`)
		}
	},
	"attach-ip": func(w *world, t target) {
		possible := !w.lacks.floatingIPs && slices.ContainsFunc(w.cloud.Port(t.balancer.VIPPortID).FixedIPs, func(ip simulator.FixedIPState) bool { return !ipv6(ip.Address) })
		if t.ip == nil && possible {
			ip := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: t.balancer.VIPPortID})
			w.foreign[ip.ID], w.opened[ip.Address] = true, time.Now()
			for _, s := range w.cluster().Services {
				r := w.record(key(&s))
				r.mayMove = r.mayMove || r.disturbed
			}
		}
	},
	"delete-rule": func(w *world, t target) {
		if t.group == nil {
			return
		}
		if rule := find(t.group.Rules, func(r *simulator.SecurityRuleState) bool { return r.Direction == "ingress" }); rule != nil {
			w.call(http.MethodDelete, neutron+"security-group-rules/"+rule.ID, "")
		}
	},
	"unbind-group": (*world).unbindGroup,
	"delete-group": func(w *world, t target) {
		if w.unbindGroup(t); t.group != nil {
			w.call(http.MethodDelete, neutron+"security-groups/"+t.group.ID, "")
		}
	},
}

func (w *world) unbindGroup(t target) {
	for _, port := range w.cloud.Ports() {
		if t.group != nil && slices.Contains(port.SecurityGroups, t.group.ID) {
			rest := slices.DeleteFunc(port.SecurityGroups, func(id string) bool { return id == t.group.ID })
			w.call(http.MethodPut, neutron+"ports/"+port.ID, fmt.Sprintf(`{"port": {"security_groups": %s}}`, must(json.Marshal(rest))))
		}
	}
}

// loseAddress notes that those who show an address cannot keep it.
func (w *world) loseAddress(address string) {
	for _, r := range w.records {
		r.mayMove = r.mayMove || r.address == address || r.address == "" && r.disturbed
	}
}

// router NODE delete-route|misroute|delete-pairs|add-pair
func (w *world) router(args []string) {
	node := find(w.cluster().Nodes, func(n *v1.Node) bool { return n.Name == args[0] })
	if node == nil {
		return
	}
	port := w.cloud.Port(w.servers[node.Name].PortIDs[0])
	others := slices.DeleteFunc(w.cloud.Router(w.cloud.RouterID).Routes, func(r simulator.RouteState) bool { return r.Destination == node.Spec.PodCIDR })
	foreignPair := func(p simulator.AddressPairState) bool { return p.IPAddress == foreignCIDR }
	known(w, map[string]func(){
		"delete-route": func() { w.cloud.SetRoutes(w.cloud.RouterID, others) },
		"misroute": func() {
			w.cloud.SetRoutes(w.cloud.RouterID, append(others, simulator.RouteState{Destination: node.Spec.PodCIDR, NextHop: strayHop}))
		},
		"delete-pairs": func() { w.cloud.SetAddressPairs(port.ID) },
		"add-pair": func() {
			if !port.PortSecurity {
				return
			}
			w.cloud.SetAddressPairs(port.ID, append(slices.DeleteFunc(port.AllowedAddressPairs, foreignPair), simulator.AddressPairState{IPAddress: foreignCIDR})...)
		},
	}, args[1])()
	w.unsteady[node.Name] = true
}

// break SERVICE balancer|listener|pool|member|amphora|next-change|next-create lets something end in ERROR.
func (w *world) breakOctavia(args []string) {
	t, ok := w.disturb(args[0])
	w.failures++
	if args[1] == "next-create" {
		w.cloud.FailLoadBalancerCreates(1)
		return
	}
	if !ok || t.balancer.ProvisioningStatus != "ACTIVE" {
		return
	}
	fail := func(id string) func() { return func() { w.cloud.SetLoadBalancerStatus(id, "ERROR") } }
	known(w, map[string]func(){
		"balancer": fail(t.balancer.ID), "listener": fail(t.listener.ID), "pool": fail(t.pool.ID),
		"member": func() {
			if len(t.pool.Members) > 0 {
				fail(t.pool.Members[0].ID)()
			}
		},
		"amphora": func() {
			if t.balancer.Provider != "ovn" {
				w.dead[t.balancer.ID] = true
				w.cloud.KillAmphora(t.balancer.ID)
			}
		},
		"next-change": func() { w.cloud.FailLoadBalancerChange(t.balancer.ID) },
	}, args[1])()
}

var (
	neutronQuotas = []string{"floatingip", "security_group", "security_group_rule", "port"}
	octaviaQuotas = []string{"load_balancer", "listener", "pool", "member"}
)

// quota RESOURCE lowers a quota to what is in use; quota lift ends all limits.
func (w *world) quota(args []string) {
	if args[0] == "lift" {
		w.liftQuotas()
		return
	}
	n := w.network()
	used := map[string]int{"floatingip": len(n.FloatingIPs), "load_balancer": len(n.Balancers)}
	for _, g := range n.Groups {
		if g.ProjectID == w.cloud.ProjectID() {
			used["security_group"]++
			used["security_group_rule"] += len(g.Rules)
		}
	}
	for _, p := range n.Ports {
		if p.ProjectID == w.cloud.ProjectID() {
			used["port"]++
		}
	}
	for _, b := range n.Balancers {
		used["listener"] += len(b.Listeners)
		used["pool"] += len(b.Pools)
		for _, p := range b.Pools {
			used["member"] += len(p.Members)
		}
	}
	w.setQuota(args[0], known(w, used, args[0]))
	w.limited = true
}

func (w *world) liftQuotas() {
	for _, resource := range slices.Concat(neutronQuotas, octaviaQuotas) {
		w.setQuota(resource, -1)
	}
	if w.limited {
		w.limited = false
		w.restAfter(6 * time.Minute) // its longest pause is five
	}
}

func (w *world) setQuota(resource string, limit int) {
	if slices.Contains(octaviaQuotas, resource) {
		w.cloud.SetLoadBalancerQuota("", resource, limit)
	} else {
		w.cloud.SetQuota("", resource, limit)
	}
}
