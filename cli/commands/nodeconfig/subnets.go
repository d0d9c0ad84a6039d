package nodeconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Subnet is a Neutron subnet that the project sees.
type Subnet struct {
	ID, Name, NetworkID string
	CIDR                netip.Prefix
	// Unlikely subnets are chosen only by name: external ones, and those that cloud.conf speaks against.
	Unlikely bool
}

// Range returns the subnet as messages name it.
func (s Subnet) Range() Range { return Range{"subnet " + cmp.Or(s.Name, s.ID), s.CIDR} }

func (s Subnet) isNamed(name string) bool {
	cidr, _ := netip.ParsePrefix(name) // an invalid one equals no subnet's
	return s.ID == name || s.Name == name || s.CIDR == cidr.Masked()
}

// ChooseSubnets returns the nodes' subnets, sorted by CIDR: all subnets of each network on which one is named, since a
// port gets its addresses from any of them. A name may be an ID or a CIDR. Without names, only one network may be likely.
func ChooseSubnets(all []Subnet, names []string) ([]Subnet, error) {
	var networks []string
	for _, name := range names {
		named := filter(all, func(s Subnet) bool { return name != "" && s.isNamed(name) })
		found := NetworkIDs(named)
		switch len(found) {
		case 0:
			return nil, fmt.Errorf("--subnet: the project sees no subnet %q%s", name, choices(all))
		case 1:
			networks = append(networks, found[0])
		default:
			return nil, fmt.Errorf("--subnet: several networks have a subnet %q%s", name, choices(named))
		}
	}
	if len(names) == 0 {
		likely := filter(all, func(s Subnet) bool { return !s.Unlikely })
		networks = NetworkIDs(likely)
		switch {
		case len(networks) == 0:
			return nil, errors.New("found no subnet for the nodes: create one first" + choices(all))
		case len(networks) > 1:
			return nil, errors.New("the nodes may be on several networks" + choices(likely))
		}
	}
	chosen := filter(all, func(s Subnet) bool { return slices.Contains(networks, s.NetworkID) })
	slices.SortStableFunc(chosen, func(a, b Subnet) int { return a.CIDR.Compare(b.CIDR) })
	return chosen, nil
}

// NetworkIDs returns the networks of the subnets, each once.
func NetworkIDs(subnets []Subnet) []string {
	var ids []string
	for _, subnet := range subnets {
		ids = append(ids, subnet.NetworkID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// choices is the end of an error: the flag that chooses each subnet.
func choices(subnets []Subnet) string {
	if len(subnets) == 0 {
		return ""
	}
	lines := []string{"; you can choose from:"}
	for _, subnet := range subnets {
		lines = append(lines, fmt.Sprintf("  --subnet %s  # %s %q", subnet.ID, subnet.CIDR, subnet.Name))
	}
	return strings.Join(lines, "\n")
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !keep(one) })
}
