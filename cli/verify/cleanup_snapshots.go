package verify

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// waitsForRestore reports whether the removal should wait because Cinder may be restoring a snapshot. Once the snapshot
// is deleted, the provisioner no longer calls the driver, so the restored volume would get no PersistentVolume and would
// never be deleted.
func (m *removal) waitsForRestore(ctx context.Context) bool {
	if !m.mayHaveObjectsOfCheck(m.SnapshotClass != "") || m.deleting {
		return false
	}
	claim, err := m.Kubernetes.CoreV1().PersistentVolumeClaims(m.target.namespace).Get(ctx, m.target.restoredClaimName(), metav1.GetOptions{})
	withinTimeout := time.Since(m.began) < m.cleanupTimeout()/2
	if err != nil {
		return !isAbsent(err) && withinTimeout
	}
	if claim.Spec.VolumeName != "" {
		return false
	}
	if claim.Annotations[provisionerAnnotation] == "" {
		// The restore has not begun, but it will as soon as the scheduler chooses a node for the claim's pod.
		return time.Since(m.began) < podDeleteTimeout
	}
	if m.restoreWaitReason(ctx, m.target).refused {
		return false
	}
	if !withinTimeout {
		m.addNote("The restore into PVC %s/%s has not finished, so Cinder may keep its volume. Look for pvc-%s in `openstack volume list`.", claim.Namespace, claim.Name, claim.UID)
		m.unfinishedRestore = true
	}
	return withinTimeout
}

// deleteSnapshotsAndClass deletes the VolumeSnapshots, and then the run's copy of the VolumeSnapshotClass. It returns
// descriptions of what still exists. The class is deleted last, because csi-snapshotter needs it to finish a snapshot
// that is being taken.
func (m *removal) deleteSnapshotsAndClass(ctx context.Context) []string {
	if !m.mayHaveObjectsOfCheck(m.SnapshotClass != "") || m.Dynamic == nil || m.snapshotsGone {
		return nil
	}
	if gone, _ := m.deleteSnapshots(ctx, m.target.namespace, m.target.firstSnapshotName(), m.target.secondSnapshotName()); !gone {
		return []string{"the snapshots"}
	}
	if err := m.snapshotClasses().Delete(ctx, m.target.id, metav1.DeleteOptions{}); err != nil && !isAbsent(err) {
		return []string{"the copy of the VolumeSnapshotClass"}
	}
	m.snapshotsGone = true
	return nil
}
