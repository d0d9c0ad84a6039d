# A snapshot of the claim data. One class serves all snapshots of the cluster.
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: cinder
driver: cinder.csi.openstack.org
deletionPolicy: Delete
parameters:
  force-create: "true" # needed only if you roll back to upstream
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata:
  name: data
spec:
  volumeSnapshotClassName: cinder
  source:
    persistentVolumeClaimName: data
