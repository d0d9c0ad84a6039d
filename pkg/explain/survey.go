package explain

import (
	"cmp"
	"context"
	"net/netip"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// Survey is what each Service and node has in the cloud, with the verdicts of their paths.
type Survey struct {
	// Services are those of the type LoadBalancer, unless cloud.conf turns load balancers off.
	Services []ServiceSurvey
	// Routes has an entry for each pod CIDR, and one for a node without any. With allow-cluster-cidr, the cluster CIDRs
	// take the place of each node's pod CIDRs.
	Routes []RouteSurvey
	// Outages are the faults at which packets are lost, and Warnings all others. Together they are the faults of an
	// Overview.
	Outages, Warnings []Finding
	// Unread names the hops that a failed or refused read has left without a verdict, sorted.
	Unread []string
	// Events are the warnings of an Overview.
	Events []Warning
}

// ServiceSurvey is the load balancer of a Service.
type ServiceSurvey struct {
	Service *v1.Service
	Holding Holding
	// Monitors are those of the load balancer's pools.
	Monitors []tree.Monitor
	// Unread is why the holding is not known, UnreadMembers why it lacks pools or members.
	Unread, UnreadMembers error
	ScaledToZero          bool
	// Outages are the hops at which the Service loses packets.
	Outages []Hop
}

// RouteSurvey is the way to one pod CIDR of a node.
type RouteSurvey struct {
	Node *v1.Node
	// CIDR is not valid for a node without any.
	CIDR netip.Prefix
	// NextHop is that of a route for the CIDR, or "". Where no router has the routes, it is the address of the port that
	// lets the pods through. Routed: it is the node's.
	NextHop string
	Routed  bool
	// Off: the controller manager keeps no pod routes.
	Off bool
	// Unread is why the route is not known.
	Unread error
	// Fault is the hop at which the cloud does not deliver the CIDR's packets to the node, or nil.
	Fault *Hop
	// Outages are the hops at which the node loses packets, also by other faults.
	Outages []Hop
}

// Survey follows the paths of all nodes, and of the Services and claims of a namespace or for "" of all. It costs what
// Cluster does, and returns an error only if the nodes cannot be listed.
func (r *Reader) Survey(ctx context.Context, namespace string) (*Survey, error) {
	s := r.traceAll(namespace)
	paths, err := s.paths(ctx, true)
	if err != nil {
		return nil, err
	}
	survey := &Survey{
		Outages:  summarize(chainsOf(paths), func(_ *Chain, h *Hop) bool { return h.loses() }),
		Warnings: summarize(chainsOf(paths), func(_ *Chain, h *Hop) bool { return h.Faulty() && !h.loses() }),
		Unread:   unreadHops(chainsOf(paths)),
		Events:   warningsOf(chainsOf(paths)),
	}
	for _, p := range paths {
		switch {
		case p.node != nil:
			survey.Routes = append(survey.Routes, p.node.survey(p.chain.outages())...)
		case p.service != nil && r.balances(p.service.service):
			survey.Services = append(survey.Services, s.surveyService(ctx, p.service, p.chain.outages()))
		}
	}
	return survey, nil
}

func unreadHops(chains []*Chain) []string {
	names := []string{}
	for _, c := range chains {
		for _, h := range Pointers(c.Hops) {
			if h.State == Unknown || h.unread {
				names = append(names, h.Hop)
			}
		}
	}
	return lists.Unique(names)
}

// balances reports whether cloud.conf gives a Service a load balancer.
func (r *Reader) balances(service *v1.Service) bool {
	return r.Config.LoadBalancer.Enabled && service.Spec.Type == v1.ServiceTypeLoadBalancer && service.Spec.LoadBalancerClass == nil
}

func (c *Chain) outages() []Hop {
	return lists.Filter(c.Hops, func(h Hop) bool { return h.loses() })
}

func (s *tracer) surveyService(ctx context.Context, f *serviceFacts, outages []Hop) ServiceSurvey {
	if !f.served() { // a flag turns load balancers off, and those from before remain
		s.readBalancer(ctx, f)
		f.monitors = s.monitorsOf(ctx, f.pools.Value)
	}
	return ServiceSurvey{
		Service: f.service, Holding: f.holding, Monitors: f.monitors, ScaledToZero: f.scaledToZero(), Outages: outages,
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
			route.NextHop, route.Routed = f.directHop(cidr)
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

// directHop returns the node's address for a pod CIDR if its port lets the pods through.
func (f *nodeFacts) directHop(cidr netip.Prefix) (address string, found bool) {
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
	if f.routed() {
		hops = append(hops, f.forwarding())
	}
	hops = append(hops, f.routeHop(targets), f.pairsHop(targets), f.quotaHop())
	return first(hops, (*Hop).loses)
}
