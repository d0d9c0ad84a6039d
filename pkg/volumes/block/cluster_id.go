package block

// ClusterID returns the ID of the cluster that a volume belongs to, or "" if it has only a name. After a handover that
// is the new cluster, whose ID has replaced the name; earlier releases leave MetadataClusterID as it was.
func (v Volume) ClusterID() string {
	if v.Holder() != "" {
		return v.Metadata[MetadataCluster]
	}
	return v.Metadata[MetadataClusterID]
}
