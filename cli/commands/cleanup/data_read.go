package cleanup

import (
	"cmp"
	"context"
	"fmt"

	"underlay/cli/connect"
	"underlay/cli/snapshot"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
)

// readData reads the volumes, snapshots and backups of the project. It returns none if the cloud has no Cinder.
func readData(ctx context.Context, from *storage.Client) (projectData, error) {
	read := snapshot.New(snapshot.Options{Cinder: from, Whole: true})
	volumes := read.Volumes(ctx)
	switch {
	case notInCatalog(volumes.Err):
		return projectData{}, nil
	case volumes.Err != nil:
		return projectData{}, volumes.Err
	}
	snapshots, backups := read.VolumeSnapshots(ctx), read.Backups(ctx)
	return projectData{volumes.Value, snapshots.Value, backups.Value}, cmp.Or(snapshots.Err, backups.Err)
}

// readSnapshots reads the current snapshots of a volume, without a cache.
func readSnapshots(ctx context.Context, from *storage.Client, volumeID string) ([]block.Snapshot, error) {
	all, err := connect.ReadPages(func(marker string) ([]block.Snapshot, string, error) {
		return from.SnapshotPage(ctx, volumeID, marker, 0)
	}, everything)
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	return all, nil
}

func everything[T any](T) bool { return true }

// The metadata keys in which the CSI provisioner records the PersistentVolumeClaim of a volume.
const (
	claimNamespace = "csi.storage.k8s.io/pvc/namespace"
	claimName      = "csi.storage.k8s.io/pvc/name"
)

// claimOf returns the claim for which a volume was created, or "".
func claimOf(metadata map[string]string) string {
	if metadata[claimName] == "" {
		return ""
	}
	return metadata[claimNamespace] + "/" + metadata[claimName]
}
