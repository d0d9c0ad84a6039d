package inventory

import (
	"context"
	"sync"
	"time"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

// neutronCache holds the Neutron lists, and the indexes built from them, that all Services share. The zero value is ready
// to use.
type neutronCache struct {
	subnets          optionalList[tree.Subnet]
	externalNetworks optionalList[tree.Network]
	usableNetworks   optionalList[string]
	ports            optionalList[tree.Port]
	groups           optionalList[*tree.SecurityGroup]

	mu        sync.Mutex
	portIndex *neutron.PortIndex
	// filters caches the evaluated security group rules. It is valid for the lists filteredPorts and filteredGroups.
	filters        *tree.Filters
	filteredPorts  []tree.Port
	filteredGroups []*tree.SecurityGroup
}

// sameSlice reports whether two slices have the same length and backing array. This is a cheap way to tell that a
// cached list is unchanged, because the caches return a new slice whenever the contents change.
func sameSlice[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

func (n *neutronCache) portIndexFor(ports []tree.Port) *neutron.PortIndex {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.portIndex == nil || !sameSlice(n.portIndex.All, ports) {
		n.portIndex = neutron.IndexPorts(ports)
	}
	return n.portIndex
}

// securityGroupFiltersFor returns a tree.Filters, which evaluates the rules of these security groups. It reuses the
// previous result if neither ports nor groups has changed.
func (n *neutronCache) securityGroupFiltersFor(ports []tree.Port, groups []*tree.SecurityGroup) *tree.Filters {
	n.mu.Lock()
	defer n.mu.Unlock()
	current := sameSlice(n.filteredPorts, ports) && sameSlice(n.filteredGroups, groups)
	if n.filters == nil || !current {
		n.filters = tree.NewFilters(groups)
		n.filteredPorts = ports
		n.filteredGroups = groups
	}
	return n.filters
}

func (i *Inventory) securityGroupsIfReadable(ctx context.Context, maxAge time.Duration) []*tree.SecurityGroup {
	return i.neutron.groups.get(ctx, func(ctx context.Context) ([]*tree.SecurityGroup, error) {
		return i.Groups.Since(ctx, time.Now().Add(-maxAge))
	})
}

func (i *Inventory) securityGroupsUnsupported() bool {
	client, ok := i.cloud.(interface{ LacksSecurityGroups() bool })
	return ok && client.LacksSecurityGroups()
}
