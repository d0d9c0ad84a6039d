package instances

import (
	"context"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/label"
	"underlay/internal/nodestate"
)

// HostLabel is the Node label for the physical host of its server, as Nova shows it to the project: a hash that two
// servers on one host share. It can be used to spread Pods. openstack-cloud-controller-manager sets the same label.
const HostLabel = "topology.openstack.org/host-id"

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
func outdatedLabels(node *v1.Node, server *Server) map[string]string {
	wanted := map[string]string{HostLabel: label.Value(server.HostID)}
	for key, name := range map[string]string{
		v1.LabelInstanceType: server.FlavorName, v1.LabelInstanceTypeStable: server.FlavorName,
		v1.LabelFailureDomainBetaZone: server.Zone, v1.LabelTopologyZone: server.Zone,
	} {
		if _, has := node.Labels[key]; has && name == label.Value(name) {
			wanted[key] = name
		}
	}
	for key, value := range wanted {
		if value == "" || value == node.Labels[key] {
			delete(wanted, key)
		}
	}
	return wanted
}

// syncLabels updates the Node's labels. A failure is logged and retried with the next refresh; the
// Node's addresses do not wait for it.
func (i *Instances) syncLabels(ctx context.Context, node *v1.Node, server *Server) {
	outdated := outdatedLabels(node, server)
	if len(outdated) == 0 || nodestate.Uninitialized(node) {
		return
	}
	if err := i.writer.SetLabels(ctx, node, outdated); err != nil {
		if i.events.Due(node, HostLabel, "") {
			klog.FromContext(ctx).Error(err, "Cannot update the node's labels from its server", "node", node.Name, "labels", outdated)
		}
		return
	}
	klog.FromContext(ctx).V(2).Info("Updated the node's labels from its server", "node", node.Name, "labels", outdated)
}
