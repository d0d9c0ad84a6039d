apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: multiattach}
provisioner: cinder.csi.openstack.org
volumeBindingMode: WaitForFirstConsumer
parameters: {type: multiattach}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: immediate}
provisioner: cinder.csi.openstack.org
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: xfs}
provisioner: cinder.csi.openstack.org
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
parameters: {csi.storage.k8s.io/fstype: xfs}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
metadata: {name: gold}
driverName: cinder.csi.openstack.org
parameters: {type: plain, metadata/tier: gold}
---
apiVersion: groupsnapshot.storage.k8s.io/v1
kind: VolumeGroupSnapshotClass
metadata: {name: consistent}
driver: cinder.csi.openstack.org
deletionPolicy: Delete
parameters: {groupType: consistent, consistency: application}
