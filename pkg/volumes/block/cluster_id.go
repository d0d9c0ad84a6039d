package block

// ClusterID returns the ID of the cluster that a volume belongs to, or "" if it has only a name. After a handover that
// is the new cluster, whose ID has replaced the name; earlier releases leave MetadataClusterID as it was.
// A restore copies the metadata of the backup's volume, so an ID that only came with that says nothing.
func (v Volume) ClusterID() string {
	if v.Holder() != "" {
		return v.Metadata[MetadataCluster]
	}
	if v.SourceBackupID != "" && v.Metadata[MetadataRestoredAs] != v.ID {
		return ""
	}
	return v.Metadata[MetadataClusterID]
}
