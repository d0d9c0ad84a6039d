package verify

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/snapshot"
	"underlay/pkg/explain"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// factsTimeout is how long the cloud may take for all facts.
	factsTimeout = 20 * time.Second
	// maxExplained bounds the nodes whose chains are read. So many failures have few causes.
	maxExplained = 32
)

// newSnapshot returns the snapshot for the facts, and the Explainer. The product's own Explainer reads through the same
// snapshot, so that both see one state of the cloud.
func (v *Verifier) newSnapshot() (*snapshot.Snapshot, Explainer) {
	wide, isWide := v.Cloud.(snapshot.Cloud)
	if !isWide {
		return snapshot.New(snapshot.Options{Kubernetes: v.Kubernetes, Cloud: narrowCloud{narrow: v.Cloud}}), v.Explainer
	}
	reader, isReader := v.Explainer.(*explain.Reader)
	if !isReader {
		return snapshot.New(snapshot.Options{Kubernetes: v.Kubernetes, Cloud: wide}), v.Explainer
	}
	shared := snapshot.New(snapshot.Options{Kubernetes: v.Kubernetes, Cloud: wide, Cinder: reader.Volumes})
	return shared, reader.On(shared)
}

func (r *run) readFacts(ctx context.Context) *facts {
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	f := &facts{routesOff: r.RoutesOff, onLink: r.OnLink, clusterCIDRs: r.ClusterCIDRs, options: r.Options}
	from, explainer := r.newSnapshot()
	var all sync.WaitGroup
	if r.observed.hasRefusal() {
		all.Go(func() { f.allowance = r.readAllowance(ctx) })
	}
	if r.observed.lostPackets() {
		all.Go(func() { f.underPolicy = r.noteNetworkPolicies(from.Policies(ctx, r.scope.namespace).Value) })
	}
	if explainer != nil {
		all.Go(func() { f.readChains(ctx, explainer, &r.observed) })
	}
	if r.Cloud != nil {
		err := f.readCloud(ctx, from, r.Cloud, r.observed.nodes)
		if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
			r.addNote("The causes may be incomplete, because the cloud could not be read: %s", cloud.Text(err))
		}
	}
	all.Wait()
	return f
}

// readChains leaves out a chain that cannot be read. The reason is that of readCloud.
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

// readCloud reads as much as it can. api answers what no other command asks.
func (f *facts) readCloud(ctx context.Context, from *snapshot.Snapshot, api Cloud, nodes []*node) error {
	f.ports = map[netip.Addr]*neutron.Port{}
	f.routers = map[string][]*router{}
	f.mtus = map[string]int{}
	f.backends = map[string]neutron.Backend{}
	f.groups = map[string]tree.SecurityGroup{}
	f.askDHCPAgent = map[string]bool{}
	ports := from.PortIndex(ctx)
	if ports.Err != nil {
		return ports.Err
	}
	f.findPorts(ports.Value, nodes)
	groups, subnets := from.Groups(ctx), from.Subnets(ctx)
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
			mtu := snapshot.Once(ctx, from, "MTU of "+network, func(ctx context.Context) (int, error) { return api.NetworkMTU(ctx, network) })
			f.mtus[network] = mtu.Value
			f.backends[network] = neutron.BackendOf(ports.Value.All, network)
			var errRouters error
			f.routers[subnetID], errRouters = readRouters(ctx, from, api, subnetID, plainKinds[f.backends[network]])
			problems = append(problems, mtu.Err, errRouters)
		}
	}
	for _, subnet := range subnets.Value {
		_, ofNodes := f.routers[subnet.ID]
		if cidr, err := netip.ParsePrefix(subnet.CIDR); err == nil && ofNodes {
			f.subnets = appendNew(f.subnets, cidr)
			f.askDHCPAgent[subnet.ID] = f.backends[subnet.NetworkID] == neutron.Agents && usesDHCPAgent(&subnet, ports.Value.All)
		}
	}
	return cmp.Or(problems...)
}

// findPorts keeps the ports of the nodes' servers. Another network of the project may have the same addresses.
func (f *facts) findPorts(ports *neutron.PortIndex, nodes []*node) {
	for _, n := range nodes {
		for _, address := range n.internalIPs() {
			ofServers := lists.Filter(ports.WithAddress(address.String()), (*neutron.Port).OfServer)
			own := filterOrAll(ofServers, func(p *neutron.Port) bool { return strings.HasSuffix(n.Spec.ProviderID, "/"+p.DeviceID) })
			if len(own) == 1 {
				f.ports[address] = own[0]
			}
		}
	}
}

// readRouters returns the visible routers on a subnet. plain is the kind of those whose interfaces show no other.
func readRouters(ctx context.Context, from *snapshot.Snapshot, api Cloud, subnetID string, plain routerKind) ([]*router, error) {
	states := from.RoutersOn(ctx, subnetID)
	var all []*router
	for _, state := range states.Value {
		owners := snapshot.Once(ctx, from, "owners of the interfaces of router "+state.ID, func(ctx context.Context) ([]string, error) {
			return api.RouterInterfaceOwners(ctx, state.ID)
		})
		if owners.Err != nil {
			return all, owners.Err
		}
		one := &router{RouterState: *state, table: neutron.NewRouteTable(state.Routes), kind: plain}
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
