package owner

import (
	"slices"
	"strings"
)

const (
	replacesPrefix = "underlay_replaces_"
	addressPrefix  = "underlay_restores_"
	requestPrefix  = "underlay_request_"
	formerPrefix   = "underlay_former_"
	earlierPrefix  = "underlay_fulfilled_"
	trialPrefix    = "underlay_trial_"
)

// Origin says why a load balancer was created. It is stored in tags or, where the API has none, at the end of the
// description. Each field may be empty.
type Origin struct {
	// Replaces is the ID of the load balancer that it was built to replace.
	Replaces string
	// Restores is a private address that it could not get, because an earlier load balancer still had it.
	Restores string
	// Request is the digest of the last request for a replacement that it fulfills.
	Request string
	// FormerIDs are the load balancers before Replaces, and EarlierRequests the digests before Request. Only tags have room
	// for them.
	FormerIDs, EarlierRequests History
}

const (
	// maxFormerIDs limits FormerIDs. The first one always stays, and so do those that are in use.
	maxFormerIDs = 24
	// maxEarlierRequests limits EarlierRequests. The latest ones stay.
	maxEarlierRequests = 100
)

// Predecessors returns FormerIDs and Replaces.
func (o Origin) Predecessors() []string {
	if o.Replaces == "" {
		return o.FormerIDs.Items()
	}
	return append(o.FormerIDs.Items(), o.Replaces)
}

// Successor returns the origin of the load balancer that replaces the one with this origin and ID. inUse are the IDs that
// Services name.
func (o Origin) Successor(id string, inUse ...string) Origin {
	var kept []string
	all := o.Predecessors()
	for i, former := range all {
		recent := len(all)-i < maxFormerIDs
		if i == 0 || recent || slices.Contains(inUse, former) {
			kept = append(kept, former)
		}
	}
	return Origin{Replaces: id, FormerIDs: NewHistory(kept)}
}

// Fulfilling returns the origin with a request ("": none), and with those that were fulfilled before, the oldest first.
func (o Origin) Fulfilling(request string, before []string) Origin {
	earlier := slices.DeleteFunc(slices.Clone(before), func(digest string) bool { return digest == request })
	o.Request, o.EarlierRequests = request, NewHistory(earlier[max(len(earlier)-maxEarlierRequests, 0):])
	return o
}

// OriginOf reads the origin of a load balancer. tags are nil where the API has none.
func OriginOf(tags []string, description string) (o Origin) {
	if tags == nil {
		_, tags = cutOrigin(description)
	}
	for _, tag := range tags {
		if id, ok := strings.CutPrefix(tag, replacesPrefix); ok {
			o.Replaces = id
		} else if address, ok := strings.CutPrefix(tag, addressPrefix); ok {
			o.Restores = address
		} else if digest, ok := strings.CutPrefix(tag, requestPrefix); ok {
			o.Request = digest
		}
	}
	o.FormerIDs, o.EarlierRequests = historyIn(tags, formerPrefix), historyIn(tags, earlierPrefix)
	return o
}

// Write returns the tags and the description of a load balancer with this origin in place of any other.
func (o Origin) Write(c Cluster, tags []string, description string) ([]string, string) {
	own := slices.DeleteFunc([]string{replacesPrefix + o.Replaces, requestPrefix + o.Request, addressPrefix + o.Restores},
		func(tag string) bool { return !isOriginTag(tag) })
	if tags != nil {
		tags = append(slices.DeleteFunc(slices.Clone(tags), isOriginTag), own...)
		tags = append(tags, slices.Concat(o.FormerIDs.tags(formerPrefix), o.EarlierRequests.tags(earlierPrefix))...)
		slices.Sort(tags)
		return tags, description
	}
	description, _ = cutOrigin(description)
	if len(own) == 0 {
		return nil, description
	}
	suffix := " [" + strings.Join(own, " ") + "]"
	if len(description)+len(suffix) > MaxName {
		description = "[" + c.Tag() + "]"
	}
	return nil, description + suffix
}

func isOriginTag(tag string) bool { return OriginOf([]string{tag}, "") != Origin{} }

// cutOrigin splits a description into its text and the tags of an origin.
func cutOrigin(description string) (text string, tags []string) {
	at := strings.LastIndex(description, " [")
	if at < 0 || !isOriginTag(description[at+2:]) {
		return description, nil
	}
	return description[:at], strings.Fields(strings.TrimSuffix(description[at+2:], "]"))
}

// TrialName names a load balancer that only tests whether the one with this name can be recreated. No Service is served
// by a load balancer of such a name.
func TrialName(balancer string) string { return TruncateName(trialPrefix + balancer) }

// IsTrialName reports whether the name is one of TrialName.
func IsTrialName(name string) bool { return strings.HasPrefix(name, trialPrefix) }
