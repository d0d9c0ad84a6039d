package app

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/internal/poll"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
)

// storageClusters returns the values of the CSI driver's --cluster to search for: the given one,
// else the ID and the name of the cluster.
func (o *cleanupOptions) storageClusters() []string {
	all := []string{o.volumeCluster}
	if o.volumeCluster == "" {
		all = []string{o.ownerSelector.UID, o.ownerSelector.Name}
	}
	return slices.DeleteFunc(all, func(name string) bool { return name == "" })
}

// volumes adds the volumes, snapshots and backups of the cluster to the retained objects, or to the
// tasks with --delete-volumes. No other flag deletes data.
func (o *cleanupOptions) volumes(ctx context.Context, store *storage.Client, servers map[string]string, work *cleanupPlan) error {
	clusters := o.storageClusters()
	if len(clusters) == 0 {
		return nil
	}
	ours := func(metadata map[string]string) bool {
		cluster, arrived := metadata[block.MetadataCluster], metadata[block.MetadataHolder] != ""
		return slices.Contains(clusters, cluster) || arrived && cluster != "" && cluster == o.ownerSelector.UID
	}
	found, err := readStoredData(ctx, store, ours)
	if err != nil && o.deleteVolumes {
		return err
	}
	if err != nil {
		unread := retained{What: "volumes, snapshots and backups", Why: listFailure(err)}
		if o.volumeCluster != "" || !errors.Is(err, cloud.ErrDenied) {
			unread.Exit = exitFailed
		}
		work.retained = append(work.retained, unread)
		return nil
	}
	if o.volumeCluster != "" && len(found.volumes)+len(found.snapshots)+len(found.backups) == 0 { // it may be mistyped
		for _, name := range slices.Sorted(maps.Keys(found.others)) {
			work.retained = append(work.retained, retained{What: step.Count(found.others[name], "volume"), Why: "their --volume-cluster is " + text.Short(name)})
		}
	}
	work.retained = append(work.retained, found.spareMoved()...)
	if !o.deleteVolumes {
		work.retained = append(work.retained, found.retainAll(ours)...)
		return nil
	}
	drivers := map[string]*controller.Service{}
	for _, name := range append(clusters, o.ownerSelector.UID) { // a volume that was handed over has the UID
		if drivers[name], err = controller.New(map[string]controller.Cloud{"": store}, "", name, controller.LogOnly{}, controller.Options{}); err != nil {
			return err
		}
	}
	found.planDeletion(drivers, ours, servers, work)
	return nil
}

// planDeletion adds the tasks that delete everything, backups first: with a backup the driver
// deletes its source snapshot. drivers are by cluster.
func (h *storedData) planDeletion(drivers map[string]*controller.Service, ours func(map[string]string) bool, servers map[string]string, work *cleanupPlan) {
	var volumes []chain
	for _, v := range h.volumes {
		if reason := h.blockedBy(v, ours, servers); reason != "" {
			work.retained = append(work.retained, retained{volumeLabel(v), reason, exitRemaining})
			continue
		}
		volumes = append(volumes, h.deleteVolume(drivers[v.Metadata[block.MetadataCluster]], v))
	}
	for _, s := range h.snapshots {
		if !h.hasVolume(s.VolumeID) {
			volumes = append(volumes, chain{deleteCopy(drivers[s.Metadata[block.MetadataCluster]], "snapshot", s.ID, s.Name)})
		}
	}
	work.phases = append(work.phases, h.backupChains(drivers), volumes)
}

// listFailure returns why volumes could not be listed. The credentials of the controller manager
// often do not allow it, which must not stop the rest.
func listFailure(err error) string { return "they could not be listed: " + err.Error() }

// retainAll returns everything as retained objects.
func (h *storedData) retainAll(ours func(map[string]string) bool) []retained {
	const why = "it holds data; --delete-volumes deletes it"
	var all []retained
	for _, v := range h.volumes {
		all = append(all, retained{volumeLabel(v), why, exitRemaining})
	}
	for _, s := range h.snapshots {
		if ours(s.Metadata) {
			all = append(all, retained{"snapshot " + nameOrID(s.Name, s.ID), why, exitRemaining})
		}
	}
	for _, b := range h.backups {
		all = append(all, retained{"backup " + nameOrID(b.Name, b.ID), why, exitRemaining})
	}
	return all
}

// blockedBy returns why a volume cannot be deleted, or "". Its snapshots are then retained too.
func (h *storedData) blockedBy(v block.Volume, ours func(map[string]string) bool, servers map[string]string) string {
	for _, a := range v.Attachments {
		if name := servers[a.ServerID]; name != "" {
			return fmt.Sprintf("it is attached to server %s (%s): delete that first", name, a.ServerID)
		}
	}
	for _, s := range h.snapshots {
		switch {
		case s.VolumeID != v.ID:
		case s.GroupSnapshotID != "":
			return "its snapshot " + nameOrID(s.Name, s.ID) + " is part of group snapshot " + s.GroupSnapshotID + ": delete that first"
		case !ours(s.Metadata):
			return "its snapshot " + nameOrID(s.Name, s.ID) + " does not belong to the cluster"
		}
	}
	return ""
}

// deleteVolume returns the tasks that delete a volume after its snapshots.
func (h *storedData) deleteVolume(driver *controller.Service, v block.Volume) chain {
	var c chain
	for _, s := range h.snapshots {
		if s.VolumeID == v.ID {
			c = append(c, deleteCopy(driver, "snapshot", s.ID, s.Name))
		}
	}
	return append(c, &task{text: "delete " + volumeLabel(v) + " with its data", do: retryUnfinished(func(ctx context.Context) error {
		_, err := driver.DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: v.ID})
		return err
	})})
}

// backupChains returns the tasks that delete the backups of each volume, the newest first, since an
// incremental backup needs earlier ones.
func (h *storedData) backupChains(drivers map[string]*controller.Service) []chain {
	var all []chain
	at := map[string]int{} // the chain of a volume
	for _, b := range slices.Backward(h.backups) {
		i, begun := at[b.VolumeID]
		if !begun {
			i = len(all)
			at[b.VolumeID], all = i, append(all, nil)
		}
		all[i] = append(all[i], deleteCopy(drivers[b.Metadata[block.MetadataCluster]], "backup", b.ID, b.Name))
	}
	return all
}

// deleteCopy returns the task that deletes a snapshot or a backup.
func deleteCopy(driver *controller.Service, kind, id, name string) *task {
	return &task{text: "delete " + kind + " " + nameOrID(name, id), do: retryUnfinished(func(ctx context.Context) error {
		_, err := driver.DeleteSnapshot(ctx, &csi.DeleteSnapshotRequest{SnapshotId: id})
		return err
	})}
}

// How often, and after which pause, an unfinished deletion is repeated: Cinder may show a volume as
// available while it is still being read.
const (
	deletionTries = 5
	deletionPause = 10 * time.Second
)

// retryUnfinished repeats a call of the CSI driver after Aborted and Unavailable, as the sidecars
// of Kubernetes do.
func retryUnfinished(ask func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for try := 1; ; try++ {
			answer := status.Convert(ask(ctx))
			switch code := answer.Code(); {
			case code == codes.OK:
				return nil
			case code != codes.Aborted && code != codes.Unavailable || try == deletionTries:
				return errors.New(answer.Message())
			}
			if poll.Sleep(ctx, deletionPause) != nil {
				return errors.New(answer.Message())
			}
		}
	}
}

func volumeLabel(v block.Volume) string {
	label := fmt.Sprintf("volume %s (%d GiB", nameOrID(v.Name, v.ID), v.SizeGiB)
	if claim := claimOf(v.Metadata); claim != "" {
		label += " of claim " + claim
	}
	return label + ")"
}

func nameOrID(name, id string) string {
	if name == "" {
		return id
	}
	return name
}

// countVolumes returns the number of volumes for each cluster of the CSI driver.
func countVolumes(ctx context.Context, store *storage.Client) ([]volumeCount, error) {
	found, err := readStoredData(ctx, store, func(map[string]string) bool { return false })
	if err != nil {
		return nil, err
	}
	all := []volumeCount{}
	for _, name := range slices.Sorted(maps.Keys(found.others)) {
		all = append(all, volumeCount{Cluster: name, Volumes: found.others[name]})
	}
	return all, nil
}

// volumeCount is the number of volumes that the CSI driver created for a cluster.
type volumeCount struct {
	Cluster string `json:"cluster"`
	Volumes int    `json:"volumes"`
}
