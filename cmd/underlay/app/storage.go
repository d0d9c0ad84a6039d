package app

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
)

// openStorage returns the client for Cinder in the same cloud. It makes no API call.
func openStorage(cfg *config.Config, client *openstack.Client) *storage.Client {
	return storage.New(client.Session(), storage.Options{IgnoreMicroversion: cfg.BlockStorage.IgnoreVolumeMicroversion})
}

// storedData has volumes with their snapshots and backups.
type storedData struct {
	volumes   []block.Volume
	snapshots []block.Snapshot
	backups   []block.Backup
	// moved has the cluster of each volume that was handed over and does not match.
	moved map[string]string
	// others counts the volumes that do not match, by cluster.
	others map[string]int
}

// readStoredData reads the volumes, snapshots and backups of the project whose metadata match.
// Without Cinder there are none.
func readStoredData(ctx context.Context, from *storage.Client, ours func(metadata map[string]string) bool) (*storedData, error) {
	h := &storedData{moved: map[string]string{}, others: map[string]int{}}
	volumes, err := readPages(func(marker string) ([]block.Volume, string, error) { return from.VolumePage(ctx, marker, 0) },
		func(v block.Volume) bool {
			if cluster := v.Metadata[block.MetadataCluster]; cluster != "" && !ours(v.Metadata) {
				if h.others[cluster]++; v.Holder() != "" {
					h.moved[v.ID] = cluster
				}
			}
			return ours(v.Metadata)
		})
	if errors.Is(err, cloud.ErrUnsupported) {
		return h, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list volumes: %w", err)
	}
	h.volumes = volumes
	h.snapshots, err = readPages(func(marker string) ([]block.Snapshot, string, error) { return from.SnapshotPage(ctx, "", marker, 0) },
		func(s block.Snapshot) bool { return ours(s.Metadata) || h.hasVolume(s.VolumeID) })
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	h.backups, err = readPages(func(marker string) ([]block.Backup, string, error) { return from.BackupPage(ctx, "", marker, 0) },
		func(b block.Backup) bool { return ours(b.Metadata) })
	if err != nil {
		return nil, fmt.Errorf("list backups: %w", err)
	}
	return h, nil
}

// spareMoved takes out the snapshots and backups of volumes that were handed over, and returns them as retained objects.
// They may be the only copies of what the new cluster uses, or its own if both have the same --cluster.
func (h *storedData) spareMoved() (spared []retained) {
	spare := func(kind, id, name, volumeID string) bool {
		to, moved := h.moved[volumeID]
		if moved {
			why := fmt.Sprintf("its volume was handed over to cluster %s. If that does not need it: %s",
				text.Short(to), text.Commandf("openstack volume %s delete %s", kind, id))
			spared = append(spared, retained{kind + " " + nameOrID(name, id), why, exitRemaining})
		}
		return moved
	}
	h.snapshots = slices.DeleteFunc(h.snapshots, func(s block.Snapshot) bool { return spare("snapshot", s.ID, s.Name, s.VolumeID) })
	h.backups = slices.DeleteFunc(h.backups, func(b block.Backup) bool { return spare("backup", b.ID, b.Name, b.VolumeID) })
	return spared
}

func (h *storedData) hasVolume(volumeID string) bool {
	for _, v := range h.volumes {
		if v.ID == volumeID {
			return true
		}
	}
	return false
}

// readPages reads all pages of a list and returns the matching items.
func readPages[T any](read func(marker string) ([]T, string, error), wanted func(T) bool) ([]T, error) {
	var all []T
	for marker := ""; ; {
		page, next, err := read(marker)
		if err != nil {
			return nil, err
		}
		for _, one := range page {
			if wanted(one) {
				all = append(all, one)
			}
		}
		if next == "" || next == marker {
			return all, nil
		}
		marker = next
	}
}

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
