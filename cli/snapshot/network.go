package snapshot

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
)

// Features returns the extensions of Neutron that pod routes need.
func (s *Snapshot) Features(ctx context.Context) Result[routes.Features] {
	return once(ctx, s, Neutron, "extensions", s.Cloud.Features)
}

// PortIndex returns the ports of the project. With an error, the index is empty.
func (s *Snapshot) PortIndex(ctx context.Context) Result[*neutron.PortIndex] {
	found := once(ctx, s, Neutron, "ports", func(ctx context.Context) (*neutron.PortIndex, error) {
		ports, err := s.Lists.Ports(ctx, s.maxAge())
		return neutron.IndexPorts(ports), err
	})
	if found.Err != nil {
		found.Value = neutron.IndexPorts(nil)
	}
	return found
}

// Ports returns the ports of the project.
func (s *Snapshot) Ports(ctx context.Context) Result[[]neutron.Port] {
	found := s.PortIndex(ctx)
	return Result[[]neutron.Port]{Value: found.Value.All, Err: found.Err}
}

// PortGone reports whether a port does not exist. The list has only the project's ports, so a port that is missing
// from the list is read by ID.
func (s *Snapshot) PortGone(ctx context.Context, id string) Result[bool] {
	if id == "" || s.PortIndex(ctx).Value.Port(id) != nil {
		return Result[bool]{}
	}
	return once(ctx, s, Neutron, "port "+id, func(ctx context.Context) (bool, error) {
		_, err := s.Cloud.Port(ctx, id)
		if errors.Is(err, cloud.ErrNotFound) {
			return true, nil
		}
		return false, err
	})
}

// DisabledPorts returns the IDs of the project's ports that are disabled.
func (s *Snapshot) DisabledPorts(ctx context.Context) Result[[]string] {
	return once(ctx, s, Neutron, "disabled ports", s.Cloud.DisabledPorts)
}

// DisabledNetworks returns the IDs of the visible networks that are disabled.
func (s *Snapshot) DisabledNetworks(ctx context.Context) Result[[]string] {
	return once(ctx, s, Neutron, "disabled networks", s.Cloud.DisabledNetworks)
}

// Subnets returns the visible subnets.
func (s *Snapshot) Subnets(ctx context.Context) Result[[]neutron.Subnet] {
	return once(ctx, s, Neutron, "subnets", s.Lists.Subnets)
}

// ExternalNetworks returns the visible external networks.
func (s *Snapshot) ExternalNetworks(ctx context.Context) Result[[]neutron.Network] {
	return once(ctx, s, Neutron, "external networks", s.Cloud.ExternalNetworks)
}

func (s *Snapshot) groups(ctx context.Context) listed[neutron.SecurityGroup] {
	return list(ctx, s, Neutron, "security groups", func(ctx context.Context) ([]neutron.SecurityGroup, error) { return s.Lists.SecurityGroups(ctx, "") })
}

// Groups returns the security groups of the project.
func (s *Snapshot) Groups(ctx context.Context) Result[[]neutron.SecurityGroup] {
	return s.groups(ctx).all()
}

// GroupsNamed returns the security groups with a name.
func (s *Snapshot) GroupsNamed(ctx context.Context, name string) Result[[]neutron.SecurityGroup] {
	return s.groups(ctx).find(by("name", func(g *neutron.SecurityGroup) string { return g.Name }), name)
}

func (s *Snapshot) floatingIPs(ctx context.Context) listed[tree.FloatingIP] {
	return list(ctx, s, Neutron, "floating IPs", func(ctx context.Context) ([]tree.FloatingIP, error) { return s.Lists.FloatingIPs(ctx, "") })
}

// FloatingIPs returns those of the project.
func (s *Snapshot) FloatingIPs(ctx context.Context) Result[[]tree.FloatingIP] {
	return s.floatingIPs(ctx).all()
}

// FloatingIPsOn returns the floating IPs of a port.
func (s *Snapshot) FloatingIPsOn(ctx context.Context, portID string) Result[[]tree.FloatingIP] {
	return s.floatingIPs(ctx).find(by("port", func(ip *tree.FloatingIP) string { return ip.PortID }), portID)
}

// FloatingIP returns the floating IP with an address, or nil.
func (s *Snapshot) FloatingIP(ctx context.Context, address string) Result[*tree.FloatingIP] {
	return s.floatingIPs(ctx).one(by("address", func(ip *tree.FloatingIP) string { return ip.Address }), address)
}

// Router returns a router, or nil if these credentials see none with that ID.
func (s *Snapshot) Router(ctx context.Context, id string) Result[*neutron.RouterState] {
	return once(ctx, s, Neutron, "router "+id, func(ctx context.Context) (*neutron.RouterState, error) {
		found, err := s.Cloud.RouterState(ctx, id)
		if err != nil {
			return unlessGone[*neutron.RouterState](nil, fmt.Errorf("read the router: %w", err))
		}
		return &found, nil
	})
}

// RouterIDs finds the routers with an interface on a subnet. The list of ports lacks those of other projects.
func (s *Snapshot) RouterIDs(ctx context.Context, subnetID string) Result[[]string] {
	return once(ctx, s, Neutron, "routers on "+subnetID, func(ctx context.Context) ([]string, error) {
		var ids []string
		for _, p := range s.PortIndex(ctx).Value.InterfacesOn(subnetID) {
			ids = append(ids, p.DeviceID)
		}
		if len(ids) > 0 {
			return lists.Unique(ids), nil
		}
		ids, err := s.Cloud.RoutersOn(ctx, []string{subnetID})
		if err != nil {
			return nil, fmt.Errorf("find the routers of subnet %s: %w", subnetID, err)
		}
		return ids, nil
	})
}

// RoutersOn returns the visible routers with an interface on a subnet. With an error, it has those that could be read.
func (s *Snapshot) RoutersOn(ctx context.Context, subnetID string) Result[[]*neutron.RouterState] {
	ids := s.RouterIDs(ctx, subnetID)
	all := Result[[]*neutron.RouterState]{Err: ids.Err}
	for _, id := range ids.Value {
		switch found := s.Router(ctx, id); {
		case found.Err != nil:
			all.Err = found.Err
		case found.Value != nil:
			all.Value = append(all.Value, found.Value)
		}
	}
	return all
}

// OnlyRouter returns the ID of the project's router if it has just one, and the credentials may list them; else "".
func (s *Snapshot) OnlyRouter(ctx context.Context) string {
	if all := once(ctx, s, Neutron, "routers", s.Cloud.RouterStates).Value; len(all) == 1 {
		return all[0].ID
	}
	return ""
}

// ForeignRouter is routes.DescribeForeignRouter.
func (s *Snapshot) ForeignRouter(ctx context.Context, id string, subnets []string) string {
	return once(ctx, s, Neutron, "owner of router "+id+" on "+strings.Join(subnets, ", "), func(ctx context.Context) (string, error) {
		return routes.DescribeForeignRouter(ctx, s.Cloud, id, subnets), nil
	}).Value
}

// NetworkQuotas returns the project's quotas at Neutron by resource, such as "floatingip".
func (s *Snapshot) NetworkQuotas(ctx context.Context) Result[map[string]openstack.Quota] {
	return once(ctx, s, Neutron, "network quotas", s.Cloud.NetworkQuotas)
}
