package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/routes"
	"underlay/pkg/volumes/block"
)

// answer is what a read has returned.
type answer[T any] struct {
	value T
	err   error
}

func read[T any](ctx context.Context, timeout time.Duration, call func(context.Context) (T, error)) answer[T] {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	value, err := call(ctx)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	return answer[T]{value, err}
}

// project is what the cloud has.
type project struct {
	Options
	identity answer[session.Identity]

	features      answer[routes.Features]
	subnets       answer[[]tree.Subnet]
	networks      answer[[]tree.Network]
	externals     answer[[]tree.Network]
	ports         answer[[]neutron.Port]
	groups        answer[[]tree.SecurityGroup]
	networkQuotas answer[map[string]openstack.Quota]
	// visibleSubnets include those that only an administrator sees.
	visibleSubnets []tree.Subnet
	// routers may be that of the nodes: the one of cloud.conf, else those on the candidate subnets.
	routers answer[[]router]
	// foreignRouter is the evidence that the router belongs to another project, or "".
	foreignRouter string

	nova           error
	balancers      answer[[]tree.Balancer]
	version        answer[tree.Version]
	providers      answer[[]string]
	balancerLimits answer[map[string]int]
	certificates   answer[[]tree.Certificate]
	volumes        answer[block.Limits]
	// These are read only if cloud.conf names one. certificate is the name of default-tls-container-ref.
	flavors, zones answer[[]openstack.Offer]
	certificate    answer[string]
}

type router struct {
	neutron.RouterState
	interfaces []routes.Interface
}

func (p *project) hasNeutron() bool { return p.features.err == nil }

func (p *project) hasOctavia() bool { return p.Config.LoadBalancer.Enabled && p.balancers.err == nil }

// read asks all services at once. After a service has failed its first call, it gets no other.
func (p *project) read(ctx context.Context, client *openstack.Client, volumes *storage.Client) {
	var services sync.WaitGroup
	services.Go(func() { p.readNeutron(ctx, client) })
	services.Go(func() {
		p.nova = read(ctx, p.Timeout, func(ctx context.Context) (struct{}, error) { return struct{}{}, client.Readable(ctx) }).err
	})
	services.Go(func() { p.volumes = read(ctx, p.Timeout, volumes.Limits) })
	if p.Config.LoadBalancer.Enabled {
		services.Go(func() { p.readOctavia(ctx, client) })
	}
	services.Wait()
}

func (p *project) readOctavia(ctx context.Context, client *openstack.Client) {
	p.balancers = read(ctx, p.Timeout, func(ctx context.Context) ([]tree.Balancer, error) {
		return client.LoadBalancers(ctx, cloudapi.BalancerQuery{})
	})
	if p.balancers.err != nil {
		return
	}
	p.version = read(ctx, p.Timeout, client.APIVersion)
	p.providers = read(ctx, p.Timeout, client.Providers)
	p.balancerLimits = read(ctx, p.Timeout, client.BalancerLimits)
	p.certificates = read(ctx, p.Timeout, func(ctx context.Context) ([]tree.Certificate, error) {
		return client.StoredCertificates(ctx, "underlay-config-check") // no certificate has this name: the answer is short
	})
	if p.names(func(keys *config.LoadBalancerClass) string { return keys.FlavorID }) {
		p.flavors = read(ctx, p.Timeout, client.BalancerFlavors)
	}
	if p.names(func(keys *config.LoadBalancerClass) string { return keys.AvailabilityZone }) {
		p.zones = read(ctx, p.Timeout, client.BalancerZones)
	}
	if collection, id := barbicanObject(&p.Config.LoadBalancer); id != "" {
		p.certificate = read(ctx, p.Timeout, func(ctx context.Context) (string, error) { return client.KeyManagerName(ctx, collection, id) })
	}
}

// names reports whether [LoadBalancer] or a class sets a key.
func (p *project) names(key func(*config.LoadBalancerClass) string) bool {
	return slices.ContainsFunc(sections(p.Config), func(s section) bool { return key(&s.own) != "" })
}

func (p *project) readNeutron(ctx context.Context, client *openstack.Client) {
	if p.features = read(ctx, p.Timeout, client.Features); p.features.err != nil {
		p.networks.err = p.features.err
		p.externals.err = p.features.err
		p.subnets.err = p.features.err
		return
	}
	p.networks = read(ctx, p.Timeout, client.Networks)
	p.externals = read(ctx, p.Timeout, client.ExternalNetworks)
	p.ports = read(ctx, p.Timeout, func(ctx context.Context) ([]neutron.Port, error) { return client.Ports(ctx, 0) })
	p.subnets = read(ctx, p.Timeout, func(ctx context.Context) ([]tree.Subnet, error) { return p.readSubnets(ctx, client) })
	p.groups = read(ctx, p.Timeout, func(ctx context.Context) ([]tree.SecurityGroup, error) { return client.SecurityGroups(ctx, "") })
	p.networkQuotas = read(ctx, p.Timeout, client.NetworkQuotas)
	if p.routers.err = cmp.Or(p.subnets.err, p.externals.err); p.routers.err == nil {
		p.routers = read(ctx, p.Timeout, func(ctx context.Context) ([]router, error) { return p.readRouters(ctx, client) })
	}
}

// readSubnets leaves out what only an administrator sees, unless the project has a port there or an option has its ID.
// The ports must have been read.
func (p *project) readSubnets(ctx context.Context, client *openstack.Client) ([]tree.Subnet, error) {
	all, err := client.Subnets(ctx)
	if err != nil {
		return nil, err
	}
	p.visibleSubnets = slices.Clone(all)
	usable, err := client.UsableNetworks(ctx)
	if cloud.Forbidden(err) { // the list of external networks reports a refusal
		return all, nil
	} else if err != nil {
		return nil, err
	}
	related := map[string]bool{}
	for _, id := range usable {
		related[id] = true
	}
	for i := range p.ports.value {
		related[p.ports.value[i].NetworkID] = true
	}
	return slices.DeleteFunc(all, func(s tree.Subnet) bool {
		return !related[s.NetworkID] && s.ID != p.chosenSubnet() && s.ID != p.Config.LoadBalancer.SubnetID
	}), nil
}

func (p *project) readRouters(ctx context.Context, client *openstack.Client) (all []router, err error) {
	var subnets []string
	for _, subnet := range p.candidateSubnets() {
		subnets = append(subnets, subnet.ID)
	}
	named := p.Config.Route.RouterID
	ids := []string{named}
	if named == "" {
		if ids, err = client.RoutersOn(ctx, subnets); err != nil {
			return nil, fmt.Errorf("find routers: %w", err)
		}
	}
	for _, id := range ids {
		var r router
		if r.RouterState, err = client.RouterState(ctx, id); errors.Is(err, cloud.ErrNotFound) {
			named = id
			continue
		}
		if err == nil {
			r.interfaces, err = client.Interfaces(ctx, id)
		}
		if err != nil {
			return nil, fmt.Errorf("read router %s: %w", id, err)
		}
		all = append(all, r)
	}
	if len(all) == 0 {
		p.foreignRouter = routes.DescribeForeignRouter(ctx, client, named, subnets)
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
func (p *project) candidateSubnets() []tree.Subnet {
	return slices.DeleteFunc(slices.Clone(p.subnets.value), func(s tree.Subnet) bool {
		if chosen := p.chosenSubnet(); chosen != "" {
			return s.ID != chosen && s.Name != chosen
		}
		return slices.ContainsFunc(p.externals.value, func(n tree.Network) bool { return n.ID == s.NetworkID })
	})
}

// router returns that of the nodes, or nil if there is none or there are several.
func (p *project) router() *router {
	if len(p.routers.value) != 1 {
		return nil
	}
	return &p.routers.value[0]
}

// nodeSubnets are the candidate subnets on the router. Without a router it is the only candidate, or none.
func (p *project) nodeSubnets() []tree.Subnet {
	all, r := p.candidateSubnets(), p.router()
	switch {
	case r != nil:
		return slices.DeleteFunc(all, func(s tree.Subnet) bool {
			return !slices.ContainsFunc(r.interfaces, func(i routes.Interface) bool { return i.SubnetID == s.ID })
		})
	case len(all) == 1:
		return all
	}
	return nil
}
