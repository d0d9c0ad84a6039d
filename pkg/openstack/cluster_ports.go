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

// This file lists only the cluster's ports, by using filters, in a project that has many unrelated ports. Listing only
// the changes is not possible: Neutron's filter validation rejects changed_since because it is not an attribute
// (neutron/api/api_common.py, get_filters_from_dict), and no list shows deleted ports.

// maxFilterValues is the largest number of filter values in one request. It keeps the URL below 4,000 bytes, which is
// half of what Apache and nginx accept by default.
const maxFilterValues = 40

// errFilterIgnored means that Neutron returned ports that do not match the filter.
var errFilterIgnored = errors.New("a filter was ignored")

// clusterPorts is a filtered list of ports, together with the scope for which it was read.
type clusterPorts struct {
	portList
	scope neutron.Scope
}

// ClusterPorts returns the ports in the scope (see SetPortScope), and possibly others. Unlike Ports, it may return a
// filtered list however small maxAge is.
func (c *Client) ClusterPorts(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error) {
	if !c.scope.shouldFilter() {
		all, err := c.projectPorts(ctx, maxAge)
		if err != nil || !c.scope.shouldFilter() {
			return all, err
		}
	}
	own, err := c.scopedPorts.Get(ctx, maxAge)
	if err == nil && !own.scope.Covers(c.scope.current()) {
		own, err = c.scopedPorts.Get(ctx, 0)
	}
	if err == nil || ctx.Err() != nil {
		return own.table().ports, err
	}
	// A proxy may refuse a long URL with any status.
	all, allErr := c.projectPorts(ctx, maxAge)
	if allErr == nil && !errors.Is(err, cloud.ErrUnavailable) && c.scope.suspendFiltering() {
		klog.FromContext(ctx).Info("Cannot list only this cluster's ports; listing all ports of the project", "ports", len(all), "reason", err.Error())
	}
	return all, allErr
}

// listClusterPorts reads the ports in the scope, and the ports that share a managed security group with them.
func (c *Client) listClusterPorts(ctx context.Context) (clusterPorts, error) {
	c.ports.Release(minScopedListAge)
	scope := c.scope.current()
	s := portSearch{client: c, found: map[string]neutron.Port{}, parents: trunkParents{}}
	s.byFilter(ctx, "device_id", "", scope.Servers, func(p *neutron.Port) []string { return []string{p.DeviceID} })
	s.byID(ctx, nil)
	s.byFilter(ctx, "fixed_ips", "ip_address=", s.addressesWithoutPort(scope.Addresses), (*neutron.Port).Addresses)
	s.byFilter(ctx, "fixed_ips", "subnet_id=", scope.Subnets, subnetsOf)
	s.byID(ctx, scope.Ports)
	s.byGroups(ctx, c.scope.relevantGroups(s.ports()))
	s.byFilter(ctx, "network_id", "", s.networksWithOnlySubports(), func(p *neutron.Port) []string { return []string{p.NetworkID} })
	if s.err != nil {
		return clusterPorts{}, s.err
	}
	c.scope.setClusterPortCount(len(s.found))
	return clusterPorts{newPortList(s.ports(), s.parents), scope}, nil
}

// portSearch collects the results of several filtered port lists. After the first error it makes no more calls.
type portSearch struct {
	client  *Client
	found   map[string]neutron.Port
	parents trunkParents
	// requestedIDs are the port IDs that have been looked up, whether or not they were found.
	requestedIDs []string
	err          error
}

// ports returns the ports found so far, sorted by ID.
func (s *portSearch) ports() []neutron.Port {
	return slices.SortedFunc(maps.Values(s.found), func(a, b neutron.Port) int { return strings.Compare(a.ID, b.ID) })
}

// byFilter adds the ports that match the filter key=prefix+value for any of the values. valuesOf returns a port's
// values for that filter, so that byFilter can detect when Neutron ignores it.
func (s *portSearch) byFilter(ctx context.Context, key, prefix string, values []string, valuesOf func(*neutron.Port) []string) {
	for batch := range slices.Chunk(values, maxFilterValues) {
		if s.err != nil {
			return
		}
		query := url.Values{}
		for _, value := range batch {
			query.Add(key, prefix+value)
		}
		var ports []neutron.Port
		ports, s.err = s.client.readPorts(ctx, query, s.parents)
		for i := range ports {
			if !slices.ContainsFunc(valuesOf(&ports[i]), func(has string) bool { return slices.Contains(batch, strings.ToLower(has)) }) {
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
			return found || slices.Contains(s.requestedIDs, id)
		})
		if len(ids) == 0 {
			return
		}
		s.requestedIDs = append(s.requestedIDs, ids...)
		s.byFilter(ctx, "id", "", ids, func(p *neutron.Port) []string { return []string{p.ID} })
	}
}

// byGroups adds the ports that have one of the security groups. Earlier searches have found most of them, so it lists
// only their IDs and then reads the missing ports.
func (s *portSearch) byGroups(ctx context.Context, groups []string) {
	var ids []string
	for batch := range slices.Chunk(groups, maxFilterValues) {
		if s.err != nil {
			return
		}
		var portsWithGroup []objectRef
		portsWithGroup, s.err = session.Collect[objectRef](ctx, s.client.session, portListing(url.Values{"security_groups": batch, "fields": {"id"}}))
		if len(portsWithGroup) > len(s.found)+maxUnrelatedPorts { // Neutron may lack port-security-groups-filtering.
			s.err = fmt.Errorf("list ports by security_groups: %w", errFilterIgnored)
		}
		ids = append(ids, idsOf(portsWithGroup)...)
	}
	s.byID(ctx, ids)
}

// addressesWithoutPort returns the addresses that belong to none of the ports found so far.
func (s *portSearch) addressesWithoutPort(addresses []string) []string {
	assigned := map[string]bool{}
	for id := range s.found {
		for _, ip := range s.found[id].FixedIPs {
			assigned[ip.Address] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool { return assigned[address] })
}

// networksWithOnlySubports returns the networks on which the search has found trunk subports but no regular server
// port. Nova reports the name of a network only for a server that has a regular port on it.
func (s *portSearch) networksWithOnlySubports() []string {
	hasServerPort := map[string]bool{}
	for id := range s.found {
		port := s.found[id]
		if _, sub := s.parents[id]; sub || port.OfServer() {
			hasServerPort[port.NetworkID] = hasServerPort[port.NetworkID] || !sub
		}
	}
	maps.DeleteFunc(hasServerPort, func(_ string, has bool) bool { return has })
	return slices.Sorted(maps.Keys(hasServerPort))
}

func subnetsOf(port *neutron.Port) []string {
	var ids []string
	for _, ip := range port.FixedIPs {
		ids = append(ids, ip.SubnetID)
	}
	return ids
}
