package spec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// Problem is an invalid or unsupported setting of a Service or of the configuration. While Read or Resolve returns a
// Problem, no load balancer is created, and an existing load balancer gets only access restrictions and member updates.
type Problem struct {
	// Key is the annotation, the field of the Service or the key of cloud.conf.
	Key string
	// Value is the setting's value; "" if it is not relevant.
	Value string
	// Message describes the mistake, and Advice tells the user how to correct it.
	Message, Advice string

	ranges rangesState
}

// rangesState records whether the source ranges of a Service with a Problem can still be applied.
type rangesState int

const (
	rangesDependOnKey rangesState = iota
	rangesKnown
	rangesUnknown
)

// Error formats the key, value, message and advice on one line.
func (p Problem) Error() string {
	if p.Value == "" {
		return fmt.Sprintf("%s: %s; %s", p.Key, p.Message, p.Advice)
	}
	return fmt.Sprintf("%s: %q %s; %s", p.Key, text.Short(p.Value), p.Message, p.Advice)
}

// Notice is a warning event about a setting that is not applied as requested, or about something else that the user
// should know.
type Notice struct {
	Reason, Message string
	// Advice is true if the warning is only informational: clients are not affected, and no required feature is
	// missing. See NotAsAsked.
	Advice bool
}

// Problems returns the problems in an error of Read or Resolve.
func Problems(err error) (all []Problem) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, e := range joined.Unwrap() {
			all = append(all, Problems(e)...)
		}
	} else if one, ok := errors.AsType[Problem](err); ok {
		all = append(all, one)
	}
	return all
}

// MembersUndetermined reports whether err, an error of Read, makes it impossible to tell which nodes should be members,
// or with which addresses. This is the case if the node selector is invalid, or if a setting that selects the member
// subnet is invalid and a node has several addresses of one IP family.
func MembersUndetermined(in Input, err error) bool {
	subnetUnknown := hasProblemWithKey(err, Prefix+class, Prefix+subnetID, Prefix+memberSubnetID)
	return slices.ContainsFunc(in.Service.Spec.Ports, hasNodePort) && (hasProblemWithKey(err, Prefix+nodeSelector) || subnetUnknown && slices.ContainsFunc(in.Nodes, hasAmbiguousAddress))
}

// RangesUndetermined reports whether an error of Read or Resolve makes it impossible to tell which sources are allowed
// to reach the Service and its members.
func RangesUndetermined(err error) bool {
	keys := []string{sourceRanges, sourceRangesField, memberSubnetID, Prefix + memberSubnetID, Prefix + promRanges, Prefix + vipGroups}
	return slices.ContainsFunc(Problems(err), func(p Problem) bool {
		return p.ranges == rangesUnknown || p.ranges == rangesDependOnKey && slices.Contains(keys, p.Key)
	})
}

func hasProblemWithKey(err error, keys ...string) bool {
	return slices.ContainsFunc(Problems(err), func(p Problem) bool { return slices.Contains(keys, p.Key) })
}

// hasAmbiguousAddress reports whether an eligible node has several addresses, so that its member address depends on the
// member subnet.
func hasAmbiguousAddress(n *v1.Node) bool { return !Excluded(n) && hasMultipleInternalIPs(n) }

// hasMultipleInternalIPs reports whether a node has several internal addresses of one family.
func hasMultipleInternalIPs(n *v1.Node) bool {
	count := map[v1.IPFamily]int{}
	for _, a := range n.Status.Addresses {
		if a.Type == v1.NodeInternalIP {
			count[familyOfAddress(a.Address)]++
		}
	}
	return count[v1.IPv4Protocol] > 1 || count[v1.IPv6Protocol] > 1
}

type problems []Problem

func (all *problems) reject(key, value, message, advice string) {
	*all = append(*all, Problem{Key: key, Value: value, Message: message, Advice: advice})
}

// join returns the problems as one error, sorted and without duplicates.
func (all *problems) join() error {
	slices.SortFunc(*all, func(a, b Problem) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Message, b.Message)) })
	return cloud.Join(lists.Map(slices.Compact(*all), func(p Problem) error { return p })...)
}
