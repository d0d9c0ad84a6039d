package app

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"

	"github.com/fatih/color"
	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
	"underlay/pkg/explain"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/routes"
)

// fault is why something drops packets although it exists.
type fault struct {
	Cause string `json:"cause"`
	// Fix is a command, or "" if `underlay explain` has to find it.
	Fix text.Command `json:"fix,omitempty"`
}

// outage is a fault with the Services and nodes that it affects.
type outage struct {
	fault
	Affects []string `json:"affects"`
}

func isOff(adminUp *bool) bool { return adminUp != nil && !*adminUp }

func disabledRouter(r *neutron.RouterState) fault {
	return fault{"router " + cmp.Or(r.Name, r.ID) + " is disabled", text.Commandf("openstack router set --enable %s", r.ID)}
}

// faultsOf returns why a Service, or some of its ports, do not serve.
func (b *balancerState) faultsOf(ctx context.Context, service *v1.Service, h explain.Holding) []fault {
	switch {
	case service.DeletionTimestamp != nil:
		return nil
	case h.Balancer == nil && len(service.Status.LoadBalancer.Ingress) > 0:
		return []fault{{Cause: "the Service shows an address, but has no load balancer"}}
	case h.Balancer == nil || h.Balancer.Provisioning.Pending():
		return nil
	case isOff(h.Balancer.AdminUp):
		return []fault{{"load balancer " + h.Balancer.ID + " is disabled", text.Commandf("openstack loadbalancer set --enable %s", h.Balancer.ID)}}
	}
	all := b.addressFaults(ctx, service, h.Balancer)
	for _, port := range service.Spec.Ports {
		key := tree.Key{Transport: tree.Protocol(cmp.Or(port.Protocol, v1.ProtocolTCP)), Port: int(port.Port)}
		at := slices.IndexFunc(h.Listeners, func(l tree.Listener) bool { return l.Key() == key })
		if at < 0 {
			all = append(all, fault{Cause: key.String() + " has no listener"})
		} else if f := listenerFault(&h.Listeners[at], b.unread[h.Balancer.ID] == nil); f.Cause != "" {
			all = append(all, f)
		}
	}
	return all
}

func listenerFault(l *tree.Listener, membersRead bool) fault {
	key := l.Key().String()
	switch {
	case isOff(l.Settings.AdminUp):
		return fault{"listener " + key + " is disabled", text.Commandf("openstack loadbalancer listener set --enable %s", l.ID)}
	case l.Pool == nil:
		return fault{Cause: "listener " + key + " has no pool"}
	case isOff(l.Pool.Settings.AdminUp):
		return fault{"the pool of " + key + " is disabled", text.Commandf("openstack loadbalancer pool set --enable %s", l.Pool.ID)}
	case membersRead && !slices.ContainsFunc(l.Pool.Members, isHealthy):
		return fault{Cause: key + " has no healthy member"}
	}
	return fault{}
}

func isHealthy(m tree.Member) bool {
	return m.Provisioning != tree.Failed && (m.Operating == tree.Online || m.Operating == tree.NoMonitor)
}

// addressFaults checks that each address of the Service leads to the load balancer.
func (b *balancerState) addressFaults(ctx context.Context, service *v1.Service, balancer *tree.Balancer) (all []fault) {
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		address := cmp.Or(ingress.IP, spec.ShownAddress(service), addressInName(ingress.Hostname))
		if address == "" || balancer.HasVIP(address) || !b.addressesRead {
			continue
		}
		at := slices.IndexFunc(b.FloatingIPs, func(ip tree.FloatingIP) bool { return ip.Address == address })
		switch {
		case at < 0 && !slices.ContainsFunc(b.Balancers, func(own tree.Balancer) bool { return own.ID == balancer.ID }):
			// Both belong to another project.
		case at < 0:
			all = append(all, fault{Cause: "floating IP " + address + " does not exist in the project"})
		case b.FloatingIPs[at].PortID != balancer.Public().PortID:
			all = append(all, fault{Cause: "floating IP " + address + " is not on the load balancer"})
		default:
			all = append(all, b.routerFaults(ctx, balancer.Public().SubnetID, b.FloatingIPs[at].NetworkID)...)
		}
	}
	return all
}

// addressInName returns the IP address in a name such as 203.0.113.7.nip.io, or "". Only the name has the address of
// a Service that has lost its annotations.
func addressInName(hostname string) string {
	labels := strings.SplitN(hostname, ".", 5)
	address, err := netip.ParseAddr(strings.Join(labels[:min(len(labels), 4)], "."))
	if err != nil {
		return ""
	}
	return address.String()
}

// routerFaults checks the routers between a subnet and an external network. It reads those of a subnet once. What it
// cannot read is no fault: the router may be another project's.
func (b *balancerState) routerFaults(ctx context.Context, subnetID, networkID string) (all []fault) {
	if _, read := b.routers[subnetID]; !read {
		b.routers[subnetID] = nil
		ids, _ := b.cloud.RoutersOn(ctx, []string{subnetID})
		for _, id := range ids {
			if r, err := b.cloud.RouterState(ctx, id); err == nil {
				b.routers[subnetID] = append(b.routers[subnetID], &r)
			}
		}
	}
	for _, r := range b.routers[subnetID] {
		if r.GatewayNetworkID == networkID && !r.Disabled {
			return nil
		} else if r.GatewayNetworkID == networkID {
			all = append(all, disabledRouter(r))
		}
	}
	return all
}

// routeFault returns why packets for a pod CIDR do not arrive although the router has its route, with a word for the table.
func routeFault(r *neutron.RouterState, cidr netip.Prefix, own map[netip.Addr]bool, fix explain.RouteCommands) (string, fault) {
	if r.Disabled {
		return "router disabled", disabledRouter(r)
	}
	for _, route := range r.Routes {
		to, err := netip.ParsePrefix(route.Destination)
		hop, _ := netip.ParseAddr(route.NextHop) // an invalid one is not the node's
		if err == nil && to.Bits() >= cidr.Bits() && cidr.Contains(to.Addr()) && !own[hop.Unmap()] {
			return "shadowed", fault{
				"the router sends " + route.Destination + " to " + route.NextHop,
				fix.Remove(r.ID, route),
			}
		}
	}
	return "", fault{}
}

// portFault is routeFault for the port of the next hop.
func portFault(port *neutron.Port, cidr netip.Prefix, disabled []string) (string, fault) {
	switch {
	case slices.Contains(disabled, port.ID):
		return "port disabled", fault{"port " + port.ID + " is disabled", text.Commandf("openstack port set --enable %s", port.ID)}
	case port.PortSecurity && !routes.CoveredBy(port.AddressPairs, cidr):
		return "no address pair", fault{
			"port " + port.ID + " does not allow " + cidr.String(), text.Commandf("openstack port set --allowed-address ip-address=%s %s", cidr, port.ID),
		}
	}
	return "", fault{}
}

// outagesOf lists each fault once.
func outagesOf(services []serviceStatus, nodes []nodeStatus) []outage {
	all := []outage{}
	add := func(f fault, object string) {
		at := slices.IndexFunc(all, func(o outage) bool { return o.fault == f })
		if at < 0 {
			at, all = len(all), append(all, outage{fault: f})
		}
		if !slices.Contains(all[at].Affects, object) {
			all[at].Affects = append(all[at].Affects, object)
		}
	}
	for i := range services {
		for _, f := range services[i].Faults {
			add(f, "service/"+services[i].Service)
		}
	}
	for _, n := range nodes {
		if n.Fault != (fault{}) {
			add(n.Fault, "node/"+n.Node)
		}
	}
	return all
}

// showOutages prints each with its fix.
func showOutages(out io.Writer, p *report.Page, all []outage, target connect.Options) {
	const named = 4
	if len(all) > 0 {
		report.Line(out, "\n%s", p.Paint("Not serving", color.FgRed, color.Bold))
	}
	for _, o := range all {
		affects := strings.Join(o.Affects[:min(len(o.Affects), named)], ", ")
		if len(o.Affects) > named {
			affects += fmt.Sprintf(" and %d more", len(o.Affects)-named)
		}
		p.Hang(out, "  ", affects+": "+o.Cause)
		p.Command(out, "    ", target.Suggest(cmp.Or(o.Fix, text.Commandf("underlay explain %s", o.Affects[0]))))
	}
}
