package explore

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/cloudtest"
	simulator "underlay/sandbox/openstack"
)

// setup is what the first step of a history chooses. The steps configure and open-nodes change some of it later.
type setup struct {
	// cloud.conf
	ovn      bool   // the provider is ovn, not amphora
	groups   bool   // manage-security-groups
	monitors bool   // create-monitor
	internal bool   // internal-lb
	subnet   string // subnet-id, as a key of subnetCIDRs
	method   string // lb-method
	limit    string // max-member-nodes

	// The cloud
	dual      bool // nodes and pods have IPv6 addresses too, and those of nodes are global
	second    bool // the router has a second network
	split     bool // odd nodes are in the second network
	open      bool // the nodes' own group admits everybody
	unsecured bool // the nodes' ports have no port security
	exposed   bool // the nodes have floating IPs
	lacks     lacks

	// The cluster
	nodes     int  // how many it starts with
	zones     int  // how many zones they are spread over
	neighbour bool // a second cluster of the same name has a Service in the project
	gates     bool // pods of a Service without NodePorts have a readiness gate
	lag       bool // watches are late
	occm      bool // openstack-cloud-controller-manager has run until now, and the product has yet to start
}

// lacks are the APIs that the cloud does not have.
type lacks struct{ octavia, barbican, groups, floatingIPs bool }

// maxShared is max-shared-lb.
const maxShared = 3

// subnetCIDRs are the project's subnets, by their words in a history.
var subnetCIDRs = map[string]string{"nodes": "10.0.0.0/16", "nodes6": "2001:db8:7::/64", "second": "10.5.0.0/16", "second6": "2001:db8:5::/64"}

// choose reads the first step.
func (w *world) choose(words []string) {
	switches := map[string]*bool{
		"amphora": new(bool), "ovn": &w.ovn, "groups": &w.groups, "monitors": &w.monitors,
		"dual": &w.dual, "second": &w.second, "split": &w.split, "open": &w.open, "unsecured": &w.unsecured, "exposed": &w.exposed,
		"no-octavia": &w.lacks.octavia, "no-barbican": &w.lacks.barbican, "no-groups": &w.lacks.groups, "no-floating-ips": &w.lacks.floatingIPs,
		"neighbour": &w.neighbour, "gates": &w.gates, "lag": &w.lag, "occm": &w.occm,
	}
	w.nodes, w.zones = 2, 1
	for _, word := range words {
		switch name, value, _ := strings.Cut(word, "="); name {
		case "nodes":
			w.nodes = number(value)
		case "zones":
			w.zones = number(value)
		case "limit":
			w.limit = value
		default:
			*known(w, switches, word) = true
		}
	}
	w.second = w.second || w.split
	w.exposed = w.exposed && !w.lacks.floatingIPs
	w.open = w.open || !w.groups
	w.unsecured = w.unsecured || w.lacks.groups
}

// buildCloud makes the networks and their router.
func (w *world) buildCloud() {
	w.cloud = &cloudtest.Cloud{Cloud: simulator.New(simulator.Options{Zones: zones})}
	c := w.cloud
	c.Nodes = c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: w.perFamily(subnetCIDRs["nodes"], subnetCIDRs["nodes6"])})
	c.External = c.AddNetwork(simulator.NetworkSpec{Name: "public", Subnets: w.perFamily("203.0.113.0/24", "2001:db8:e::/64"), External: true})
	if w.second {
		w.secondNetwork = c.AddNetwork(simulator.NetworkSpec{Name: "second", Subnets: w.perFamily(subnetCIDRs["second"], subnetCIDRs["second6"])})
	}
	subnets := slices.Concat(c.Nodes.SubnetIDs, w.secondNetwork.SubnetIDs)
	c.RouterID = c.AddRouter(simulator.RouterSpec{Name: "router", SubnetIDs: subnets, ExternalNetworkID: c.External.ID})
	if w.open {
		w.admitEverybody()
	}
}

// removeAPIs takes away what the cloud lacks.
func (w *world) removeAPIs() {
	if w.lacks.groups {
		w.cloud.SetExtension("security-group", false)
		w.cloud.SetExtension("stateful-security-group", false)
		w.cloud.SetExtension("allowed-address-pairs", false)
	}
	if w.lacks.floatingIPs { // one extension has them and the routers
		w.cloud.SetExtension("router", false)
	}
	w.cloud.SetInCatalog("load-balancer", !w.lacks.octavia)
	w.cloud.SetInCatalog("key-manager", !w.lacks.barbican)
}

// perFamily returns the values for the IP families that the world has.
func (w *world) perFamily(ipv4, ipv6 string) []string {
	if w.dual {
		return []string{ipv4, ipv6}
	}
	return []string{ipv4}
}

// findSubnet returns the first subnet that matches, or the zero value.
func (w *world) findSubnet(is func(*simulator.SubnetState) bool) simulator.SubnetState {
	for _, network := range w.cloud.Networks() {
		if subnet := find(network.Subnets, is); subnet != nil {
			return *subnet
		}
	}
	return simulator.SubnetState{}
}

// subnetID returns the ID for a key of subnetCIDRs, or "" if the world has no such subnet.
func (w *world) subnetID(word string) string {
	return w.findSubnet(func(s *simulator.SubnetState) bool { return s.CIDR == subnetCIDRs[word] }).ID
}

// bootNode boots the server of the node with this number.
func (w *world) bootNode(name string, i int, zone string) simulator.Server {
	network := w.cloud.Nodes
	if w.split && i%2 == 1 {
		network = w.secondNetwork
	}
	server := w.cloud.AddServer(simulator.ServerSpec{Name: name, Zone: zone, Networks: []simulator.NIC{{NetworkID: network.ID}}})
	if w.unsecured {
		w.cloud.SetPortSecurity(server.PortIDs[0], false)
	}
	if w.exposed {
		w.foreign[w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: server.PortIDs[0]}).ID] = true
	}
	return server
}

// open-nodes lets the nodes' own group admit everybody.
func (w *world) openNodes([]string) {
	if w.open {
		return
	}
	w.open = true
	w.admitEverybody()
	w.nodesOpened = time.Now()
}

func (w *world) admitEverybody() {
	for _, cidr := range w.perFamily("0.0.0.0/0", "::/0") {
		w.cloud.AllowIngress(simulator.IngressSpec{From: netip.MustParsePrefix(cidr)})
	}
}

// cloudConf returns the sections of cloud.conf after [Global].
func (w *world) cloudConf() []string {
	lines := []string{
		"[LoadBalancer]", fmt.Sprint("max-shared-lb=", maxShared), fmt.Sprint("manage-security-groups=", w.groups),
		fmt.Sprint("create-monitor=", w.monitors), fmt.Sprint("internal-lb=", w.internal),
	}
	if id := w.subnetID(w.subnet); id != "" {
		lines = append(lines, "subnet-id="+id)
	}
	if w.limit != "" {
		lines = append(lines, "max-member-nodes="+w.limit)
	}
	if w.ovn {
		lines = append(lines, "lb-provider=ovn")
	} else if w.method != "" {
		lines = append(lines, "lb-method="+w.method)
	}
	if w.hasRoutes() {
		lines = append(lines, "[Route]")
	}
	return lines
}

// hasRoutes reports whether the product routes the pods.
func (w *world) hasRoutes() bool { return !w.lacks.floatingIPs }

// configure KEY[=VALUE] changes cloud.conf, and restarts the process if one runs.
func (w *world) configure(args []string) {
	name, value, _ := strings.Cut(args[0], "=")
	wasInternal := w.internal
	known(w, map[string]func(){
		"groups":   func() { w.groups = value == "true" },
		"monitor":  func() { w.monitors = value == "true" },
		"internal": func() { w.internal = value == "true" },
		"subnet":   func() { w.subnet = value },
		"method":   func() { w.method = value },
		"limit":    func() { w.limit = value },
		"provider": func() {
			w.ovn = value == "ovn"
			w.mixedProviders = true
		},
	}, name)()
	if !w.groups {
		w.openNodes(nil) // nothing else lets new load balancers in
	}
	for _, r := range w.records {
		r.edited = append(r.edited, name)
		r.mayMove = r.mayMove || w.internal != wasInternal
	}
	if w.process != nil {
		w.restart(nil)
	}
}

// onOVN reports whether the load balancer that a Service has, or would get, is one of the provider ovn.
func (w *world) onOVN(s *v1.Service) bool {
	if !w.mixedProviders || s == nil {
		return w.ovn
	}
	n := w.network()
	if b := cmp.Or(n.balancer(w.record(key(s)).shares), w.home(n, s)); b != nil {
		return b.Provider == "ovn"
	}
	return w.ovn
}

// nodesAdmitAll reports whether a managed group cannot keep any client from the nodes.
func (w *world) nodesAdmitAll() bool { return w.open || w.unsecured }

// cannotRestrict reports whether neither the provider nor the nodes' groups can keep clients from a Service.
func (w *world) cannotRestrict(s *v1.Service) bool {
	return w.lacks.groups || w.nodesAdmitAll() && w.onOVN(s)
}
