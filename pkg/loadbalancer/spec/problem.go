package spec

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/text"
)

// Problem is an invalid or unsupported setting of a Service or of the configuration. Until it is corrected, the Service
// gets no load balancer, and an existing one only follows the nodes.
type Problem struct {
	// Key is the annotation, the field of the Service or the key of cloud.conf.
	Key string
	// Value is the setting's value; "" if it is not relevant.
	Value string
	// Message says what is wrong, Advice what to write instead.
	Message, Advice string
}

// Error is key, value, message and advice on one line.
func (p Problem) Error() string {
	text := p.Key
	if p.Value != "" {
		text += fmt.Sprintf(": %q", truncate(p.Value))
	} else {
		text += ":"
	}
	text += " " + p.Message
	if p.Advice != "" {
		text += "; " + p.Advice
	}
	return text
}

// Notice is a warning event about a setting that is not applied as requested, or about something else that the user
// should know.
type Notice struct{ Reason, Message string }

// Problems returns the problems in an error of Read or Resolve.
func Problems(err error) []Problem {
	var one Problem
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var all []Problem
		for _, e := range joined.Unwrap() {
			all = append(all, Problems(e)...)
		}
		return all
	}
	if errors.As(err, &one) {
		return []Problem{one}
	}
	return nil
}

// MembersUndetermined reports whether an error of Read leaves open which nodes serve the Service,
// or at which of several addresses.
func MembersUndetermined(in Input, err error) bool {
	return slices.ContainsFunc(in.Service.Spec.Ports, byNode) && slices.ContainsFunc(Problems(err), func(p Problem) bool {
		switch p.Key {
		case Prefix + nodeSelector:
			return true
		case Prefix + class, Prefix + subnetID, Prefix + memberSubnetID:
			return slices.ContainsFunc(in.Nodes, func(n *v1.Node) bool { return !Excluded(n) && manyAddresses(n) })
		default:
			return false
		}
	})
}

// manyAddresses reports whether a node has several internal addresses of one family.
func manyAddresses(n *v1.Node) bool {
	seen := map[v1.IPFamily]bool{}
	for _, a := range n.Status.Addresses {
		if family := familyOfText(a.Address); a.Type == v1.NodeInternalIP && family != "" {
			if seen[family] {
				return true
			}
			seen[family] = true
		}
	}
	return false
}

// join makes one error of problems: sorted, each once.
func join(problems []Problem) error {
	slices.SortFunc(problems, func(a, b Problem) int {
		return strings.Compare(a.Key+"\x00"+a.Message, b.Key+"\x00"+b.Message)
	})
	var errs []error
	for _, p := range slices.Compact(problems) {
		errs = append(errs, p)
	}
	return cloud.Join(errs...)
}

// maxValueLength is how much of a value a message shows.
const maxValueLength = 80

func truncate(value string) string {
	if value = text.Redact(value); len(value) <= maxValueLength {
		return value
	}
	return strings.ToValidUTF8(value[:maxValueLength], "") + "…"
}
