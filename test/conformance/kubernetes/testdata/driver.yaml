# The driver as the suite sees it (test/e2e/storage/external in k8s.io/kubernetes). driverArgs sets the variables.
StorageClass: {FromExistingClassName: $CLASS}
SnapshotClass: {FromName: true}
GroupSnapshotClass: {FromExistingClassName: consistent}
VolumeAttributesClass: {FromExistingClassName: gold}
ClientNodeName: "$NODE"
DriverInfo:
  Name: cinder.csi.openstack.org
  MaxFileSize: 104857600
  SupportedSizeRange: {Min: 1Gi}
  SupportedFsType: {ext3: {}, ext4: {}, xfs: {}}
  SupportedMountOption: {noatime: {}}
  TopologyKeys: [topology.cinder.csi.openstack.org/zone]
  Capabilities:
    block: true
    capacity: true
    capReadOnlyMany: true
    controllerExpansion: true
    exec: true
    fsGroup: true
    groupSnapshot: true
    multiplePVsSameID: true
    multipods: true
    nodeExpansion: true
    offlineExpansion: true
    onlineExpansion: true
    persistence: true
    pvcDataSource: true
    readWriteOncePod: true
    RWX: true
    snapshotDataSource: true
    topology: true
    volumeLimits: true
  StressTestOptions: {NumPods: 4, NumRestarts: 2}
  VolumeSnapshotStressTestOptions: {NumPods: 3, NumSnapshots: 3}
  VolumeModifyStressTestOptions: {NumPods: 4}
  VolumeGroupSnapshotStressTestOptions: {NumPods: 2, NumSnapshots: 3}
