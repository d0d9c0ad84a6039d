package controller

import (
	"context"

	"k8s.io/klog/v2"

	"underlay/pkg/volumes/block"
)

// maxMigrationWaits is how many attachments may wait for a live migration at a time. Each occupies a worker of the
// attacher, which has ten by default.
const maxMigrationWaits = 5

func isLiveMigrating(s block.Server) bool { return s.TaskState == "migrating" }

// awaitLiveMigration reports whether the server was being live-migrated, and that ended before the call's deadline.
// Waiting is faster than failing: after errors, kube-controller-manager notices an attachment up to two minutes late.
func (p *project) awaitLiveMigration(ctx context.Context, server block.Server) bool {
	if !isLiveMigrating(server) {
		return false
	}
	defer p.migrationWaits.Add(-1)
	if p.migrationWaits.Add(1) > maxMigrationWaits {
		return false
	}
	klog.FromContext(ctx).Info("Waiting for a live migration to end before attaching a volume", "server", server.ID)
	return pollUntil(ctx, "server "+server.ID, func() (progress, error) {
		now, err := p.server(ctx, server.ID)
		return progress{ended: !isLiveMigrating(now)}, err
	}) == nil
}
