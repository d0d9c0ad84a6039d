package inventory

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/spec"
)

// neutronCache holds the Neutron lists, and the indexes built from them, that all Services share. The zero value is ready
// to use.
type neutronCache struct {
	subnets          optionalList[neutron.Subnet]
	externalNetworks optionalList[neutron.Network]
	usableNetworks   optionalList[string]
	ports            optionalList[neutron.Port]
	groups           optionalList[*neutron.SecurityGroup]

	mu        sync.Mutex
	portIndex *neutron.PortIndex
	// filters caches the evaluated security group rules. It is valid for the lists filteredPorts and filteredGroups.
	filters        *neutron.Filters
	filteredPorts  []neutron.Port
	filteredGroups []*neutron.SecurityGroup
	// withoutPort has the node addresses that the last port list lacked. missingSince is when one was last added.
	withoutPort  sets.Set[spec.NodeAddress]
	missingSince time.Time
}

// recordMissingPorts records the node addresses that have no known port, and returns since when all of them have been known
// to lack one.
func (n *neutronCache) recordMissingPorts(missing []spec.NodeAddress) time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.withoutPort.HasAll(missing...) {
		n.missingSince = time.Now()
	}
	n.withoutPort = sets.New(missing...)
	return n.missingSince
}

// sameSlice reports whether two slices have the same length and backing array. This is a cheap way to tell that a
// cached list is unchanged, because the caches return a new slice whenever the contents change.
func sameSlice[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

func (n *neutronCache) portIndexFor(ports []neutron.Port) *neutron.PortIndex {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.portIndex == nil || !sameSlice(n.portIndex.All, ports) {
		n.portIndex = neutron.IndexPorts(ports)
	}
	return n.portIndex
}

// securityGroupFiltersFor returns a neutron.Filters, which evaluates the rules of these security groups. It reuses the
// previous result if neither ports nor groups has changed.
func (n *neutronCache) securityGroupFiltersFor(ports []neutron.Port, groups []*neutron.SecurityGroup) *neutron.Filters {
	n.mu.Lock()
	defer n.mu.Unlock()
	current := sameSlice(n.filteredPorts, ports) && sameSlice(n.filteredGroups, groups)
	if n.filters == nil || !current {
		n.filters = neutron.NewFilters(groups)
		n.filteredPorts = ports
		n.filteredGroups = groups
	}
	return n.filters
}

func (i *Inventory) securityGroupsIfReadable(ctx context.Context, maxAge time.Duration) []*neutron.SecurityGroup {
	return i.neutron.groups.get(ctx, func(ctx context.Context) ([]*neutron.SecurityGroup, error) {
		return i.Groups.Since(ctx, time.Now().Add(-maxAge))
	})
}
