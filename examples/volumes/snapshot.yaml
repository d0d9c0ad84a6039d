# A snapshot of the claim data. One class serves all snapshots of the cluster.
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: cinder
driver: cinder.csi.openstack.org
deletionPolicy: Delete
parameters:
  force-create: "true" # only cinder-csi-plugin needs it, should you go back
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata:
  name: data
spec:
  volumeSnapshotClassName: cinder
  source:
    persistentVolumeClaimName: data
