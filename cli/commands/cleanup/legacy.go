package cleanup

import (
	"context"
	"fmt"
	"strings"

	"underlay/pkg/openstack"
)

// This file reads data that only earlier releases stored.

// reusedNote is the text that release 0.5 added to a router's description when a second cluster used the router.
const reusedNote = "[underlay: reused by another cluster]"

// hasReusedNote reports whether the router's description contains reusedNote. If it does, a cluster's tag on the router
// does not prove that the routes belong to that cluster.
func hasReusedNote(ctx context.Context, client *openstack.Client, routerID string) (bool, error) {
	state, err := client.RouterState(ctx, routerID)
	if err != nil {
		return false, fmt.Errorf("read router %s: %w", routerID, err)
	}
	return strings.Contains(state.Description, reusedNote), nil
}
