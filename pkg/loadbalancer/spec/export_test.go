package spec

import (
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/setting"
)

// Names gives every annotation by the name under which Read looks for it.
var Names = setting.ByName

// MatchName selects subnets by name.
func MatchName(pattern, name string) bool {
	return MatchesFloatingSubnet(pattern, "", neutron.Subnet{Name: name})
}

// MatchTags selects subnets by tags.
func MatchTags(choice string, tags []string) bool {
	return MatchesFloatingSubnet("", choice, neutron.Subnet{Tags: tags})
}
