package instances

import "context"

// RestoreReadyNodes runs one iteration of the loop in Run that removes the out-of-service taint from Ready Nodes.
func (i *Instances) RestoreReadyNodes(ctx context.Context) { i.untaintReadyNodes(ctx) }

// Remembered returns the number of entries that are stored in memory about Nodes and servers.
func (i *Instances) Remembered() int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return len(i.unmanaged) + len(i.matchedServers) + len(i.notFound) + len(i.lookups)
}
