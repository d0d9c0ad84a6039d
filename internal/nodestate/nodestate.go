// Package nodestate has the predicates on a Node and on the status of its server, so that all controllers and commands
// judge a Node in the same way.
package nodestate

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"
)

// HostLabel is the Node label that identifies the physical host of the Node's server, so that Pods can be spread across
// hosts. Its value is Nova's host ID, a hash that all servers of a project on one host share.
// openstack-cloud-controller-manager sets the same label.
const HostLabel = "topology.openstack.org/host-id"

// Uninitialized reports whether the Node still has the taint with which it waits for its cloud provider.
func Uninitialized(node *v1.Node) bool {
	return hasTaint(node, cloudproviderapi.TaintExternalCloudProvider)
}

// ReadyCondition returns the Node's Ready condition, or the zero value if it has none.
func ReadyCondition(node *v1.Node) v1.NodeCondition { return Condition(node, v1.NodeReady) }

// Condition returns the Node's condition of this type, or the zero value if it has none.
func Condition(node *v1.Node, kind v1.NodeConditionType) v1.NodeCondition {
	for _, c := range node.Status.Conditions {
		if c.Type == kind {
			return c
		}
	}
	return v1.NodeCondition{}
}

// Ready reports whether the Node's Ready condition is True.
func Ready(node *v1.Node) bool { return ReadyCondition(node).Status == v1.ConditionTrue }

// NotReady reports whether the Node has a Ready condition that is not True.
func NotReady(node *v1.Node) bool { return ReadyCondition(node).Status != "" && !Ready(node) }

// Unreachable reports whether the kubelet has stopped reporting: the Node's Ready condition is Unknown.
func Unreachable(node *v1.Node) bool { return ReadyCondition(node).Status == v1.ConditionUnknown }

// ShuttingDown reports whether the kubelet has announced a graceful shutdown of the Node. Only the message of the Ready
// condition shows that (pkg/kubelet/nodeshutdown, ShutdownStatus).
func ShuttingDown(node *v1.Node) bool {
	return NotReady(node) && strings.Contains(ReadyCondition(node).Message, "node is shutting down")
}

// ShutDown reports whether the Node has the taint that says that its server is stopped.
func ShutDown(node *v1.Node) bool { return hasTaint(node, cloudproviderapi.TaintNodeShutdown) }

// OutOfService reports whether the Node has an out-of-service taint. Like Kubernetes, it accepts any value and effect.
func OutOfService(node *v1.Node) bool { return OutOfServiceTaint(node) != nil }

// OutOfServiceTaint returns the Node's out-of-service taint, or nil. Of several, it returns the one that evicts pods.
func OutOfServiceTaint(node *v1.Node) *v1.Taint {
	var found *v1.Taint
	for i, taint := range node.Spec.Taints {
		if taint.Key == v1.TaintNodeOutOfService && (found == nil || taint.Effect == v1.TaintEffectNoExecute) {
			found = &node.Spec.Taints[i]
		}
	}
	return found
}

// controlPlaneRoles are the roles that kubeadm, k3s and RKE give to control plane nodes.
var controlPlaneRoles = []string{"control-plane", "controlplane", "master", "etcd"}

// ControlPlane reports whether the Node has the role of a control plane node.
func ControlPlane(node *v1.Node) bool {
	return slices.ContainsFunc(controlPlaneRoles, func(role string) bool {
		_, found := node.Labels["node-role.kubernetes.io/"+role]
		return found
	})
}

// removalTaints are set by Cluster Autoscaler, Karpenter, and Karpenter before v1 on a Node whose server they will delete.
var removalTaints = []string{"ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted", "karpenter.sh/disruption"}

// MarkedForRemoval reports whether the Node is being deleted or has an autoscaler's removal taint. A cordon does not count.
func MarkedForRemoval(node *v1.Node) bool {
	return node.DeletionTimestamp != nil || hasTaint(node, removalTaints...)
}

// BeingReplaced reports whether Cluster API is draining the Node in a rolling update. It taints all old Nodes at once, and
// cordons each one shortly before it deletes the server.
func BeingReplaced(node *v1.Node) bool {
	return node.Spec.Unschedulable && Outdated(node)
}

// Outdated reports whether a rolling update of Cluster API is going to replace the Node.
func Outdated(node *v1.Node) bool { return hasTaint(node, "node.cluster.x-k8s.io/outdated-revision") }

// NetworkUnavailable reports whether the Node's NetworkUnavailable condition is True.
func NetworkUnavailable(node *v1.Node) bool {
	return Condition(node, v1.NodeNetworkUnavailable).Status == v1.ConditionTrue
}

func hasTaint(node *v1.Node, keys ...string) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(t v1.Taint) bool { return slices.Contains(keys, t.Key) })
}

// ServerStopped reports whether a server with this Nova status has stopped: nothing runs, no memory is kept, and no write
// can come from it any more. It is then safe to detach its volumes by force and to start its pods elsewhere, so a wrong
// "yes" costs data and a wrong "no" only time.
//
//	SHUTOFF            yes: the domain is off.
//	SHELVED            yes: off, with an image taken; unshelving boots it.
//	SHELVED_OFFLOADED  yes: as SHELVED, and it is on no host.
//	SOFT_DELETED       yes: off, waiting to be reclaimed; may be restored, so not gone.
//	PAUSED, SUSPENDED  no: the memory is kept, with dirty pages and writes
//	                   in progress; a resumed guest goes on writing to its volumes.
//	RESCUE, ERROR,     no: something runs, or the state is unknown.
//	UNKNOWN, others
func ServerStopped(status string) bool {
	return slices.Contains([]string{"SHUTOFF", "SHELVED", "SHELVED_OFFLOADED", "SOFT_DELETED"}, status)
}
