package plan_test

import (
	"slices"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

var (
	blue = owner.Cluster{Name: "blue", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}
	web  = owner.Service{Namespace: "shop", Name: "web", UID: "5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b2"}
	api  = owner.Service{Namespace: "shop", Name: "api", UID: "8f1f0a52-9c0e-4c0e-8a59-6a7d3a4f9b10"}
)

// intent is a Service in a few words.
type intent struct {
	service  owner.Service
	ports    []wantedPort
	nodes    []string // addresses; weight 0 after a "-"
	external bool
	address  string
	groups   bool
	keep     bool
	stepwise bool
	serial   bool
	gone     bool
	provider string
	shared   string
	vipPort  string
	portText *string
	old      bool // an API without tags
}

type wantedPort struct {
	port, nodePort int
	listener, pool tree.Protocol
	monitor        string // type, "" for none
	health         int    // monitor port
	cidrs          []string
	headers        map[string]string
	sticky         bool
}

func (in *intent) desired() tree.Desired {
	name := blue.BalancerName(in.service)
	d := tree.Desired{
		Cluster: blue, Service: in.service, BalancerName: name, Gone: in.gone,
		Capabilities: tree.Capabilities{Version: tree.Version{Major: 2, Minor: 27}, Provider: in.provider},
		Shared:       in.shared, KeepFloatingIP: in.keep, CascadeDelete: !in.stepwise, Serial: in.serial,
	}
	if in.old {
		d.Capabilities.Version.Minor = 0
	}
	if in.gone {
		d.Balancer.VIP.PortID = in.vipPort
		return d
	}
	d.Balancer = tree.Balancer{
		Name: name, Description: blue.BalancerDescription(in.service), VIP: tree.VIP{SubnetID: "subnet", PortID: in.vipPort},
		Listeners: []tree.Listener{},
	}
	for i, p := range in.ports {
		d.Balancer.Listeners = append(d.Balancer.Listeners, in.listener(i, p))
	}
	sortParts(&d.Balancer)
	d.PortDescription = in.portText
	if in.external {
		d.FloatingIP = &tree.DesiredFloatingIP{NetworkID: "public", Address: in.address,
			Description: owner.WithKeepRequest(blue.FloatingIPDescription(in.service), d.KeepFloatingIP)}
	}
	if in.groups {
		d.SecurityGroup = in.group()
	}
	return d
}

func (in *intent) listener(i int, p wantedPort) tree.Listener {
	name := blue.BalancerName(in.service)
	l := tree.Listener{
		Name: owner.PartName("listener", i, name), Protocol: p.listener, Port: p.port,
		Settings: tree.ListenerSettings{ConnectionLimit: new(-1), AllowedCIDRs: p.cidrs, InsertHeaders: p.headers},
	}
	var tags []string
	if !in.old {
		tags = []string{name}
	}
	l.Tags = tags
	if p.listener == tree.Prometheus {
		return l
	}
	pool := &tree.Pool{Name: owner.PartName("pool", i, name), Tags: tags, Protocol: p.pool,
		Settings: tree.PoolSettings{Method: new("ROUND_ROBIN"), Persistence: &tree.Persistence{}}, Members: []tree.Member{}}
	if p.sticky {
		pool.Settings.Persistence = &tree.Persistence{Type: "SOURCE_IP"}
	}
	for _, node := range in.nodes {
		weight := 1
		if node[0] == '-' {
			node, weight = node[1:], 0
		}
		m := tree.Member{Target: tree.Target{Address: node, Port: p.nodePort}, Name: "node-" + node, SubnetID: new("subnet"), Weight: &weight}
		if p.nodePort == 0 {
			continue // a Service without NodePorts has empty pools
		}
		if in.provider != tree.OVN {
			m.MonitorPort = new(p.health)
		}
		pool.Members = append(pool.Members, m)
	}
	if p.monitor != "" {
		pool.Monitor = &tree.Monitor{Name: owner.PartName("monitor", i, name), Type: p.monitor,
			Delay: new(5), Timeout: new(3), MaxRetries: new(1), MaxRetriesDown: new(3)}
		if p.monitor == "HTTP" {
			pool.Monitor.HTTPMethod, pool.Monitor.URLPath, pool.Monitor.ExpectedCodes = new("GET"), new("/healthz"), new("200")
		}
	}
	l.Pool = pool
	return l
}

func (in *intent) group() *tree.DesiredSecurityGroup {
	g := &tree.DesiredSecurityGroup{Name: owner.SecurityGroupName(in.service), Description: blue.SecurityGroupDescription(in.service),
		Rules: []neutron.RuleMatch{}, PortIDs: []string{}}
	for _, p := range in.ports {
		if p.nodePort == 0 {
			continue
		}
		g.Rules = append(g.Rules, ingress(p.nodePort))
	}
	slices.SortFunc(g.Rules, func(x, y neutron.RuleMatch) int { return x.PortMin - y.PortMin })
	g.Rules = slices.Compact(g.Rules)
	for _, node := range in.nodes {
		if node[0] != '-' {
			g.PortIDs = append(g.PortIDs, "port-"+node)
		}
	}
	slices.Sort(g.PortIDs)
	return g
}

func ingress(port int) neutron.RuleMatch {
	return neutron.RuleMatch{Direction: "ingress", EtherType: "IPv4", Protocol: "tcp", PortMin: port, PortMax: port, RemotePrefix: "10.0.1.0/24"}
}

// nodes are the addresses of three nodes, each with its port.
var nodes = []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}

// newCloudModel has the nodes' ports, and things of other people.
func newCloudModel() *cloudModel {
	w := &cloudModel{}
	for _, node := range nodes {
		w.ports = append(w.ports, neutron.Port{ID: "port-" + node, Name: "node", PortSecurity: true, SecurityGroupIDs: []string{"default"}})
	}
	w.ports = append(w.ports, neutron.Port{ID: "port-users", Name: "made-by-user", PortSecurity: true, SecurityGroupIDs: []string{}})
	green := owner.Cluster{Name: "blue", UID: "another"}
	w.balancers = []tree.Balancer{{
		ID: "lb-green", Name: green.BalancerName(web), Tags: []string{green.Tag(), green.BalancerName(web)}, Provisioning: tree.Active,
		VIP: tree.VIP{Address: "10.0.1.200", PortID: "vip-green"},
		Listeners: []tree.Listener{{ID: "l-green", Name: owner.PartName("listener", 0, green.BalancerName(web)), Tags: []string{green.BalancerName(web)},
			Protocol: tree.TCP, Port: 80, Pool: &tree.Pool{ID: "p-green", ListenerIDs: []string{"l-green"}, Members: []tree.Member{}}}},
	}}
	w.addresses = []tree.FloatingIP{
		{ID: "fip-green", Address: "203.0.113.1", NetworkID: "public", PortID: "vip-green", FixedIP: "10.0.1.200", Description: green.FloatingIPDescription(web)},
		{ID: "fip-users", Address: "203.0.113.2", NetworkID: "public", Description: "mine"},
		{ID: "fip-idle", Address: "203.0.113.3", NetworkID: "public", Description: green.FloatingIPDescription(web)},
	}
	w.groups = []neutron.SecurityGroup{{ID: "default", Name: "default"}}
	return w
}
