package openstack

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/openstack/session"
)

// Neutron cannot list what has changed: its filter validation refuses changed_since, which is no attribute
// (neutron/api/api_common.py, get_filters_from_dict), and no list shows what was deleted. So in a project with many
// ports of others, the cluster's are read by filters.

// filterValues is how many values one request filters by. Its URL then has less than 4,000 bytes, half of what Apache
// and nginx accept by default.
const filterValues = 40

// errFilterIgnored means that Neutron returned ports that were not asked for.
var errFilterIgnored = errors.New("a filter was ignored")

// clusterPorts are the ports of a scope.
type clusterPorts struct {
	portList
	scope neutron.Scope
}

// ClusterPorts is Ports for callers that need only the ports of the scope (SetPortScope), however fresh. The result
// may have others too.
func (c *Client) ClusterPorts(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error) {
	if !c.scope.crowded() {
		all, err := c.projectPorts(ctx, maxAge)
		if err != nil || !c.scope.crowded() {
			return all, err
		}
	}
	own, err := c.ownPorts.Get(ctx, maxAge)
	if err == nil && !own.scope.Covers(c.scope.current()) {
		own, err = c.ownPorts.Get(ctx, 0)
	}
	if err == nil || ctx.Err() != nil {
		return own.table().ports, err
	}
	// A proxy may refuse a long URL with any status.
	all, allErr := c.projectPorts(ctx, maxAge)
	if allErr == nil && !errors.Is(err, cloud.ErrUnavailable) && c.scope.suspend() {
		klog.FromContext(ctx).Info("Cannot list only this cluster's ports; listing all ports of the project", "ports", len(all), "reason", err.Error())
	}
	return all, allErr
}

// listClusterPorts reads the ports of the scope, and those that carry its managed security groups.
func (c *Client) listClusterPorts(ctx context.Context) (clusterPorts, error) {
	c.ports.Release(urgentAge)
	scope := c.scope.current()
	s := portSearch{client: c, found: map[string]neutron.Port{}, parents: trunkParents{}}
	s.byFilter(ctx, "device_id", "", scope.Servers, func(p *neutron.Port) []string { return []string{p.DeviceID} })
	s.byID(ctx, nil)
	s.byFilter(ctx, "fixed_ips", "ip_address=", s.unheld(scope.Addresses), (*neutron.Port).Addresses)
	s.byFilter(ctx, "fixed_ips", "subnet_id=", scope.Subnets, subnetsOf)
	s.byID(ctx, scope.Ports)
	s.byGroups(ctx, c.scope.groupsOf(s.ports()))
	s.byFilter(ctx, "network_id", "", s.unnamedNetworks(), func(p *neutron.Port) []string { return []string{p.NetworkID} })
	if s.err != nil {
		return clusterPorts{}, s.err
	}
	c.scope.countOwn(len(s.found))
	return clusterPorts{newPortList(s.ports(), s.parents), scope}, nil
}

// portSearch collects ports. After its first error it makes no more calls.
type portSearch struct {
	client  *Client
	found   map[string]neutron.Port
	parents trunkParents
	// asked are the IDs that were asked for.
	asked []string
	err   error
}

// ports returns what was found, sorted by ID.
func (s *portSearch) ports() []neutron.Port {
	return slices.SortedFunc(maps.Values(s.found), func(a, b neutron.Port) int { return strings.Compare(a.ID, b.ID) })
}

// byFilter adds the ports that have one of the values. of returns the values that a port has.
func (s *portSearch) byFilter(ctx context.Context, key, prefix string, values []string, of func(*neutron.Port) []string) {
	for some := range slices.Chunk(values, filterValues) {
		if s.err != nil {
			return
		}
		query := url.Values{}
		for _, value := range some {
			query.Add(key, prefix+value)
		}
		var ports []neutron.Port
		ports, s.err = s.client.readPorts(ctx, query, s.parents)
		for i := range ports {
			if !slices.ContainsFunc(of(&ports[i]), func(has string) bool { return slices.Contains(some, strings.ToLower(has)) }) {
				s.err = fmt.Errorf("list ports by %s: %w", key, errFilterIgnored)
			}
			s.found[ports[i].ID] = ports[i]
		}
	}
}

// byID adds the ports with these IDs, and the subports of all trunks that were found.
func (s *portSearch) byID(ctx context.Context, ids []string) {
	for s.err == nil {
		ids = slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(ids), maps.Keys(s.parents)))))
		ids = slices.DeleteFunc(ids, func(id string) bool {
			_, found := s.found[id]
			return found || slices.Contains(s.asked, id)
		})
		if len(ids) == 0 {
			return
		}
		s.asked = append(s.asked, ids...)
		s.byFilter(ctx, "id", "", ids, func(p *neutron.Port) []string { return []string{p.ID} })
	}
}

// byGroups adds the ports that carry one of the groups. Most are known by now, so it asks only for their IDs at first.
func (s *portSearch) byGroups(ctx context.Context, groups []string) {
	var ids []string
	for some := range slices.Chunk(groups, filterValues) {
		if s.err != nil {
			return
		}
		var carriers []onlyID
		carriers, s.err = session.Collect[onlyID](ctx, s.client.session, portListing(url.Values{"security_groups": some, "fields": {"id"}}))
		if len(carriers) > len(s.found)+crowd { // as without the extension port-security-groups-filtering
			s.err = fmt.Errorf("list ports by security_groups: %w", errFilterIgnored)
		}
		ids = append(ids, idsOf(carriers)...)
	}
	s.byID(ctx, ids)
}

// unheld returns the addresses that no port has which was found.
func (s *portSearch) unheld(addresses []string) []string {
	held := map[string]bool{}
	for id := range s.found {
		for _, ip := range s.found[id].FixedIPs {
			held[ip.Address] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool { return held[address] })
}

// unnamedNetworks returns the networks on which only subports were found. Nova tells the name of such a network only
// for a server that has a port of its own there.
func (s *portSearch) unnamedNetworks() []string {
	named := map[string]bool{}
	for id := range s.found {
		port := s.found[id]
		if _, sub := s.parents[id]; sub || port.OfServer() {
			named[port.NetworkID] = named[port.NetworkID] || !sub
		}
	}
	maps.DeleteFunc(named, func(_ string, has bool) bool { return has })
	return slices.Sorted(maps.Keys(named))
}

func subnetsOf(port *neutron.Port) []string {
	var ids []string
	for _, ip := range port.FixedIPs {
		ids = append(ids, ip.SubnetID)
	}
	return ids
}
