package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/explain"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/routes"
)

// balancerState has all load balancers of the project with their listeners. Members are read only
// for load balancers that are shown.
type balancerState struct {
	balancers []tree.Balancer
	listeners []tree.Listener
	members   map[string]map[string][]tree.Member // by load balancer, then pool
}

// serviceStatuses returns the status of all Services with load balancers.
func (o *clusterOptions) serviceStatuses(ctx context.Context, s *clusterState) ([]serviceStatus, error) {
	if len(s.balancedServices()) == 0 {
		return []serviceStatus{}, nil
	}
	b, unlisted := readBalancerState(ctx, s)
	all, err := o.serviceStatusesOn(ctx, s, b)
	return all, errors.Join(unlisted, err)
}

// serviceStatusesOn is serviceStatuses with the lists already read. It makes one call
// for each load balancer; b is nil if they could not be listed. With an error, it returns what could be read.
func (o *clusterOptions) serviceStatusesOn(ctx context.Context, s *clusterState, b *balancerState) (all []serviceStatus, err error) {
	all = []serviceStatus{}
	for _, service := range s.balancedServices() {
		one := serviceStatus{Service: service.Namespace + "/" + service.Name, Addresses: addressesOf(service), Listeners: []string{}}
		who := owner.Service{Namespace: service.Namespace, Name: service.Name, UID: string(service.UID)}
		if b == nil {
			one.Provisioning = statusUnknown
		} else if found := explain.FindBalancer(b.balancers, service, owner.Cluster{Name: o.clusterName, UID: s.uid}); found != nil {
			unread := b.read(ctx, s.cloud, found)
			b.describe(&one, found, serviceNameOn(found, who, owner.Cluster{Name: o.clusterName}.BalancerName(who)))
			if unread != nil {
				one.Operating, err = statusUnknown, errors.Join(err, unread)
			}
		}
		all = append(all, one)
	}
	slices.SortFunc(all, func(x, y serviceStatus) int { return strings.Compare(x.Service, y.Service) })
	return all, err
}

// balancedServices are the Services that want a load balancer of the controller manager.
func (s *clusterState) balancedServices() []*v1.Service {
	return slices.DeleteFunc(slices.Clone(s.services), func(service *v1.Service) bool {
		return service.Spec.Type != v1.ServiceTypeLoadBalancer || service.Spec.LoadBalancerClass != nil || !s.config.LoadBalancer.Enabled
	})
}

// readBalancerState makes two list calls. It returns nil for a cluster that does not use Octavia.
func readBalancerState(ctx context.Context, s *clusterState) (*balancerState, error) {
	if !s.config.LoadBalancer.Enabled {
		return nil, nil
	}
	c, b := s.cloud, &balancerState{members: map[string]map[string][]tree.Member{}}
	var err error
	if b.balancers, err = c.LoadBalancers(ctx, loadbalancer.BalancerQuery{}); err != nil {
		if unlessAbsent(err) == nil && len(s.balancedServices()) == 0 {
			return nil, nil
		}
		return nil, fmt.Errorf("list load balancers: %w", err)
	}
	if b.listeners, err = c.Listeners(ctx, ""); err != nil {
		return nil, fmt.Errorf("list listeners: %w", err)
	}
	return b, nil
}

func addressesOf(service *v1.Service) []string {
	addresses := []string{}
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		addresses = append(addresses, cmp.Or(ingress.Hostname, ingress.IP))
	}
	return addresses
}

func (b *balancerState) read(ctx context.Context, c loadbalancer.Balancers, of *tree.Balancer) error {
	if b.members[of.ID] != nil {
		return nil
	}
	members, err := c.StatusMembers(ctx, of.ID)
	if err != nil && !errors.Is(err, cloud.ErrNotFound) {
		return fmt.Errorf("read the status of load balancer %s: %w", of.ID, err)
	}
	b.members[of.ID] = members
	return nil
}

// serviceNameOn returns the name by which the load balancer refers to the Service. It contains the
// name of the cluster, which may have been another one when it was created.
func serviceNameOn(b *tree.Balancer, who owner.Service, name string) string {
	known := append(slices.Clone(b.Tags), b.Name)
	if slices.Contains(known, name) {
		return name
	}
	for _, other := range known {
		if strings.HasPrefix(other, owner.ServicePrefix) && strings.HasSuffix(other, "_"+who.Namespace+"_"+who.Name) {
			return other
		}
	}
	return name
}

// describe sets the fields from the load balancer and the listeners of the Service.
func (b *balancerState) describe(one *serviceStatus, of *tree.Balancer, name string) {
	one.Balancer, one.Provisioning, one.Operating = of.ID, string(of.Provisioning), string(of.Operating)
	var keys []tree.Key
	for i := range b.listeners {
		l := &b.listeners[i]
		marked := slices.Contains(l.Tags, name) || strings.HasSuffix(l.Name, "_"+name)
		if l.BalancerID != of.ID || !marked && (of.Name != name || hasServiceName(l)) {
			continue
		}
		keys = append(keys, l.Key())
		if l.Pool == nil {
			continue
		}
		for _, m := range b.members[of.ID][l.Pool.ID] {
			one.Members++
			if m.Operating == tree.Online || m.Operating == tree.NoMonitor {
				one.Healthy++
			}
		}
	}
	slices.SortFunc(keys, tree.Key.Compare)
	for _, key := range keys {
		one.Listeners = append(one.Listeners, key.String())
	}
}

// hasServiceName reports whether the name or the tags of the listener name its Service.
func hasServiceName(l *tree.Listener) bool {
	return strings.Contains(l.Name, "_"+owner.ServicePrefix) ||
		slices.ContainsFunc(l.Tags, func(tag string) bool { return strings.HasPrefix(tag, owner.ServicePrefix) })
}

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
