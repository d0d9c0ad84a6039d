# A backup of the claim data: a copy outside the volume's storage. It is restored like a snapshot.
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: cinder-backup
driver: cinder.csi.openstack.org
deletionPolicy: Delete
parameters:
  type: backup
  force-create: "true" # needed only if you roll back to upstream
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata:
  name: data-backup
spec:
  volumeSnapshotClassName: cinder-backup
  source:
    persistentVolumeClaimName: data
