package instances

import (
	"context"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/label"
	"underlay/internal/nodestate"
)

// HostLabel is the Node label for the physical host of its server, as Nova shows it to the project: a hash that two
// servers on one host share. It can be used to spread Pods. openstack-cloud-controller-manager sets the same label.
const HostLabel = "topology.openstack.org/host-id"

// serverZoneLabel records the zone in which the server was last seen. Only Nodes whose other labels would not reveal a
// move get it: those with a zone label that an operator set, and those without a host ID. The Cluster Autoscaler does
// not balance node groups that differ in a label.
const serverZoneLabel = "topology.openstack.org/server-zone"

// hostLabels returns the labels for a new Node; none while the server is not on a host.
func hostLabels(server *Server) map[string]string {
	if server.HostID == "" {
		return nil
	}
	return map[string]string{HostLabel: label.Value(server.HostID)}
}

// outdatedLabels returns the labels of a Node that no longer describe its server. The framework sets them only once,
// but a migration changes the host, a resize changes the type, and either may change the zone.
//
// If the name is not a valid label value, the Node keeps its label: openstack-cloud-controller-manager wrote the flavor
// ID there, and Pods may select the Node by it.
func (i *Instances) outdatedLabels(ctx context.Context, node *v1.Node, server *Server) map[string]string {
	wanted := i.desiredZoneLabels(ctx, node, server)
	wanted[HostLabel] = label.Value(server.HostID)
	for _, key := range []string{v1.LabelInstanceType, v1.LabelInstanceTypeStable} {
		if labelDiffers(node, key, server.FlavorName) {
			wanted[key] = server.FlavorName
		}
	}
	maps.DeleteFunc(wanted, func(key, value string) bool { return value == "" || value == node.Labels[key] })
	return wanted
}

// labelDiffers reports whether the Node has the label with another value. It is false if value is empty or is not a valid
// label value.
func labelDiffers(node *v1.Node, key, value string) bool {
	current, has := node.Labels[key]
	return has && current != value && value != "" && value == label.Value(value)
}

// desiredZoneLabels returns the zone labels to write. They are overwritten only when the server has moved to another
// zone, because an operator may have set them, for example to spread Pods across racks.
func (i *Instances) desiredZoneLabels(ctx context.Context, node *v1.Node, server *Server) map[string]string {
	wanted := map[string]string{}
	if server.HostID == "" && node.Labels[HostLabel] != "" {
		return wanted // the server is shelved, and its next host determines the zone
	}
	for _, key := range []string{v1.LabelFailureDomainBetaZone, v1.LabelTopologyZone} {
		if labelDiffers(node, key, server.Zone) {
			wanted[key] = server.Zone
		}
	}
	_, recorded := node.Labels[serverZoneLabel]
	keep := len(wanted) > 0 && !i.sawOtherZone(node, server) && (!mayHaveChangedZone(node, server) || !recorded && i.sharesCustomZone(ctx, node))
	if keep {
		clear(wanted)
	}
	if keep || recorded || server.HostID == "" {
		wanted[serverZoneLabel] = label.Value(server.Zone)
	}
	return wanted
}

// sawOtherZone reports whether this process last saw the server in another zone. No label shows that if the server's host
// has joined that zone.
func (i *Instances) sawOtherZone(node *v1.Node, server *Server) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	zone := i.zones[nodeKey(node)]
	return zone != "" && zone != server.Zone
}

// mayHaveChangedZone reports whether the server can have moved to another zone since the Node's labels were updated.
// Without serverZoneLabel, the evidence is another host or, if the former host is unknown, a resize.
func mayHaveChangedZone(node *v1.Node, server *Server) bool {
	switch {
	case node.Labels[serverZoneLabel] != "":
		return labelDiffers(node, serverZoneLabel, server.Zone)
	case node.Labels[HostLabel] != "":
		return labelDiffers(node, HostLabel, server.HostID)
	default:
		return labelDiffers(node, v1.LabelInstanceTypeStable, server.FlavorName)
	}
}

// sharesCustomZone reports whether another Node has the same zone label, although its server is in a different zone and
// has not moved. That shows that an operator chose the value.
func (i *Instances) sharesCustomZone(ctx context.Context, node *v1.Node) bool {
	listed, err := i.servers.Get(ctx, listCacheTTL)
	return err == nil && slices.ContainsFunc(i.nodes(), func(other *v1.Node) bool {
		if other.Labels[v1.LabelTopologyZone] != node.Labels[v1.LabelTopologyZone] {
			return false
		}
		server, _ := listed.find(other)
		return server != nil && labelDiffers(other, v1.LabelTopologyZone, server.Zone) && !mayHaveChangedZone(other, server)
	})
}

// syncLabels updates the Node's labels. A failure is logged and retried with the next refresh; the
// Node's addresses do not wait for it.
func (i *Instances) syncLabels(ctx context.Context, node *v1.Node, server *Server) {
	if nodestate.Uninitialized(node) {
		return
	}
	if outdated := i.outdatedLabels(ctx, node, server); len(outdated) > 0 {
		if err := i.writer.SetLabels(ctx, node, outdated); err != nil {
			if i.events.Due(node, HostLabel, "") {
				klog.FromContext(ctx).Error(err, "Cannot update the node's labels from its server", "node", node.Name, "labels", outdated)
			}
			return
		}
		klog.FromContext(ctx).V(2).Info("Updated the node's labels from its server", "node", node.Name, "labels", outdated)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.zones[nodeKey(node)] = server.Zone
}
