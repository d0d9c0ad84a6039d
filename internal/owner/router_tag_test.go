package owner_test

import (
	"slices"
	"testing"

	"underlay/internal/owner"
)

func TestRouterTags_IgnoresOtherTags(t *testing.T) {
	const stored = "underlay_routes_cluster-1_server-1"
	got := owner.RouterTags([]string{"team_a", "underlay_cluster_x", "underlay_routes_x", "underlay_routes__y", "underlay_routes_x_", stored})
	want := owner.RouterTag{Cluster: "cluster-1", Server: "server-1"}
	if !slices.Equal(got, []owner.RouterTag{want}) || want.String() != stored {
		t.Errorf("got %v, want only %s", got, stored)
	}
}
