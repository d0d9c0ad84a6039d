package verify

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"underlay/cli/explain"
	"underlay/cli/snapshot"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/config"
)

const (
	// factsTimeout bounds the time for reading all facts.
	factsTimeout = 20 * time.Second
	// maxExplained is the largest number of nodes that are passed to the Explainer. If more nodes fail, they most likely
	// share a few causes.
	maxExplained = 32
)

// newAPICache returns the cache through which the diagnosis reads the APIs, and the Explainer to use. If the
// Explainer is an *explain.Reader, it is made to read through the same cache, so that the diagnosis and the Explainer
// see the same state of the cloud.
func (v *Verifier) newAPICache() (*snapshot.Snapshot, Explainer) {
	reader, isReader := v.Explainer.(*explain.Reader)
	if !isReader {
		return snapshot.New(snapshot.Options{Kubernetes: v.Kubernetes, Cloud: v.Cloud}), v.Explainer
	}
	shared := snapshot.New(snapshot.Options{Kubernetes: v.Kubernetes, Cloud: v.Cloud, Cinder: reader.Volumes})
	return shared, reader.On(shared)
}

func (r *run) readFacts(ctx context.Context) *facts {
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	f := &facts{routesOff: r.RoutesOff, routerID: r.RouterID, onLink: r.OnLink, clusterCIDRs: r.ClusterCIDRs, options: r.Options}
	source, explainer := r.newAPICache()
	var all sync.WaitGroup
	if r.observed.hasRefusal() {
		all.Go(func() { f.limits = r.readNamespaceLimits(ctx) })
	}
	if r.observed.hasLostPackets() {
		all.Go(func() { f.hasNetworkPolicy = r.noteNetworkPolicies(source.Policies(ctx, r.scope.namespace).Value) })
	}
	if explainer != nil {
		all.Go(func() { f.readChains(ctx, explainer, &r.observed) })
	}
	if r.Cloud != nil {
		err := f.readCloud(ctx, source, r.Cloud, r.observed.nodes)
		if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
			r.addNote("The causes may be incomplete, because the cloud could not be read: %s", cloud.Text(err))
		}
	}
	all.Wait()
	return f
}

// readChains asks the Explainer about the Service, the claim and the nodes that have failed. It ignores errors, because
// readCloud reports the same ones.
func (f *facts) readChains(ctx context.Context, explainer Explainer, observed *observation) {
	var all sync.WaitGroup
	if observed.balancer.failure != "" {
		all.Go(func() { f.service, _ = explainer.Service(ctx, observed.scope.namespace, observed.scope.serviceName()) })
	}
	if observed.volume.failure != "" {
		all.Go(func() { f.claim, _ = explainer.Claim(ctx, observed.scope.namespace, observed.scope.claimName()) })
	}
	var mu sync.Mutex
	f.chains = map[string]*explain.Chain{}
	explainNodes := func(nodes []*node) {
		forEachParallel(nodes[:min(len(nodes), maxExplained-len(f.chains))], func(n *node) {
			chain, _ := explainer.Node(ctx, n.Name)
			mu.Lock()
			defer mu.Unlock()
			f.chains[n.Name] = chain
		})
	}
	suspects, peers := observed.nodesToExplain()
	explainNodes(suspects)
	explainNodes(peers)
	all.Wait()
}

// readCloud reads the nodes' ports, security groups, subnets and routers, and keeps what it could read after an error.
// Most reads go through source. Only this command needs MTUs and the owners of router interfaces, so source has no
// methods for them, and they are read from api.
func (f *facts) readCloud(ctx context.Context, source *snapshot.Snapshot, api Cloud, nodes []*node) error {
	f.ports = map[netip.Addr]*neutron.Port{}
	f.routers = map[string][]*router{}
	f.mtus = map[string]int{}
	f.backends = map[string]neutron.Backend{}
	f.groups = map[string]neutron.SecurityGroup{}
	f.dnsByDHCPAgent = map[string]bool{}
	ports := source.PortIndex(ctx)
	if ports.Err != nil {
		return ports.Err
	}
	f.findPorts(ctx, source, nodes)
	groups, subnets := source.Groups(ctx), source.Subnets(ctx)
	f.noGroups = groups.Err == nil && api.LacksSecurityGroups()
	problems := []error{groups.Err, subnets.Err}
	for _, group := range groups.Value {
		f.groups[group.ID] = group
	}
	for _, n := range nodes {
		for _, ipv6 := range []bool{false, true} {
			port, subnetID := f.port(n, ipv6)
			if _, known := f.routers[subnetID]; port == nil || known {
				continue
			}
			network := port.NetworkID
			mtu := snapshot.Once(ctx, source, "MTU of "+network, func(ctx context.Context) (int, error) { return api.NetworkMTU(ctx, network) })
			f.mtus[network] = mtu.Value
			f.backends[network] = neutron.BackendOf(ports.Value.All, network)
			var errRouters error
			f.routers[subnetID], errRouters = readRouters(ctx, source, api, subnetID, defaultRouterKinds[f.backends[network]])
			problems = append(problems, mtu.Err, errRouters)
		}
	}
	for _, subnet := range subnets.Value {
		_, ofNodes := f.routers[subnet.ID]
		if cidr, err := netip.ParsePrefix(subnet.CIDR); err == nil && ofNodes {
			f.subnets = appendNew(f.subnets, cidr)
			f.dnsByDHCPAgent[subnet.ID] = f.backends[subnet.NetworkID] == neutron.Agents && usesDHCPAgent(&subnet, ports.Value.All)
		}
	}
	return cmp.Or(problems...)
}

// findPorts stores the port for each InternalIP of the nodes, unless the ports of several servers have that address.
func (f *facts) findPorts(ctx context.Context, source *snapshot.Snapshot, nodes []*node) {
	for _, n := range nodes {
		own := source.NodePorts(ctx, n.Node, config.Route{Present: true, AddressPairsOnly: f.routesOff, RouterID: f.routerID})
		for _, address := range n.internalIPs() {
			found := lists.Filter(own, func(p *neutron.Port) bool { return slices.Contains(p.Addresses(), address.String()) })
			if found = filterOrAll(found, (*neutron.Port).OfServer); len(found) == 1 {
				f.ports[address] = found[0]
			}
		}
	}
}

// readRouters returns the visible routers on a subnet. A router that is neither distributed nor highly available gets
// defaultKind.
func readRouters(ctx context.Context, source *snapshot.Snapshot, api Cloud, subnetID string, defaultKind routerKind) ([]*router, error) {
	states := source.RoutersOn(ctx, subnetID)
	var all []*router
	for _, state := range states.Value {
		owners := snapshot.Once(ctx, source, "owners of the interfaces of router "+state.ID, func(ctx context.Context) ([]string, error) {
			return api.RouterInterfaceOwners(ctx, state.ID)
		})
		if owners.Err != nil {
			return all, owners.Err
		}
		one := &router{RouterState: *state, table: neutron.NewRouteTable(state.Routes), kind: defaultKind}
		switch {
		case slices.Contains(owners.Value, neutron.DistributedInterface):
			one.kind = distributed
		case slices.Contains(owners.Value, neutron.HAInterface):
			one.kind = highlyAvailable
		}
		all = append(all, one)
	}
	return all, states.Err
}
