package owner_test

import (
	"strings"
	"testing"

	"underlay/internal/owner"
)

func TestAsKept_KeepsServiceAndMark(t *testing.T) {
	c := owner.Cluster{Name: "kubernetes", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}
	short, long := owner.Service{Namespace: "shop", Name: "web"}, owner.Service{Namespace: strings.Repeat("n", 63), Name: strings.Repeat("s", 63)}
	markLast := func(name string) string {
		return owner.FloatingIPPrefix + short.String() + " from cluster " + name + " [" + c.Tag() + "]"
	}
	for description, service := range map[string]owner.Service{
		c.FloatingIPDescription(short): short,
		c.FloatingIPDescription(long):  long,
		markLast(c.Name):               short,
		markLast(strings.Repeat("c", owner.MaxName-len(markLast("")))): short,
	} {
		kept := owner.AsKept(description)
		if !c.KeptFloatingIP(service, kept) || len(kept) > owner.MaxName || !c.CreatedFloatingIP(service, owner.AsCreated(kept)) || owner.WasReplaced(kept) {
			t.Errorf("got %q for %q", kept, description)
		}
	}
}
