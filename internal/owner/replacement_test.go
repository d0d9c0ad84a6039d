package owner_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"underlay/internal/owner"
)

func TestOrigin_RoundTrip(t *testing.T) {
	cluster := owner.Cluster{Name: "blue", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}
	whole := owner.Origin{Replaces: "5d8c5c1e-8f1e-4a39-9a56-000000000001", Restores: "10.0.0.7", Request: "0123456789abcdef"}
	for _, name := range []string{"web", strings.Repeat("long", 15)} {
		for _, plain := range [][]string{nil, {"cost=7"}} {
			tags, description := plain, cluster.BalancerDescription(owner.Service{Namespace: "shop", Name: name})
			for _, want := range []owner.Origin{whole, {Request: "fedcba9876543210"}, {}} {
				tags, description = want.Write(cluster, tags, description)
				if got := owner.OriginOf(tags, description); got != want || len(description) > owner.MaxName || !cluster.Marked(nil, description) {
					t.Errorf("got %+v from %q and %q, want %+v and the cluster's mark", got, tags, description, want)
				}
			}
			if !slices.Equal(tags, plain) {
				t.Errorf("got the tags %q, want %q", tags, plain)
			}
		}
	}
}

func FuzzOrigin(f *testing.F) {
	f.Add("Kubernetes external service shop/web [underlay_cluster_x] from cluster blue [underlay_request_1]")
	f.Add(" [")
	f.Fuzz(func(t *testing.T, description string) {
		want := owner.Origin{Replaces: "old"}
		if _, written := want.Write(owner.Cluster{UID: "x"}, nil, description); owner.OriginOf(nil, written) != want {
			t.Errorf("%q does not have %+v", written, want)
		}
	})
}

func TestOrigin_HistoryIsBounded(t *testing.T) {
	id := func(i int) string { return fmt.Sprintf("5d8c5c1e-8f1e-4a39-9a56-%012d", 999-i) }
	tags, digests := []string{"cost=7"}, []string{}
	var origin owner.Origin
	const rounds = 150
	for i := range rounds {
		digests = append(digests, fmt.Sprintf("%016x", 999-i))
		want := origin.Successor(id(i)).Fulfilling(digests[i], append(origin.EarlierRequests.Items(), digests[max(i-1, 0)]))
		tags, _ = want.Write(owner.Cluster{}, tags, "")
		slices.Reverse(tags) // Octavia keeps no order
		if origin = owner.OriginOf(tags, ""); origin != want {
			t.Fatalf("got %+v from %q, want %+v", origin, tags, want)
		}
	}
	if got := origin.FormerIDs.Items(); len(got) != 24 || got[0] != id(0) || got[23] != id(rounds-2) {
		t.Errorf("got the IDs %q, want the first and the latest", got)
	}
	if got := origin.EarlierRequests.Items(); !slices.Equal(got, digests[rounds-101:rounds-1]) {
		t.Errorf("got the requests %q, want the latest 100", got)
	}
	if len(tags) > 16 || slices.ContainsFunc(tags, func(tag string) bool { return len(tag) > owner.MaxName }) {
		t.Errorf("got too many or too long tags: %q", tags)
	}
}
