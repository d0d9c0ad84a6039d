package stored_test

import (
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/pkg/loadbalancer/internal/stored"
)

func TestAddressChanges(t *testing.T) {
	parse := func(message string) []stored.AddressChange {
		conditions := []metav1.Condition{{Type: stored.ConditionAddressChanged, Message: message}}
		changes, _ := stored.AddressChangesOf(&v1.Service{Status: v1.ServiceStatus{Conditions: conditions}})
		return changes
	}
	const message = "The Service's address changed from 203.0.113.4 to 203.0.113.5, because a, b; The Service lost the address 2001:db8::1, because c"
	changes := []stored.AddressChange{{Old: "203.0.113.4", New: "203.0.113.5", Cause: "a; b"}, {Old: "2001:db8::1", Cause: "c"}}
	if got := stored.AddressChangedCondition(changes).Message; got != message {
		t.Errorf("got %q, want %q", got, message)
	}
	changes[0].Cause = "a, b"
	if got := parse(message); !slices.Equal(got, changes) {
		t.Errorf("got %v, want %v", got, changes)
	}
	for _, invalid := range []string{"", "changed", "The Service lost the address x, because c", "The Service's address changed from 203.0.113.4 to fe80::1%x, because c"} {
		if got := parse(invalid); got != nil {
			t.Errorf("%q: got %v, want no change", invalid, got)
		}
	}
}
