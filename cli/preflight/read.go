package preflight

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"underlay/cli/snapshot"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/routes"
	"underlay/pkg/volumes/block"
)

// project is what the cloud has.
type project struct {
	Options
	snapshot *snapshot.Snapshot
	identity snapshot.Result[session.Identity]

	features      snapshot.Result[routes.Features]
	subnets       snapshot.Result[[]neutron.Subnet]
	networks      snapshot.Result[[]neutron.Network]
	externals     snapshot.Result[[]neutron.Network]
	ports         snapshot.Result[[]neutron.Port]
	groups        snapshot.Result[[]neutron.SecurityGroup]
	networkQuotas snapshot.Result[map[string]openstack.Quota]
	// noGroups is true if Neutron has no security groups, and so filters no traffic.
	noGroups bool
	// visibleSubnets include those that only an administrator sees.
	visibleSubnets []neutron.Subnet
	// routers may be that of the nodes: the one of cloud.conf, else those on the candidate subnets.
	routers snapshot.Result[[]router]
	// foreignRouter is the evidence that the router belongs to another project, or "".
	foreignRouter string

	nova           error
	balancers      snapshot.Result[[]tree.Balancer]
	version        snapshot.Result[tree.Version]
	providers      snapshot.Result[[]string]
	balancerLimits snapshot.Result[map[string]int]
	certificates   snapshot.Result[[]tree.Certificate]
	volumes        snapshot.Result[block.Limits]
	volumeZones    availabilityZones
	// These are read only if cloud.conf names one. certificate is the name of default-tls-container-ref.
	flavors, zones snapshot.Result[[]openstack.Offer]
	certificate    snapshot.Result[string]
}

type router struct {
	neutron.RouterState
	interfaces []routes.Interface
}

func (p *project) hasNeutron() bool { return p.features.Err == nil }

func (p *project) hasOctavia() bool { return p.Config.LoadBalancer.Enabled && p.balancers.Err == nil }

func (p *project) hasNovaAndCinder() bool { return p.nova == nil && p.volumes.Err == nil }

// logIn returns a project of which only the identity is read.
func logIn(ctx context.Context, client *openstack.Client, o Options) *project {
	p := &project{Options: o, snapshot: snapshot.New(snapshot.Options{Cloud: client, Timeout: o.Timeout})}
	p.identity = snapshot.Once(ctx, p.snapshot, "identity", client.Session().Identity)
	return p
}

// read asks all services at once. After a service has failed its first call, it gets no other.
func (p *project) read(ctx context.Context, client *openstack.Client, volumes *storage.Client) {
	snapshot.Together(
		func() { p.readNeutron(ctx, client) },
		func() { p.readNova(ctx, client) },
		func() { p.readCinder(ctx, volumes) },
		func() { p.readOctavia(ctx, client) })
	if p.hasNovaAndCinder() {
		p.volumeZones = readZones(ctx, p.snapshot, volumes)
	}
}

func (p *project) readNova(ctx context.Context, client *openstack.Client) {
	p.nova = snapshot.Once(ctx, p.snapshot, "a server", func(ctx context.Context) (struct{}, error) { return struct{}{}, client.Readable(ctx) }).Err
}

func (p *project) readCinder(ctx context.Context, volumes *storage.Client) {
	p.volumes = snapshot.Once(ctx, p.snapshot, "limits of Cinder", volumes.Limits)
}

func (p *project) readOctavia(ctx context.Context, client *openstack.Client) {
	if !p.Config.LoadBalancer.Enabled {
		return
	}
	s := p.snapshot
	p.balancers = s.Balancers(ctx, "")
	if p.balancers.Err != nil {
		return
	}
	p.version = s.Version(ctx)
	p.providers = snapshot.Once(ctx, s, "providers", client.Providers)
	p.balancerLimits = snapshot.Once(ctx, s, "limits of Octavia", client.BalancerLimits)
	p.certificates = snapshot.Once(ctx, s, "a certificate", func(ctx context.Context) ([]tree.Certificate, error) {
		return client.StoredCertificates(ctx, "underlay-config-check") // no certificate has this name: the answer is short
	})
	if p.names(func(keys *config.LoadBalancerClass) string { return keys.FlavorID }) {
		p.flavors = snapshot.Once(ctx, s, "flavors of Octavia", client.BalancerFlavors)
	}
	if p.names(func(keys *config.LoadBalancerClass) string { return keys.AvailabilityZone }) {
		p.zones = snapshot.Once(ctx, s, "zones of Octavia", client.BalancerZones)
	}
	if collection, id := barbicanObject(&p.Config.LoadBalancer); id != "" {
		p.certificate = snapshot.Once(ctx, s, "default certificate", func(ctx context.Context) (string, error) { return client.KeyManagerName(ctx, collection, id) })
	}
}

// names reports whether [LoadBalancer] or a class sets a key.
func (p *project) names(key func(*config.LoadBalancerClass) string) bool {
	return slices.ContainsFunc(sections(p.Config), func(s section) bool { return key(&s.own) != "" })
}

func (p *project) readNeutron(ctx context.Context, client *openstack.Client) {
	s := p.snapshot
	p.features = s.Features(ctx)
	if p.features.Err != nil {
		p.networks.Err = p.features.Err
		p.externals.Err = p.features.Err
		p.subnets.Err = p.features.Err
		return
	}
	p.networks = snapshot.Once(ctx, s, "networks", client.Networks)
	p.externals = s.ExternalNetworks(ctx)
	p.ports = s.Ports(ctx)
	p.subnets.Value, p.subnets.Err = p.readSubnets(ctx, client)
	p.groups = s.Groups(ctx)
	p.noGroups = p.groups.Err == nil && client.LacksSecurityGroups()
	p.networkQuotas = s.NetworkQuotas(ctx)
	p.routers.Err = cmp.Or(p.subnets.Err, p.externals.Err)
	if p.routers.Err == nil {
		p.routers.Value, p.routers.Err = p.readRouters(ctx, client)
	}
}

// readSubnets leaves out what only an administrator sees, unless the project has a port there or an option has its ID.
// The ports must have been read.
func (p *project) readSubnets(ctx context.Context, client *openstack.Client) ([]neutron.Subnet, error) {
	all := p.snapshot.Subnets(ctx)
	if all.Err != nil {
		return nil, all.Err
	}
	p.visibleSubnets = all.Value
	usable := snapshot.Once(ctx, p.snapshot, "usable networks", client.UsableNetworks)
	if cloud.Forbidden(usable.Err) { // the list of external networks reports a refusal
		return all.Value, nil
	}
	if usable.Err != nil {
		return nil, usable.Err
	}
	related := map[string]bool{}
	for _, id := range usable.Value {
		related[id] = true
	}
	for i := range p.ports.Value {
		related[p.ports.Value[i].NetworkID] = true
	}
	chosen := p.chosenSubnet()
	return lists.Filter(all.Value, func(s neutron.Subnet) bool {
		return related[s.NetworkID] || s.ID == chosen || s.ID == p.Config.LoadBalancer.SubnetID
	}), nil
}

func (p *project) readRouters(ctx context.Context, client *openstack.Client) (all []router, err error) {
	subnets := lists.Map(p.candidateSubnets(), func(s neutron.Subnet) string { return s.ID })
	named := p.Config.Route.RouterID
	ids := snapshot.Result[[]string]{Value: []string{named}}
	if named == "" { // one call for all: a project may see many subnets without a router
		ids = snapshot.Once(ctx, p.snapshot, "routers on the candidate subnets", func(ctx context.Context) ([]string, error) { return client.RoutersOn(ctx, subnets) })
	}
	if ids.Err != nil {
		return nil, fmt.Errorf("find routers: %w", ids.Err)
	}
	for _, id := range ids.Value {
		state := p.snapshot.Router(ctx, id)
		if state.Err != nil {
			return nil, fmt.Errorf("router %s: %w", id, state.Err)
		}
		if state.Value == nil {
			named = id
			continue
		}
		interfaces := snapshot.Once(ctx, p.snapshot, "interfaces of router "+id, func(ctx context.Context) ([]routes.Interface, error) { return client.Interfaces(ctx, id) })
		if interfaces.Err != nil {
			return nil, fmt.Errorf("read router %s: %w", id, interfaces.Err)
		}
		all = append(all, router{RouterState: *state.Value, interfaces: interfaces.Value})
	}
	if len(all) == 0 {
		p.foreignRouter = p.snapshot.ForeignRouter(ctx, named, subnets)
	}
	return p.narrowToUsed(all), nil
}

// chosenSubnet returns the name or ID of the nodes' subnet, or "". A wrong member-subnet-id has its own check.
func (p *project) chosenSubnet() string {
	if members := p.subnetWithID(p.Config.LoadBalancer.MemberSubnetID); members != nil {
		return cmp.Or(p.Subnet, members.ID)
	}
	return p.Subnet
}

// candidateSubnets are those that the nodes may be on.
func (p *project) candidateSubnets() []neutron.Subnet {
	return slices.DeleteFunc(slices.Clone(p.subnets.Value), func(s neutron.Subnet) bool {
		if chosen := p.chosenSubnet(); chosen != "" {
			return s.ID != chosen && s.Name != chosen
		}
		return slices.ContainsFunc(p.externals.Value, func(n neutron.Network) bool { return n.ID == s.NetworkID })
	})
}

// router returns that of the nodes, or nil if there is none or there are several.
func (p *project) router() *router {
	if len(p.routers.Value) != 1 {
		return nil
	}
	return &p.routers.Value[0]
}

// nodeSubnets are the candidate subnets on the router. Without a router it is the only candidate, or none.
func (p *project) nodeSubnets() []neutron.Subnet {
	all, r := p.candidateSubnets(), p.router()
	switch {
	case r != nil:
		return slices.DeleteFunc(all, func(s neutron.Subnet) bool {
			return !slices.ContainsFunc(r.interfaces, func(i routes.Interface) bool { return i.SubnetID == s.ID })
		})
	case len(all) == 1:
		return all
	}
	return nil
}
