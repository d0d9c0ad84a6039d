package explain

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/volumes/block"
)

func (s *snapshot) ports(ctx context.Context) result[[]neutron.Port] {
	return once(ctx, s, "ports", func(ctx context.Context) ([]neutron.Port, error) { return s.Cloud.Ports(ctx, listCacheTTL) })
}

func (s *snapshot) subnets(ctx context.Context) result[[]tree.Subnet] {
	return once(ctx, s, "subnets", s.Cloud.Subnets)
}

func (s *snapshot) groups(ctx context.Context) result[[]tree.SecurityGroup] {
	return once(ctx, s, "groups", func(ctx context.Context) ([]tree.SecurityGroup, error) { return s.Cloud.SecurityGroups(ctx, "") })
}

func (s *snapshot) floatingIPs(ctx context.Context) result[[]tree.FloatingIP] {
	return once(ctx, s, "floating IPs", func(ctx context.Context) ([]tree.FloatingIP, error) { return s.Cloud.FloatingIPs(ctx, "") })
}

func (s *snapshot) monitors(ctx context.Context) result[[]tree.Monitor] {
	return once(ctx, s, "monitors", s.Cloud.Monitors)
}

func (s *snapshot) routeCommands(ctx context.Context) RouteCommands {
	return once(ctx, s, "extensions", func(ctx context.Context) (RouteCommands, error) { return RouteCommandsFor(ctx, s.Cloud), nil }).value
}

// unlessGone drops the error of something that does not exist.
func unlessGone[T any](value T, err error) (none T, _ error) {
	if errors.Is(err, cloud.ErrNotFound) {
		return none, nil
	}
	return value, err
}

// balancers returns the load balancer with that ID if it exists, or for "" all of the project.
func (s *snapshot) balancers(ctx context.Context, id string) result[[]tree.Balancer] {
	if s.whole && id != "" {
		if found := where(s.balancers(ctx, ""), func(b *tree.Balancer) bool { return b.ID == id }); found.err != nil || len(found.value) > 0 {
			return found
		}
	}
	return once(ctx, s, "load balancers "+id, func(ctx context.Context) ([]tree.Balancer, error) {
		return unlessGone(s.Cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{ID: id}))
	})
}

// partsOf returns the listeners or the pools of a load balancer, or for "" those of the project.
func partsOf[T any](ctx context.Context, s *snapshot, what, id string, read func(context.Context, string) ([]T, error), balancer func(*T) string) result[[]T] {
	if s.whole && id != "" && first(s.balancers(ctx, "").value, func(b *tree.Balancer) bool { return b.ID == id }) != nil {
		return where(partsOf(ctx, s, what, "", read, balancer), func(part *T) bool { return balancer(part) == id })
	}
	return once(ctx, s, what+" "+id, func(ctx context.Context) ([]T, error) { return unlessGone(read(ctx, id)) })
}

func (s *snapshot) listeners(ctx context.Context, balancerID string) result[[]tree.Listener] {
	return partsOf(ctx, s, "listeners", balancerID, s.Cloud.Listeners, func(l *tree.Listener) string { return l.BalancerID })
}

func (s *snapshot) pools(ctx context.Context, balancerID string) result[[]tree.Pool] {
	return partsOf(ctx, s, "pools", balancerID, s.Cloud.Pools, func(p *tree.Pool) string { return p.BalancerID })
}

// members costs a call for each pool: Octavia lists them in no other way with their weights.
func (s *snapshot) members(ctx context.Context, poolID string) result[[]tree.Member] {
	return once(ctx, s, "members "+poolID, func(ctx context.Context) ([]tree.Member, error) { return unlessGone(s.Cloud.Members(ctx, poolID)) })
}

// parts are those of one load balancer. members are by pool.
type parts struct {
	listeners result[[]tree.Listener]
	pools     result[[]tree.Pool]
	members   result[map[string][]tree.Member]
}

// parts reads those of a load balancer. Of "" there are none.
func (s *snapshot) parts(ctx context.Context, id string) (p parts) {
	if id == "" {
		return p
	}
	together(func() { p.listeners = s.listeners(ctx, id) }, func() {
		p.pools = s.pools(ctx, id)
		p.members = result[map[string][]tree.Member]{map[string][]tree.Member{}, p.pools.err}
		reads := map[string]*future[result[[]tree.Member]]{}
		for _, pool := range p.pools.value {
			if len(pool.MemberIDs) > 0 {
				reads[pool.ID] = begin(ctx, func(ctx context.Context) (result[[]tree.Member], error) { return s.members(ctx, pool.ID), nil })
			}
		}
		for id, read := range reads {
			found := read.wait().value
			p.members.value[id] = found.value
			if found.err != nil {
				p.members.err = found.err
			}
		}
	})
	return p
}

func (s *snapshot) servers(ctx context.Context) result[[]instances.Server] {
	return once(ctx, s, "servers", func(ctx context.Context) ([]instances.Server, error) { return s.Cloud.Servers(ctx, listCacheTTL) })
}

// server returns a server, or nil if it does not exist. With many it is looked for in the list first; that a list lacks
// it proves nothing.
func (s *snapshot) server(ctx context.Context, id string, many bool) result[*instances.Server] {
	if many || s.whole {
		all := s.servers(ctx)
		if found := first(all.value, func(server *instances.Server) bool { return server.ID == id }); found != nil || all.err != nil {
			return result[*instances.Server]{found, all.err}
		}
	}
	return once(ctx, s, "server "+id, func(ctx context.Context) (*instances.Server, error) {
		found, err := s.Cloud.Server(ctx, id)
		return unlessGone(&found, err)
	})
}

// volumePageSize is Cinder's default limit of a page.
const volumePageSize = 1000

// volume returns a Cinder volume; nil for one that does not exist, or without an ID.
func (s *snapshot) volume(ctx context.Context, id string) result[*block.Volume] {
	if id == "" {
		return result[*block.Volume]{}
	}
	if s.whole {
		if all := once(ctx, s, "volumes", s.listVolumes); all.err != nil || all.value[id] != nil {
			return result[*block.Volume]{all.value[id], all.err}
		}
	}
	return once(ctx, s, "volume "+id, func(ctx context.Context) (*block.Volume, error) {
		found, err := s.Volumes.Volume(ctx, id)
		if err != nil {
			return unlessGone[*block.Volume](nil, fmt.Errorf("read the volume: %w", err))
		}
		return &found, nil
	})
}

func (s *snapshot) listVolumes(ctx context.Context) (map[string]*block.Volume, error) {
	all := map[string]*block.Volume{}
	for marker := ""; ; {
		page, next, err := s.Volumes.VolumePage(ctx, marker, volumePageSize)
		if err != nil {
			return nil, fmt.Errorf("list volumes: %w", err)
		}
		for i := range page {
			all[page[i].ID] = &page[i]
		}
		if next == "" || next == marker {
			return all, nil
		}
		marker = next
	}
}

// router returns a router, or nil if these credentials see none with that ID.
func (s *snapshot) router(ctx context.Context, id string) result[*neutron.RouterState] {
	return once(ctx, s, "router "+id, func(ctx context.Context) (*neutron.RouterState, error) {
		found, err := s.Cloud.RouterState(ctx, id)
		if err != nil {
			return unlessGone[*neutron.RouterState](nil, fmt.Errorf("read the router: %w", err))
		}
		return &found, nil
	})
}

// routerIDs finds the routers with an interface on a subnet. The list of ports lacks those of other projects.
func (s *snapshot) routerIDs(ctx context.Context, subnetID string) result[[]string] {
	return once(ctx, s, "routers on "+subnetID, func(ctx context.Context) ([]string, error) {
		var ids []string
		for _, p := range where(s.ports(ctx), func(p *neutron.Port) bool { return p.OfRouter() && addressOn(p, subnetID) != "" }).value {
			ids = append(ids, p.DeviceID)
		}
		if len(ids) > 0 {
			return distinct(ids), nil
		}
		ids, err := s.Cloud.RoutersOn(ctx, []string{subnetID})
		if err != nil {
			return nil, fmt.Errorf("find the routers of subnet %s: %w", subnetID, err)
		}
		return ids, nil
	})
}

// routersOn returns the visible routers with an interface on a subnet.
func (s *snapshot) routersOn(ctx context.Context, subnetID string) result[[]*neutron.RouterState] {
	ids := s.routerIDs(ctx, subnetID)
	all := result[[]*neutron.RouterState]{err: ids.err}
	for _, id := range ids.value {
		if found := s.router(ctx, id); found.err != nil {
			all.err = found.err
		} else if found.value != nil {
			all.value = append(all.value, found.value)
		}
	}
	return all
}

// onlyRouter returns the ID of the project's router if it has just one, and the credentials may list them; else "".
func (s *snapshot) onlyRouter(ctx context.Context) string {
	if all := once(ctx, s, "routers", s.Cloud.RouterStates).value; len(all) == 1 {
		return all[0].ID
	}
	return ""
}

// dryRunCloud answers the reads of a dry run from the snapshot.
type dryRunCloud struct {
	Cloud
	s *snapshot
}

func owned[T any](r result[[]T]) ([]T, error) { return slices.Clone(r.value), r.err }

// LoadBalancers implements cloudapi.Cloud.
func (c dryRunCloud) LoadBalancers(ctx context.Context, q cloudapi.BalancerQuery) ([]tree.Balancer, error) {
	if q != (cloudapi.BalancerQuery{ID: q.ID}) {
		return c.Cloud.LoadBalancers(ctx, q)
	}
	return owned(c.s.balancers(ctx, q.ID))
}

// Listeners implements cloudapi.Cloud.
func (c dryRunCloud) Listeners(ctx context.Context, id string) ([]tree.Listener, error) {
	return owned(c.s.listeners(ctx, id))
}

// Pools implements cloudapi.Cloud.
func (c dryRunCloud) Pools(ctx context.Context, id string) ([]tree.Pool, error) {
	return owned(c.s.pools(ctx, id))
}

// Members implements cloudapi.Cloud.
func (c dryRunCloud) Members(ctx context.Context, poolID string) ([]tree.Member, error) {
	return owned(c.s.members(ctx, poolID))
}

// Monitors implements cloudapi.Cloud.
func (c dryRunCloud) Monitors(ctx context.Context) ([]tree.Monitor, error) {
	return owned(c.s.monitors(ctx))
}

// Monitor implements cloudapi.Cloud.
func (c dryRunCloud) Monitor(ctx context.Context, id string) (tree.Monitor, error) {
	if found := first(c.s.monitors(ctx).value, func(m *tree.Monitor) bool { return m.ID == id }); found != nil {
		return *found, nil
	}
	return c.Cloud.Monitor(ctx, id)
}

// FloatingIPs implements cloudapi.Cloud.
func (c dryRunCloud) FloatingIPs(ctx context.Context, portID string) ([]tree.FloatingIP, error) {
	return owned(where(c.s.floatingIPs(ctx), func(ip *tree.FloatingIP) bool { return portID == "" || ip.PortID == portID }))
}

// SecurityGroups implements cloudapi.Cloud.
func (c dryRunCloud) SecurityGroups(ctx context.Context, name string) ([]tree.SecurityGroup, error) {
	return owned(where(c.s.groups(ctx), func(g *tree.SecurityGroup) bool { return name == "" || g.Name == name }))
}
