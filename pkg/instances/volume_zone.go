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

// formerZoneLabel has the value of the Node's volume zone label, if the server was seen to leave that zone. It is written
// together with the new zone labels, after which nothing else tells an outdated label from one that an operator has set.
const formerZoneLabel = "topology.openstack.org/former-zone"

// outdatedVolumeZone returns the value of the Node's volume zone label if its server is known to have left that zone, and
// otherwise "". A label with any other value may be an operator's. updates are the labels that are about to be written.
func (i *Instances) outdatedVolumeZone(node *v1.Node, server *Server, updates map[string]string) string {
	label := node.Labels[cloud.VolumeZoneKey]
	i.mu.Lock()
	defer i.mu.Unlock()
	former := []string{cloud.VolumeZoneValue(i.zones[nodeKey(node)]), zoneInLabels(node, updates)}
	// The record stays while the server's zone is unknown.
	isRecorded := label == node.Labels[formerZoneLabel] && label != cloud.VolumeZoneValue(server.Zone)
	if isRecorded || VolumeZoneDiffers(node, server) && slices.Contains(former, label) {
		return label
	}
	return ""
}

// checkVolumeZone records an event while the Node's volume zone label names a zone that its server has left. It adds a
// change of formerZoneLabel to updates, which are the labels that are about to be written.
func (i *Instances) checkVolumeZone(ctx context.Context, node *v1.Node, server *Server, updates map[string]string) {
	outdated := i.outdatedVolumeZone(node, server, updates)
	if outdated != node.Labels[formerZoneLabel] {
		updates[formerZoneLabel] = outdated
	}
	if outdated == "" || !VolumeZoneDiffers(node, server) {
		i.events.Reset(node, eventVolumeZoneOutdated.Reason)
		return
	}
	i.recordEvent(ctx, node, eventVolumeZoneOutdated,
		"The server has moved to zone %s, but the label %s is still %s, so the node attracts pods with volumes of that zone. See %s.",
		server.Zone, cloud.VolumeZoneKey, outdated, ManualZoneLabels)
}

// zoneInLabels returns the zone of the server that the Node's labels have recorded, or "" if the zone label may be an
// operator's.
func zoneInLabels(node *v1.Node, updates map[string]string) string {
	if zone := node.Labels[serverZoneLabel]; zone != "" || updates[v1.LabelTopologyZone] == "" {
		return zone
	}
	return node.Labels[v1.LabelTopologyZone]
}
