package spec

import "underlay/pkg/loadbalancer/setting"

// Names gives every annotation by the name under which Read looks for it.
var Names = setting.ByName

// MatchName and MatchTags select subnets.
var (
	MatchName = matchesNamePattern
	MatchTags = matchesTagSelector
)
