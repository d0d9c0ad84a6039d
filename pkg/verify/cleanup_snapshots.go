package verify

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// restoring reports whether Cinder may be restoring a snapshot, and the removal should wait for that. Once the snapshot
// is deleted the provisioner no longer calls the driver, so the volume would get no PersistentVolume, and stay.
func (m *removal) restoring(ctx context.Context) bool {
	if !m.mayHave(m.SnapshotClass != "") || m.deleting {
		return false
	}
	claim, err := m.Kubernetes.CoreV1().PersistentVolumeClaims(m.of.namespace).Get(ctx, m.of.restoredClaim(), metav1.GetOptions{})
	patient := time.Since(m.began) < m.cleanupTimeout()/2
	if err != nil {
		return !absent(err) && patient
	}
	if claim.Spec.VolumeName != "" {
		return false
	}
	if claim.Annotations[provisionerAnnotation] == "" {
		// The scheduler may be about to start the restore.
		return time.Since(m.began) < podGrace
	}
	if m.restoreDelay(ctx, m.of).refused {
		return false
	}
	if !patient {
		m.note("The restore into PVC %s/%s has not finished, so Cinder may keep its volume. Look for pvc-%s in `openstack volume list`.", claim.Namespace, claim.Name, claim.UID)
		m.unfinishedRestore = true
	}
	return patient
}

// snapshots deletes the copy of the class last: the sidecar needs it to finish a snapshot that is being taken.
func (m *removal) snapshots(ctx context.Context) []string {
	if !m.mayHave(m.SnapshotClass != "") || m.Dynamic == nil || m.snapshotsGone {
		return nil
	}
	if gone, _ := m.deleteSnapshots(ctx, m.of.namespace, m.of.firstSnapshot(), m.of.secondSnapshot()); !gone {
		return []string{"the snapshots"}
	}
	if err := m.snapshotClasses().Delete(ctx, m.of.id, metav1.DeleteOptions{}); err != nil && !absent(err) {
		return []string{"the copy of the VolumeSnapshotClass"}
	}
	m.snapshotsGone = true
	return nil
}
