package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/commands/status"
	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/cli/migration"
	"underlay/pkg/volumes/block"
)

// examineAttachMode refuses a driver that does not attach volumes through Nova. The controller and the nodes share one
// mode, so it also checks the workloads in the same namespace that --only leaves out.
func (p *programMove) examineAttachMode(ctx context.Context, s *connect.Cluster, found *migration.Found) {
	for _, w := range found.Of(migration.Driver) {
		if !slices.ContainsFunc(p.Objects, func(o *objectMove) bool { return o.running.Meta.Namespace == w.Meta.Namespace }) {
			continue
		}
		running, _ := w.Open(ctx, s.Kubernetes) // a variable that cannot be read is not a supported mode
		if err := running.CheckAttachMode(); err != nil {
			p.unsupported = append(p.unsupported, fmt.Sprintf("Volumes could no longer be attached, because Underlay does not support the --attach-mode of %s.", w))
			p.Problems = append(p.Problems, fmt.Sprintf("%s: %v.", w, err))
		}
	}
}

// examineVolumes finds volumes that Underlay's driver refuses: inline volumes, and filesystems that several nodes would
// write to concurrently. It also finds writers that would get a read-only volume.
func (p *programMove) examineVolumes(ctx context.Context, s *connect.Cluster, found *migration.Found) error {
	for _, one := range found.InlineVolume {
		p.Refused = append(p.Refused, fmt.Sprintf("Pod %s/%s has the inline volume %s: use a PVC, or an ephemeral volume with a claim template.", one.Namespace, one.Pod, one.Volume))
	}
	volumes, err := s.Kubernetes.CoreV1().PersistentVolumes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list PersistentVolumes: %w", err)
	}
	for i := range volumes.Items {
		pv := &volumes.Items[i]
		filesystem := pv.Spec.VolumeMode == nil || *pv.Spec.VolumeMode == v1.PersistentVolumeFilesystem
		if explain.VolumeID(pv) != "" && filesystem && slices.Contains(pv.Spec.AccessModes, v1.ReadWriteMany) {
			p.Refused = append(p.Refused, fmt.Sprintf("PersistentVolume %s (PVC %s) is a filesystem with ReadWriteMany: use ReadWriteOnce, or share files with another driver.", pv.Name, cmp.Or(status.ClaimOf(pv), "none")))
		}
	}
	if len(p.Refused) > 0 {
		p.Warnings = append(p.Warnings, "Some volumes are refused afterwards: see above. They stay mounted until their Pods end.")
	}
	if err := p.findReadOnlyWriters(ctx, s.Kubernetes, volumes.Items); err != nil {
		return err
	}
	if len(p.readOnlyWriters) > 0 {
		p.Warnings = append(p.Warnings, "ReadOnlyMany PVCs are read-only afterwards: see the list at the top. Their writers fail from their next start on.")
	}
	p.examineClasses(ctx, s.Kubernetes)
	p.examineDriverAnnotations(ctx, s)
	driver, err := s.Kubernetes.StorageV1().CSIDrivers().Get(ctx, block.DriverName, metav1.GetOptions{})
	if err == nil && slices.Contains(driver.Spec.VolumeLifecycleModes, storagev1.VolumeLifecycleEphemeral) {
		p.Notes = append(p.Notes, "The CSIDriver object still lists the mode Ephemeral. The field is immutable, and the entry is harmless.")
	}
	return nil
}
