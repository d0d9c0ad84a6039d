package block

// ClusterID returns the ID of the cluster that owns the volume, or "" if the metadata have only the cluster's name.
//
// After a handover, the new cluster owns the volume, and its ID is in MetadataCluster in place of the name. (A handover
// by an earlier release left the old ID in MetadataClusterID.) A restore copies the metadata of the volume that was
// backed up, so the ID of a restored volume is ignored unless the driver wrote it after the restore.
func (v Volume) ClusterID() string {
	if v.HandedOverTo() != "" {
		return v.Metadata[MetadataCluster]
	}
	if v.SourceBackupID != "" && v.Metadata[MetadataRestoredAs] != v.ID {
		return ""
	}
	return v.Metadata[MetadataClusterID]
}
