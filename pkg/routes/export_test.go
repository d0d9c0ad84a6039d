package routes

import (
	"context"
	"errors"
	"net/netip"
)

// CommitBatch executes one batch of changes of the same route: for each entry of removes, a delete or a create.
// Callers of the Controller get both into one batch only by a race.
func (c *Controller) CommitBatch(ctx context.Context, destination, hop string, removes []bool) error {
	route := routeKey{netip.MustParsePrefix(destination), netip.MustParseAddr(hop)}
	var changes []routerChange
	for _, remove := range removes {
		changes = append(changes, routerChange{key: route, remove: remove})
	}
	return errors.Join(c.routerWriter.commit(ctx, changes)...)
}
