package controller

import (
	"cmp"
	"maps"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
)

// describeCreated returns the volume for a CreateVolume response. Its context, which the node
// service reads, depends on the request only.
func (s *Service) describeCreated(o *createRequest, v block.Volume, source *csi.VolumeContentSource, topology []*csi.Topology) *csi.Volume {
	d := s.describe(v)
	d.ContentSource, d.AccessibleTopology = source, topology
	d.VolumeContext = map[string]string{}
	if o.mkfsOptions != "" {
		d.VolumeContext[block.ContextMkfs] = o.mkfsOptions
	}
	switch {
	case o.sourceVolumeID != "":
		d.VolumeContext[block.ContextOrigin] = block.OriginVolume
	case s.isRestored(o, v):
		d.VolumeContext[block.ContextOrigin] = block.OriginBackup
	case o.sourceSnapshotID != "":
		d.VolumeContext[block.ContextOrigin] = block.OriginSnapshot
	}
	if source != nil {
		// Growing a filesystem that already fills its volume has no effect.
		d.VolumeContext[block.ContextResize] = "true"
	}
	return d
}

// describe returns the volume for list responses.
func (s *Service) describe(v block.Volume) *csi.Volume {
	d := &csi.Volume{VolumeId: v.ID, CapacityBytes: v.SizeGiB * gib, AccessibleTopology: s.topology(v.AvailabilityZone)}
	switch {
	case v.SourceVolumeID != "":
		d.ContentSource = &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Volume{Volume: &csi.VolumeContentSource_VolumeSource{VolumeId: v.SourceVolumeID}}}
	case v.SourceSnapshotID+v.SourceBackupID != "":
		d.ContentSource = &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{
			Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: cmp.Or(v.SourceSnapshotID, v.SourceBackupID)},
		}}
	}
	return d
}

// topology returns where a volume of the zone is accessible.
func (s *Service) topology(zone string) []*csi.Topology {
	segments := maps.Clone(s.options.AdditionalTopology)
	if segments == nil {
		segments = map[string]string{}
	}
	if s.usesCinderZones() && zone != "" {
		segments[block.TopologyZone] = cloud.VolumeZoneValue(zone)
	}
	if !s.options.Topology || len(segments) == 0 {
		return nil
	}
	return []*csi.Topology{{Segments: segments}}
}

// attachedServers returns the IDs of the servers that the volume is attached to.
func attachedServers(v block.Volume) []string {
	var ids []string
	for _, a := range v.Attachments {
		if a.ServerID != "" {
			ids = append(ids, a.ServerID)
		}
	}
	return ids
}
