package instances

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
)

// VolumeZoneDiffers reports whether the label by which volumes are placed names another zone than that of the Node's server.
// The kubelet copies that label from the CSI node plugin, and refuses to change it afterwards.
func VolumeZoneDiffers(node *v1.Node, server *Server) bool {
	label := node.Labels[cloud.VolumeZoneKey]
	zoneKnown := server.Zone != "" && !isOffHost(node, server)
	return label != "" && zoneKnown && label != cloud.VolumeZoneValue(server.Zone)
}

// warnIfVolumeZoneOutdated records an event while the Node's volume zone label names a zone that its server was seen to
// leave. A label with any other value may be an operator's. updates are the labels that are about to be written.
func (i *Instances) warnIfVolumeZoneOutdated(ctx context.Context, node *v1.Node, server *Server, updates map[string]string) {
	if !VolumeZoneDiffers(node, server) {
		i.events.Reset(node, eventVolumeZoneOutdated.Reason)
		return
	}
	label := node.Labels[cloud.VolumeZoneKey]
	if i.rememberIfFormerZone(node, label, zoneInLabels(node, updates)) {
		i.recordEvent(ctx, node, eventVolumeZoneOutdated,
			"The server has moved to zone %s, but the label %s is still %s, so the node attracts pods with volumes of that zone. See %s.",
			server.Zone, cloud.VolumeZoneKey, label, ManualZoneLabels)
	}
}

// zoneInLabels returns the zone of the server that the Node's labels have recorded, or "" if the zone label may be an
// operator's.
func zoneInLabels(node *v1.Node, updates map[string]string) string {
	if zone := node.Labels[serverZoneLabel]; zone != "" || updates[v1.LabelTopologyZone] == "" {
		return zone
	}
	return node.Labels[v1.LabelTopologyZone]
}

// rememberIfFormerZone reports whether the Node's server is known to have been in the zone that label names. It remembers
// that, because the next update of the Node's labels removes the evidence.
func (i *Instances) rememberIfFormerZone(node *v1.Node, label, recordedZone string) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	key := nodeKey(node)
	if !slices.Contains([]string{i.formerVolumeZones[key], cloud.VolumeZoneValue(i.zones[key]), recordedZone}, label) {
		return false
	}
	i.formerVolumeZones[key] = label
	return true
}
