package instances

import "context"

// RestoreReadyNodes is one period of Run.
func (i *Instances) RestoreReadyNodes(ctx context.Context) { i.restoreReadyNodes(ctx) }

// Remembered is the number of things that are kept about Nodes and servers.
func (i *Instances) Remembered() int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return len(i.unmanaged) + len(i.matchedServers) + len(i.notFound) + len(i.lookups)
}
