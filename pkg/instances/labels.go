package instances

import (
	"context"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/nodestate"
)

// serverZoneLabel records the zone in which the Node's server was last seen. A Node gets it only if its other labels
// would not reveal a move to another zone, that is, if an operator has set its zone label or its server has no host ID.
// Other Nodes do not get it, because the Cluster Autoscaler does not balance node groups that differ in a label.
const serverZoneLabel = "topology.openstack.org/server-zone"

// hostLabels returns the nodestate.HostLabel for a new Node, or nil while the server is not on a host.
func hostLabels(server *Server) map[string]string {
	if server.HostID == "" {
		return nil
	}
	return map[string]string{nodestate.HostLabel: cloud.LabelValue(server.HostID)}
}

// outdatedLabels returns the new values of the labels that no longer describe the Node's server. The framework sets
// labels only once, but a migration changes the host, a resize changes the instance type, and either may change the
// zone.
//
// If the flavor's name is not a valid label value, the Node keeps its instance type label.
// openstack-cloud-controller-manager writes the flavor's ID there in that case, and Pods may select the Node by it.
func (i *Instances) outdatedLabels(ctx context.Context, node *v1.Node, server *Server) map[string]string {
	desired := i.desiredZoneLabels(ctx, node, server)
	desired[nodestate.HostLabel] = cloud.LabelValue(server.HostID)
	for _, key := range []string{v1.LabelInstanceType, v1.LabelInstanceTypeStable} {
		if labelIsOutdated(node, key, server.FlavorName) {
			desired[key] = server.FlavorName
		}
	}
	maps.DeleteFunc(desired, func(key, value string) bool { return value == "" || value == node.Labels[key] })
	return desired
}

// labelIsOutdated reports whether the Node has the label, and its value differs from the given one. It returns false if
// the given value is empty or is not a valid label value.
func labelIsOutdated(node *v1.Node, key, value string) bool {
	current, has := node.Labels[key]
	differs := has && current != value
	valid := value != "" && value == cloud.LabelValue(value)
	return differs && valid
}

// desiredZoneLabels returns the zone labels to write. They are overwritten only when the server has moved to another
// zone, because an operator may have set them, for example to spread Pods across racks.
func (i *Instances) desiredZoneLabels(ctx context.Context, node *v1.Node, server *Server) map[string]string {
	desired := map[string]string{}
	if isOffHost(node, server) {
		return desired // its next host determines the zone
	}
	for _, key := range []string{v1.LabelFailureDomainBetaZone, v1.LabelTopologyZone} {
		if labelIsOutdated(node, key, server.Zone) {
			desired[key] = server.Zone
		}
	}
	_, zoneRecorded := node.Labels[serverZoneLabel]
	keepCustom := len(desired) > 0 && i.zoneLabelIsCustom(ctx, node, server)
	if keepCustom {
		clear(desired)
	}
	if keepCustom || zoneRecorded || server.HostID == "" {
		desired[serverZoneLabel] = cloud.LabelValue(server.Zone)
	}
	return desired
}

// isOffHost reports whether the Node's server has left its host, as a shelved server does.
func isOffHost(node *v1.Node, server *Server) bool {
	return server.HostID == "" && node.Labels[nodestate.HostLabel] != ""
}

// zoneLabelIsCustom reports whether a zone label that differs from the server's zone was set by an operator, as opposed
// to being left over from before the server moved.
func (i *Instances) zoneLabelIsCustom(ctx context.Context, node *v1.Node, server *Server) bool {
	if i.lastSeenInOtherZone(node, server) {
		return false
	}
	if !mayHaveChangedZone(node, server) {
		return true
	}
	_, zoneRecorded := node.Labels[serverZoneLabel]
	return !zoneRecorded && i.otherNodeHasSameCustomZone(ctx, node)
}

// lastSeenInOtherZone reports whether this process last saw the server in a different zone. This detects that the
// server's host was moved to another zone. No label reveals such a move, because the host ID stays the same.
func (i *Instances) lastSeenInOtherZone(node *v1.Node, server *Server) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	zone := i.zones[nodeKey(node)]
	return zone != "" && zone != server.Zone
}

// mayHaveChangedZone reports whether the server may have moved to another zone since the Node's labels were updated. If
// the Node has serverZoneLabel, that label decides. Otherwise a change of host counts as a possible move. If the Node
// has no host label either, a change of flavor counts as one.
func mayHaveChangedZone(node *v1.Node, server *Server) bool {
	switch {
	case node.Labels[serverZoneLabel] != "":
		return labelIsOutdated(node, serverZoneLabel, server.Zone)
	case node.Labels[nodestate.HostLabel] != "":
		return labelIsOutdated(node, nodestate.HostLabel, server.HostID)
	default:
		return labelIsOutdated(node, v1.LabelInstanceTypeStable, server.FlavorName)
	}
}

// otherNodeHasSameCustomZone reports whether another Node shows that an operator chose the value of this Node's zone
// label. That is the case if the other Node has the same value, although its server is in a different zone and has not
// moved.
func (i *Instances) otherNodeHasSameCustomZone(ctx context.Context, node *v1.Node) bool {
	listed, err := i.servers.Get(ctx, listCacheTTL)
	return err == nil && slices.ContainsFunc(i.nodes(), func(other *v1.Node) bool {
		if other.Labels[v1.LabelTopologyZone] != node.Labels[v1.LabelTopologyZone] {
			return false
		}
		server, _ := listed.find(other)
		return server != nil && labelIsOutdated(other, v1.LabelTopologyZone, server.Zone) && !mayHaveChangedZone(other, server)
	})
}

// syncLabels updates the labels of an initialized Node. A failure is only logged, so that it does not delay the update
// of the Node's addresses, and the next refresh tries again.
func (i *Instances) syncLabels(ctx context.Context, node *v1.Node, server *Server) {
	if nodestate.Uninitialized(node) {
		return
	}
	outdated := i.outdatedLabels(ctx, node, server)
	i.checkVolumeZone(ctx, node, server, outdated)
	if len(outdated) > 0 {
		// serverZoneLabel is written once, when a zone label first counts as the operator's. That may be a wrong guess.
		zoneKept := outdated[serverZoneLabel] != "" && outdated[v1.LabelTopologyZone] == "" && labelIsOutdated(node, v1.LabelTopologyZone, server.Zone)
		if err := i.writer.SetLabels(ctx, node, outdated); err != nil {
			if i.events.Due(node, nodestate.HostLabel, "") {
				klog.FromContext(ctx).Error(err, "Cannot update the node's labels from its server", "node", node.Name, "labels", outdated)
			}
			return
		}
		klog.FromContext(ctx).V(2).Info("Updated the node's labels from its server", "node", node.Name, "labels", outdated)
		if zoneKept {
			i.recordEvent(ctx, node, eventZoneLabelKept, "The zone label %s is kept, although the server is in zone %s. If you did not set the label, see %s.",
				node.Labels[v1.LabelTopologyZone], server.Zone, ManualZoneLabels)
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.zones[nodeKey(node)] = server.Zone
}
