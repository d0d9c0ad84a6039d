package stored

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
)

// ConditionAddressChanged is the type of the Service condition that lists the addresses that the Service has lost. It is
// written in the same patch as the new status, so a restart cannot lose it.
const ConditionAddressChanged = "LoadBalancerAddressChanged"

// AddressChange is a change of a Service's published address that the Service did not request.
type AddressChange struct {
	// New is "" while the Service has no address in place of Old.
	Old, New string
	// Cause is a clause such as "the floating IP was deleted".
	Cause string
}

// IsComplete reports whether the Service has a new address.
func (c AddressChange) IsComplete() bool { return c.New != "" }

// String describes the change in one sentence.
func (c AddressChange) String() string {
	if !c.IsComplete() {
		return "The Service lost the address " + c.Old + ", because " + c.Cause
	}
	return "The Service's address changed from " + c.Old + " to " + c.New + ", because " + c.Cause
}

const changeSeparator = "; "

// changePattern matches the result of AddressChange.String.
var changePattern = regexp.MustCompile(`^The Service(?: lost the address|'s address changed from) (\S+)(?: to (\S+))?, because (.+)$`)

// AddressChangesOf reads the Service's LoadBalancerAddressChanged condition, and returns the time at which it was last
// written. It skips the parts that it cannot parse.
func AddressChangesOf(service *v1.Service) (changes []AddressChange, at time.Time) {
	condition := meta.FindStatusCondition(service.Status.Conditions, ConditionAddressChanged)
	if condition == nil {
		return nil, at
	}
	for sentence := range strings.SplitSeq(condition.Message, changeSeparator) {
		if m := changePattern.FindStringSubmatch(sentence); m != nil && isIP(m[1]) && (m[2] == "" || isIP(m[2])) {
			changes = append(changes, AddressChange{Old: m[1], New: m[2], Cause: m[3]})
		}
	}
	return changes, condition.LastTransitionTime.Time
}

func isIP(text string) bool {
	address, err := netip.ParseAddr(text)
	return err == nil && address.Zone() == ""
}

// AddressChangedCondition encodes the changes as a Service condition. It returns nil if there are none.
func AddressChangedCondition(changes []AddressChange) *metav1.Condition {
	if len(changes) == 0 {
		return nil
	}
	sentences := lists.Map(changes, func(c AddressChange) string { return strings.ReplaceAll(c.String(), changeSeparator, ", ") })
	condition := &metav1.Condition{Type: ConditionAddressChanged, Status: metav1.ConditionTrue, Reason: "AddressLost", Message: strings.Join(sentences, changeSeparator)}
	if slices.ContainsFunc(changes, AddressChange.IsComplete) {
		condition.Reason = "AddressReplaced"
	}
	return condition
}
