package spec

// Names gives every annotation by the name under which Read looks for it.
var Names = annotationsByName

// MatchName and MatchTags select subnets.
var (
	MatchName = matchesNamePattern
	MatchTags = matchesTagSelector
)
