package cleanup

import (
	"context"
	"errors"
	"fmt"

	"underlay/internal/cloud"
	"underlay/internal/tool/connect"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
)

// readData reads the volumes, snapshots and backups of the project. Without Cinder there are none.
func readData(ctx context.Context, from *storage.Client) (d projectData, err error) {
	d.Volumes, err = connect.ReadPages(func(marker string) ([]block.Volume, string, error) { return from.VolumePage(ctx, marker, 0) }, everything)
	if errors.Is(err, cloud.ErrUnsupported) {
		return d, nil
	}
	if err != nil {
		return d, fmt.Errorf("list volumes: %w", err)
	}
	if d.Snapshots, err = readSnapshots(ctx, from, ""); err != nil {
		return d, err
	}
	d.Backups, err = connect.ReadPages(func(marker string) ([]block.Backup, string, error) { return from.BackupPage(ctx, "", marker, 0) }, everything)
	if err != nil {
		return d, fmt.Errorf("list backups: %w", err)
	}
	return d, nil
}

// readSnapshots reads the snapshots of a volume, or of all volumes for "".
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

// The keys under which the CSI sidecars' volumes name their claims.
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
