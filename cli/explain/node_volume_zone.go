package explain

import (
	"context"
	"slices"

	storagev1 "k8s.io/api/storage/v1"

	"underlay/pkg/instances"
	"underlay/pkg/volumes/block"
)

const hopVolumeZone = "volume zone"

// volumeZoneHops returns one hop if the CSI driver's zone label of a node differs from the zone of its server, and otherwise
// nil.
func (s *checker) volumeZoneHops(ctx context.Context, f *nodeFacts) []Hop {
	server := f.server()
	if server == nil || !instances.VolumeZoneDiffers(f.node, server) {
		return nil
	}
	registrations := s.snapshot.CSINodes(ctx)
	if registrations.Err != nil {
		return []Hop{unknownUnlessDenied(hopVolumeZone, registrations.Err)}
	}
	if own := first(registrations.Value, func(n *storagev1.CSINode) bool { return n.Name == f.node.Name }); own != nil && reportsNoZone(own) {
		return nil
	}
	return []Hop{broken(hopVolumeZone, block.TopologyZone+" is "+f.node.Labels[block.TopologyZone]+", but the server is in zone "+server.Zone,
		"The server has moved to another zone, and the kubelet does not update this label. "+
			"The node attracts pods with volumes of the old zone, and the CSI node plugin may fail to register when it restarts.",
		seeManual(instances.ManualZoneLabels)).asWarning()}
}

// reportsNoZone reports whether the node plugin has registered without a zone. The node's label is then an operator's.
func reportsNoZone(node *storagev1.CSINode) bool {
	return slices.ContainsFunc(node.Spec.Drivers, func(d storagev1.CSINodeDriver) bool {
		return d.Name == block.DriverName && !slices.Contains(d.TopologyKeys, block.TopologyZone)
	})
}
