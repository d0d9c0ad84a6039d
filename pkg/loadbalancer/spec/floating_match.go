package spec

import "underlay/pkg/loadbalancer/tree"

// MatchesFloatingSubnet reports whether values of floating-subnet and floating-subnet-tags select a subnet. Either may be "".
func MatchesFloatingSubnet(pattern, tags string, subnet tree.Subnet) bool {
	return matchName(pattern, subnet.Name) && matchTags(tags, subnet.Tags)
}
