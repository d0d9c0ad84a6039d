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

func TestWithKeepRequest(t *testing.T) {
	const uid = "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"
	short, long := owner.Service{Namespace: "shop", Name: "web"}, owner.Service{Namespace: strings.Repeat("n", 63), Name: strings.Repeat("s", 63)}
	for _, c := range []owner.Cluster{{Name: "blue", UID: uid}, {Name: uid, UID: uid}, {Name: "blue", Alias: uid}} {
		for _, s := range []owner.Service{short, long} {
			upstream := owner.FloatingIPPrefix + s.String() + " from cluster " + c.Name
			for _, plain := range []string{c.FloatingIPDescription(s), upstream, upstream + " [" + c.Tag() + "]"} {
				got := owner.WithKeepRequest(plain, true)
				name, service := owner.ParseDescription(got)
				readsAlike := name == c.Name && c.NewServices([]owner.Service{s}).Has(service) && c.CreatedFloatingIP(s, got) == c.CreatedFloatingIP(s, plain)
				if !owner.HasKeepRequest(got) || !readsAlike || max(len(got), len(owner.AsKept(got))) > owner.MaxName || owner.WithKeepRequest(got, true) != got {
					t.Errorf("%q became %q", plain, got)
				}
				if owner.HasKeepRequest(owner.WithKeepRequest(got, false)) || owner.HasKeepRequest(owner.AsKept(got)) {
					t.Errorf("the request stays in %q", got)
				}
			}
		}
	}
	for _, plain := range []string{owner.Cluster{Name: "blue", UID: uid}.FloatingIPDescription(short), owner.FloatingIPPrefix + "shop/web from cluster blue", owner.FloatingIPPrefix + "shop/web"} {
		if got := owner.WithKeepRequest(owner.WithKeepRequest(plain, true), false); got != plain {
			t.Errorf("got %q, want %q", got, plain)
		}
	}
}
