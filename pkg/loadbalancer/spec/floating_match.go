package spec

import "underlay/internal/neutron"

// MatchesFloatingSubnet reports whether a subnet matches the name pattern of floating-subnet and the tags of
// floating-subnet-tags. Either may be "".
func MatchesFloatingSubnet(pattern, tags string, subnet neutron.Subnet) bool {
	return matchesNamePattern(pattern, subnet.Name) && matchesTagSelector(tags, subnet.Tags)
}
