package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/cloud"
	"underlay/internal/nodeidentity"
	"underlay/pkg/config"
	"underlay/pkg/instances"
	"underlay/pkg/routes"
)

// nodeFacts holds the data used to check the path of a node.
type nodeFacts struct {
	config   *config.Config
	node     *v1.Node
	warnings result[[]v1.Event]
	// servers are the node's: one, none, or several of its name.
	servers result[[]instances.Server]
	ports   result[[]routes.Port]
	routers result[[]routes.Router]
	// foreignRouter is why there are no routers, if another project has them.
	foreignRouter string
}

// Node follows the path of a node: from its kubelet to its route.
func (r *Reader) Node(ctx context.Context, name string) (*Chain, error) {
	found, err := r.Kubernetes.CoreV1().Nodes().List(ctx, named(name))
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	at := slices.IndexFunc(found.Items, func(n v1.Node) bool { return n.Name == name })
	if at < 0 {
		return nil, fmt.Errorf("find node %s: %w", name, ErrNoObject)
	}
	return r.readNode(ctx, &found.Items[at]).chain(), nil
}

func (r *Reader) readNode(ctx context.Context, node *v1.Node) *nodeFacts {
	f := &nodeFacts{config: r.Config, node: node}
	// Events about nodes, which have no namespace, are in the default one.
	warnings := begin(ctx, func(ctx context.Context) ([]v1.Event, error) {
		return r.warnings(ctx, metav1.NamespaceDefault, "Node", node.Name)
	})
	ports := begin(ctx, func(ctx context.Context) ([]routes.Port, error) { return r.Cloud.Ports(ctx, listCacheTTL) })
	servers := begin(ctx, func(ctx context.Context) ([]instances.Server, error) {
		return r.serversOf(ctx, node, ports.await(ctx).value)
	})
	routerIDs := begin(ctx, func(ctx context.Context) ([]string, error) {
		if id := r.Config.Route.RouterID; id != "" {
			return []string{id}, nil
		}
		return r.routersNear(ctx, node, ports.await(ctx))
	})
	routers := begin(ctx, func(ctx context.Context) ([]routes.Router, error) {
		ids := routerIDs.await(ctx)
		if ids.err != nil {
			return nil, ids.err
		}
		return r.routers(ctx, ids.value)
	})
	f.warnings, f.ports = warnings.await(ctx), ports.await(ctx)
	f.servers, f.routers = servers.await(ctx), routers.await(ctx)
	if f.routers.err == nil && len(f.routers.value) == 0 {
		f.foreignRouter = routes.DescribeForeignRouter(ctx, r.Cloud, cmp.Or(routerIDs.await(ctx).value...), subnetsOf(node, f.ports.value))
	}
	return f
}

// serversOf reads the server of a node, which its system UUID or its provider ID names, else those
// with its name.
func (r *Reader) serversOf(ctx context.Context, node *v1.Node, ports []routes.Port) ([]instances.Server, error) {
	if id := serverOf(node, ports); id != "" {
		server, err := r.Cloud.Server(ctx, id)
		if errors.Is(err, cloud.ErrNotFound) {
			return nil, nil
		}
		return []instances.Server{server}, err
	}
	all, err := r.Cloud.Servers(ctx, listCacheTTL)
	return slices.DeleteFunc(slices.Clone(all), func(s instances.Server) bool { return s.Name != node.Name && s.Hostname != node.Name }), err
}

func serverOf(node *v1.Node, ports []routes.Port) string {
	return nodeidentity.Of(node).Server(func(id string) bool {
		return slices.ContainsFunc(ports, func(p routes.Port) bool { return p.DeviceID == id })
	})
}

// routersNear finds the routers on the subnets of the node.
func (r *Reader) routersNear(ctx context.Context, node *v1.Node, ports result[[]routes.Port]) ([]string, error) {
	if ports.err != nil {
		return nil, ports.err
	}
	ids, err := r.Cloud.RoutersOn(ctx, subnetsOf(node, ports.value))
	if err != nil {
		return nil, fmt.Errorf("find the routers of the node's subnets: %w", err)
	}
	return ids, nil
}

func subnetsOf(node *v1.Node, ports []routes.Port) []string {
	var subnets []string
	for _, port := range portsOf(node, ports) {
		for _, ip := range port.FixedIPs {
			subnets = append(subnets, ip.SubnetID)
		}
	}
	slices.Sort(subnets)
	return slices.Compact(subnets)
}

// routers reads routers at once, and leaves out those that do not exist.
func (r *Reader) routers(ctx context.Context, ids []string) ([]routes.Router, error) {
	var reads []*future[routes.Router]
	for _, id := range ids {
		reads = append(reads, begin(ctx, func(ctx context.Context) (routes.Router, error) { return r.Cloud.Router(ctx, id) }))
	}
	var all []routes.Router
	for _, read := range reads {
		found := read.await(ctx)
		switch {
		case errors.Is(found.err, cloud.ErrNotFound):
		case found.err != nil:
			return nil, fmt.Errorf("read the router: %w", found.err)
		default:
			all = append(all, found.value)
		}
	}
	return all, nil
}

// portsOf are the ports of the node's server, else those that have its addresses.
func portsOf(node *v1.Node, ports []routes.Port) []routes.Port {
	server := serverOf(node, ports)
	var all []routes.Port
	for _, p := range ports {
		holds := slices.ContainsFunc(p.FixedIPs, func(ip routes.FixedIP) bool { return slices.Contains(internalIPs(node), canonical(ip.Address)) })
		if server != "" && p.DeviceID == server || server == "" && holds {
			all = append(all, p)
		}
	}
	return all
}

func internalIPs(node *v1.Node) []string {
	var all []string
	for _, a := range node.Status.Addresses {
		if a.Type == v1.NodeInternalIP {
			all = append(all, canonical(a.Address))
		}
	}
	return all
}

// AddressesOf returns the addresses of the Node and of the ports of its server. The next hop of its
// routes may be either.
func AddressesOf(node *v1.Node, ports []routes.Port) map[netip.Addr]bool {
	own := map[netip.Addr]bool{}
	texts := internalIPs(node)
	if server := serverOf(node, ports); server != "" {
		for _, p := range portsOf(node, ports) {
			for _, ip := range p.FixedIPs {
				texts = append(texts, ip.Address)
			}
		}
	}
	for _, text := range texts {
		if address, err := netip.ParseAddr(text); err == nil {
			own[address.Unmap()] = true
		}
	}
	return own
}

// RouteTo returns the next hop for a CIDR, "" without a route, and whether it is one of the
// addresses. Such a route is preferred.
func RouteTo(cidr string, own map[netip.Addr]bool, present []routes.Route) (hop string, leads bool) {
	want, err := netip.ParsePrefix(cidr)
	if err != nil {
		return "", false
	}
	for _, route := range present {
		prefix, err := netip.ParsePrefix(route.Destination)
		if err != nil || prefix.Masked() != want.Masked() {
			continue
		}
		hop = route.NextHop
		if address, err := netip.ParseAddr(hop); err == nil && own[address.Unmap()] {
			return hop, true
		}
	}
	return hop, false
}
