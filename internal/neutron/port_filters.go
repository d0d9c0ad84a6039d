package neutron

import (
	"strings"
	"sync"

	"underlay/internal/lists"
)

// Filters caches the combined security group rules of each port, for one snapshot of the ports and security groups.
// Ports with the same groups share a filter. It is safe for concurrent use.
type Filters struct {
	groups   map[string]*SecurityGroup
	noGroups bool

	mu               sync.Mutex
	byPort, byGroups map[string]*Filter
}

// NewFilters returns an empty filter cache for the security groups of a project.
func NewFilters(groups []*SecurityGroup) *Filters {
	f := &Filters{groups: make(map[string]*SecurityGroup, len(groups)), byPort: map[string]*Filter{}, byGroups: map[string]*Filter{}}
	for _, g := range groups {
		f.groups[g.ID] = g
	}
	return f
}

// NoFilters returns the filters of a cloud without security groups, where every port allows all traffic.
func NoFilters() *Filters { return &Filters{noGroups: true} }

// NoGroups reports whether f is the result of NoFilters. f may be nil.
func (f *Filters) NoGroups() bool { return f != nil && f.noGroups }

var allowAllFilter = &Filter{Open: true}

// Group returns the security group with the given ID, or nil if it is not visible to the project.
func (f *Filters) Group(id string) *SecurityGroup { return f.groups[id] }

// OfGroups returns a filter that combines the rules of the security groups with the given IDs.
func (f *Filters) OfGroups(ids ...string) *Filter {
	return FilterOf(lists.Map(ids, f.Group)...)
}

// OfPort returns a filter that combines the rules of the port's security groups. Without port security, the filter
// allows all traffic.
func (f *Filters) OfPort(port *Port) *Filter {
	if !port.PortSecurity || f.noGroups {
		return allowAllFilter
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byPort[port.ID] == nil {
		key := strings.Join(port.SecurityGroupIDs, " ")
		if f.byGroups[key] == nil {
			f.byGroups[key] = f.OfGroups(port.SecurityGroupIDs...)
		}
		f.byPort[port.ID] = f.byGroups[key]
	}
	return f.byPort[port.ID]
}
