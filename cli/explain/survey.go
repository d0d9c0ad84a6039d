package explain

import (
	"cmp"
	"context"
	"net/netip"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// Survey lists the cloud resources of each Service and node, together with the faults that were found. It is the input
// of `underlay status`.
type Survey struct {
	// Services are the Services of type LoadBalancer. There are none if cloud.conf disables load balancers.
	Services []ServiceSurvey
	// Routes has an entry for each pod CIDR, and one for a node without any. With allow-cluster-cidr, the cluster CIDRs
	// take the place of each node's pod CIDRs.
	Routes     []RouteSurvey
	PodNetwork PodNetwork
	// Outages are the faults that cause packet loss, and Warnings are all other faults. Warnings also has the hops
	// at which packets may be lost, with the state None.
	Outages, Warnings []Finding
	// Unread has the sorted names of the hops that could not be checked because a read has failed or was denied.
	Unread []string
	// Events are the same Warning events as in Overview.Warnings.
	Events []Warning
}

// ServiceSurvey describes the load balancer of a Service.
type ServiceSurvey struct {
	Service    *v1.Service
	Assignment Assignment
	// Monitors are the health monitors of the load balancer's pools.
	Monitors []tree.Monitor
	// Unread is the error from reading the load balancer or its listeners. UnreadMembers is the error from reading its
	// pools or members.
	Unread, UnreadMembers error
	ScaledToZero          bool
	// Outages are the hops at which the Service loses packets, and Unconfirmed those at which it may.
	Outages, Unconfirmed []Hop
}

// RouteSurvey describes how traffic is routed to one pod CIDR of a node.
type RouteSurvey struct {
	Node *v1.Node
	// CIDR is invalid if the node has no pod CIDR.
	CIDR netip.Prefix
	// NextHop is the next hop of the route for the CIDR, or "". If the cluster uses no routes on a router, it is the
	// address of the port that allows the pods' addresses. Routed is true if NextHop belongs to the node.
	NextHop string
	Routed  bool
	// Off is true if the controller manager does not manage pod routes.
	Off bool
	// Unread is the error from reading the ports or the routers.
	Unread error
	// Fault is the hop at which the cloud does not deliver the CIDR's packets to the node, or nil.
	Fault *Hop
	// Outages are all hops at which the node loses packets, including those that are unrelated to this CIDR.
	Outages []Hop
}

// Survey checks all nodes, and the Services and claims of a namespace, or of all namespaces if namespace is "". It
// makes the same API calls as Cluster, and returns an error only if the nodes cannot be listed.
func (r *Reader) Survey(ctx context.Context, namespace string) (*Survey, error) {
	s := r.checkerForAll(namespace)
	paths, err := s.checkAll(ctx, true)
	if err != nil {
		return nil, err
	}
	survey := &Survey{
		Outages:    summarize(chainsOf(paths), func(_ *Chain, h *Hop) bool { return h.losesPackets() }),
		Warnings:   summarize(chainsOf(paths), func(_ *Chain, h *Hop) bool { return h.Faulty() && !h.losesPackets() || h.mayLosePackets() }),
		PodNetwork: s.podNetwork(ctx),
		Unread:     unreadHops(chainsOf(paths)),
		Events:     warningsOf(chainsOf(paths)),
	}
	for _, p := range paths {
		switch {
		case p.node != nil:
			survey.Routes = append(survey.Routes, p.node.survey(p.chain.outages())...)
		case p.service != nil && r.configuresBalancer(p.service.service):
			survey.Services = append(survey.Services, s.surveyService(ctx, p.service, p.chain))
		}
	}
	return survey, nil
}

func unreadHops(chains []*Chain) []string {
	names := []string{}
	for _, c := range chains {
		for _, h := range lists.Pointers(c.Hops) {
			if h.State == Unknown || h.readFailed {
				names = append(names, h.Hop)
			}
		}
	}
	return lists.Unique(names)
}

// configuresBalancer reports whether the Service should have a load balancer according to cloud.conf, regardless of the
// controller manager's flags.
func (r *Reader) configuresBalancer(service *v1.Service) bool {
	return r.Config.LoadBalancer.Enabled && service.Spec.Type == v1.ServiceTypeLoadBalancer && service.Spec.LoadBalancerClass == nil
}

func (c *Chain) outages() []Hop {
	return lists.Filter(c.Hops, func(h Hop) bool { return h.losesPackets() })
}

func (s *checker) surveyService(ctx context.Context, f *serviceFacts, chain *Chain) ServiceSurvey {
	if !f.managesBalancer() { // a flag disables load balancers, but existing ones remain
		s.readBalancer(ctx, f)
	}
	return ServiceSurvey{
		Service: f.service, Assignment: f.assignment, Monitors: f.monitors, ScaledToZero: f.scaledToZero(),
		Outages: chain.outages(), Unconfirmed: lists.Filter(chain.Hops, func(h Hop) bool { return h.unconfirmed && !h.losesPackets() }),
		Unread: cmp.Or(f.balancer.Err, f.listeners.Err), UnreadMembers: f.members.Err,
	}
}

func (f *nodeFacts) survey(outages []Hop) []RouteSurvey {
	cidrs := podCIDRs(f.node)
	if f.config.Route.AllowClusterCIDR {
		cidrs = f.clusterCIDRs
	}
	if len(cidrs) == 0 {
		return []RouteSurvey{{Node: f.node, Outages: outages}}
	}
	return lists.Map(cidrs, func(cidr netip.Prefix) RouteSurvey {
		route := RouteSurvey{Node: f.node, CIDR: cidr, Off: !f.config.Route.Present, Outages: outages}
		if f.config.Route.AddressPairsOnly {
			route.NextHop, route.Routed = f.addressForPods(cidr)
			route.Unread = f.ports.Err
		} else {
			delivery := f.delivery(cidr)
			route.NextHop, route.Routed = delivery.NextHop, delivery.Routed
			route.Unread = cmp.Or(f.ports.Err, f.routers.Err)
		}
		if len(outages) > 0 && !route.Off {
			route.Fault = f.deliveryFault(cidr)
		}
		return route
	})
}

// addressForPods returns the node's address for a pod CIDR, if the node's port allows the addresses of that CIDR.
func (f *nodeFacts) addressForPods(cidr netip.Prefix) (address string, found bool) {
	address, port := f.nextHop(cidr)
	if port == nil || !port.Carries(cidr) {
		return "", false
	}
	return address, true
}

// deliveryFault returns the first hop that loses packets on their way to a pod CIDR, or nil.
func (f *nodeFacts) deliveryFault(cidr netip.Prefix) *Hop {
	targets := []netip.Prefix{cidr}
	hops := []Hop{f.portHop()}
	if f.usesRouter() {
		hops = append(hops, f.cachedRouterHop())
	}
	hops = append(hops, f.routeHop(targets), f.pairsHop(targets), f.quotaHop())
	return first(hops, (*Hop).losesPackets)
}
