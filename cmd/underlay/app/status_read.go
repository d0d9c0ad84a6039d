package app

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"underlay/pkg/explain"
	"underlay/pkg/routes"
)

// nodeStatuses returns the routes for all pod CIDRs, on the router of cloud.conf or else on the
// routers of the project. With an error, it returns what could be read.
func nodeStatuses(ctx context.Context, s *clusterState) ([]nodeStatus, error) {
	all := []nodeStatus{}
	if len(s.nodes) == 0 {
		return all, nil
	}
	var present []routes.Route
	var err error
	if !s.config.Route.AddressPairsOnly {
		var routers []routes.Router
		routers, err = findRouters(ctx, s.cloud, s.config.Route.RouterID)
		for _, router := range routers {
			present = append(present, router.Routes...)
		}
	}
	var ports []routes.Port
	if err == nil {
		if ports, err = s.cloud.Ports(ctx, time.Minute); err != nil {
			err = fmt.Errorf("list ports: %w", err)
		}
	}
	if s.config.Route.AddressPairsOnly {
		present = directRoutes(ports)
	}
	for _, node := range s.nodes {
		own := explain.AddressesOf(node, ports)
		cidrs := node.Spec.PodCIDRs
		if len(cidrs) == 0 {
			cidrs = []string{node.Spec.PodCIDR}
		}
		for _, cidr := range cidrs {
			one := nodeStatus{Node: node.Name, Ready: isReady(node), CIDR: cidr}
			if one.NextHop, one.OK = explain.RouteTo(cidr, own, present); err != nil && !one.OK {
				one.NextHop = statusUnknown
			}
			all = append(all, one)
		}
	}
	slices.SortStableFunc(all, func(x, y nodeStatus) int { return strings.Compare(x.Node, y.Node) })
	return all, err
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
