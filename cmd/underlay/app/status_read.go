package app

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/nodeidentity"
	"underlay/internal/tool/connect"
	"underlay/pkg/explain"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
)

// podNetwork is what carries the packets of pods.
type podNetwork struct {
	routeFix explain.RouteCommands
	ports    []neutron.Port
	disabled []string
	routers  []neutron.RouterState
	// present are the routes of all routers, or those that the ports allow.
	present []routes.Route
}

// nodeStatuses returns the routes for all pod CIDRs, on the router of cloud.conf or else on the
// routers of the project. With an error, it returns what could be read.
func nodeStatuses(ctx context.Context, s *connect.Cluster) ([]nodeStatus, error) {
	all := []nodeStatus{}
	if len(s.Nodes) == 0 {
		return all, nil
	}
	network, err := &podNetwork{}, s.NoLogin
	if err == nil {
		err = network.read(ctx, s)
	}
	for _, node := range s.Nodes {
		cidrs := node.Spec.PodCIDRs
		if len(cidrs) == 0 {
			cidrs = []string{node.Spec.PodCIDR}
		}
		for _, cidr := range cidrs {
			one := network.statusOf(node, cidr)
			if err != nil && !one.OK && one.Mark == "" {
				one.NextHop = statusUnknown
			}
			all = append(all, one)
		}
	}
	slices.SortStableFunc(all, func(x, y nodeStatus) int { return strings.Compare(x.Node, y.Node) })
	return all, err
}

func (n *podNetwork) read(ctx context.Context, s *connect.Cluster) (err error) {
	if n.ports, err = s.Cloud.Ports(ctx, time.Minute); err != nil {
		return fmt.Errorf("list ports: %w", err)
	}
	ids := []string{s.Config.Route.RouterID}
	if s.Config.Route.AddressPairsOnly {
		ids, n.present = nil, directRoutes(n.ports)
	} else if ids[0] == "" {
		if ids, err = routersNear(ctx, s.Cloud, n.ports); err != nil {
			return err
		}
	}
	for _, id := range ids {
		router, err := s.Cloud.RouterState(ctx, id)
		if errors.Is(err, cloud.ErrNotFound) {
			continue
		} else if err != nil {
			return fmt.Errorf("read router %s: %w", id, err)
		}
		n.routers, n.present = append(n.routers, router), append(n.present, staticRoutes(&router)...)
	}
	n.routeFix = explain.RouteCommandsFor(ctx, s.Cloud)
	if n.disabled, err = s.Cloud.DisabledPorts(ctx); err != nil {
		return fmt.Errorf("list ports: %w", err)
	}
	return nil
}

func (n *podNetwork) statusOf(node *v1.Node, cidr string) nodeStatus {
	one, own := nodeStatus{Node: node.Name, Ready: isReady(node), CIDR: cidr}, explain.AddressesOf(node, n.ports)
	if one.NextHop, one.OK = explain.RouteTo(cidr, own, n.present); !one.OK {
		return one
	}
	prefix, _ := netip.ParsePrefix(cidr) // it has a route
	for i := range n.routers {
		if _, leads := explain.RouteTo(cidr, own, staticRoutes(&n.routers[i])); leads && one.Mark == "" {
			one.Mark, one.Fault = routeFault(&n.routers[i], prefix.Masked(), own, n.routeFix)
		}
	}
	if port := n.portAt(node, one.NextHop); port != nil && one.Mark == "" {
		one.Mark, one.Fault = portFault(port, prefix.Masked(), n.disabled)
	}
	one.OK = one.Mark == ""
	return one
}

// portAt returns the port of the node's server that has the address, or nil. Other networks may have the same address.
func (n *podNetwork) portAt(node *v1.Node, address string) *neutron.Port {
	id := nodeidentity.Of(node)
	for i := range n.ports {
		port := &n.ports[i]
		if port.DeviceID != "" && (port.DeviceID == id.FromProviderID || slices.Contains(id.FromSystemUUID, port.DeviceID)) && slices.Contains(port.Addresses(), address) {
			return port
		}
	}
	return nil
}

func staticRoutes(r *neutron.RouterState) []routes.Route {
	all := make([]routes.Route, len(r.Routes))
	for i, route := range r.Routes {
		all[i] = routes.Route(route)
	}
	return all
}

// directRoutes returns a route for each CIDR that a port allows. A network plugin that routes between the nodes needs
// nothing else from the cloud.
func directRoutes(ports []routes.Port) []routes.Route {
	var all []routes.Route
	for _, port := range ports {
		for _, pair := range port.AddressPairs {
			for _, fixed := range port.FixedIPs {
				all = append(all, routes.Route{Destination: pair.IPAddress, NextHop: fixed.Address})
			}
		}
	}
	return all
}

// routersNear returns the routers on the subnets of the project's ports. An administrator also sees
// routers of other projects.
func routersNear(ctx context.Context, client *openstack.Client, ports []routes.Port) ([]string, error) {
	var subnets []string
	for _, port := range ports {
		for _, ip := range port.FixedIPs {
			subnets = append(subnets, ip.SubnetID)
		}
	}
	slices.Sort(subnets)
	ids, err := client.RoutersOn(ctx, slices.Compact(subnets))
	if err != nil {
		return nil, fmt.Errorf("find the routers of the project: %w", err)
	}
	return ids, nil
}
