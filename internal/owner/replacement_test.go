package owner_test

import (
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
