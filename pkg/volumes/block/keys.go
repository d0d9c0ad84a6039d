package block

import "underlay/internal/cloud"

// Names that are shared by users, the sidecars, the controller service and the node service. Those
// with the prefix cinder.csi.openstack.org are the same as in cinder-csi-plugin, so that both
// drivers can use the same volumes.
const (
	// DriverName is the name of the CSI driver.
	DriverName = "cinder.csi.openstack.org"

	// TopologyZone is the topology segment of a volume and of a node.
	TopologyZone = cloud.VolumeZoneKey

	// ContextResize in a volume context is "true" if the volume may be larger than its source, so that its filesystem
	// must be expanded.
	ContextResize = "cinder.csi.openstack.org/resizeRequired"
	// ContextOrigin in a volume context is what the volume was created from, one of the Origin
	// values. It is absent for an empty volume and for one that another driver created.
	ContextOrigin = "cinder.csi.openstack.org/origin"
	// ContextMkfs in a volume context has the options for mkfs as one line.
	ContextMkfs = "mkfs-options"

	// MetadataCluster in the metadata of a volume, snapshot or backup is the cluster that created
	// it (--cluster).
	MetadataCluster = "cinder.csi.openstack.org/cluster"
	// MetadataClusterID is written together with MetadataCluster, and is the ID of that cluster: the UID of its
	// namespace kube-system. It is absent if the driver that created the object could not read the namespace.
	MetadataClusterID = "underlay/cluster-id"
	// MetadataRestoredAs in the metadata of a restored volume is the volume's own ID. It shows that MetadataClusterID was
	// written after the restore, and was not copied from the backup.
	MetadataRestoredAs = "underlay/restored-as"
	// MetadataSourceVolume in the metadata of a backup that was created from a temporary volume is the ID of the volume
	// that was backed up.
	MetadataSourceVolume = "underlay/source-volume"

	// TemporaryDescription is the description of a volume that exists only while a backup is created from it. The
	// metadata cannot mark such a volume, because every volume that is restored from the backup inherits them.
	TemporaryDescription = "Temporary volume for a backup, created by " + DriverName

	// MetadataFilesystem and MetadataAccessModes in the metadata of a volume record what the PVC requested, so that a
	// lost PersistentVolume can be rebuilt. The first is a filesystem type or RawBlock. The second is a comma-separated
	// list of Kubernetes access modes.
	MetadataFilesystem  = "cinder.csi.openstack.org/fstype"
	MetadataAccessModes = "cinder.csi.openstack.org/access-modes"
	// MetadataHandedOverTo is set on a volume that `underlay handover` has moved to another cluster. Its value is the name of
	// the volume's PersistentVolume in the new cluster. That PersistentVolume has the same key and value in its volume
	// context.
	MetadataHandedOverTo = "cinder.csi.openstack.org/handed-over-to"

	// RawBlock is the value of MetadataFilesystem for a volume with volumeMode Block.
	RawBlock = "block"

	// SecretCloud is the key of a CSI secret that selects the cloud.
	SecretCloud = "cloud"
)

// The values of ContextOrigin.
const (
	OriginSnapshot = "snapshot"
	OriginVolume   = "volume"
	OriginBackup   = "backup"
)

// The keys of the PublishContext that ControllerPublishVolume returns:
//
// PublishDevice is the device name that the hypervisor reports. PublishSize is the size of the volume in bytes, by
// which the node service recognizes a device that has not grown yet. PublishEncrypted is "true" if the volume type
// encrypts the volume, so that unwritten blocks read as random data. PublishShared is "true" if other nodes may have
// the volume attached too, and otherwise "false".
//
// A VolumeAttachment keeps the context that it got first. If cinder-csi-plugin attached the volume, the context has
// only PublishDevice. If an earlier release of this driver did, it lacks PublishShared.
const (
	PublishDevice = "DevicePath"
	PublishSize   = "cinder.csi.openstack.org/sizeBytes"

	PublishEncrypted = "cinder.csi.openstack.org/encrypted"
	PublishShared    = "cinder.csi.openstack.org/shared"
)
