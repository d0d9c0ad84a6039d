package instances

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"

	"underlay/internal/nodestate"
)

// OutOfServiceValue is the value of the taint node.kubernetes.io/out-of-service when this package, and not an operator,
// has set it. The value is also used for a server that is only shut off, because it is documented and users
// select on it.
const OutOfServiceValue = "server-deleted"

// detachTimeout is the longest time that the Node of a deleted server is kept so that its volumes can be detached. The
// pod garbage collector runs every 20 seconds, and volumes are detached right after that.
const detachTimeout = 2 * time.Minute

// podGCDelay is the shortest time that a Node is kept after it was tainted, even if it has no volumes left. If the Node
// is deleted before the pod garbage collector has seen the taint, the collector waits another 40 seconds before it
// removes the pods.
const podGCDelay = 30 * time.Second

// outOfServiceTaint returns the Node's out-of-service taint with the effect NoExecute, or nil.
//
// The taint tells Kubernetes that a machine will not come back, so that its stuck pods are removed and its volumes are
// detached without waiting for an unmount
// (https://kubernetes.io/docs/concepts/cluster-administration/node-shutdown/#non-graceful-node-shutdown). It works only
// while the Node exists. Once the Node is deleted, kube-controller-manager waits six minutes for each volume.
func outOfServiceTaint(node *v1.Node) *v1.Taint {
	if taint := nodestate.OutOfServiceTaint(node); taint != nil && taint.Effect == v1.TaintEffectNoExecute {
		return taint
	}
	return nil
}

// withOutOfServiceTaint returns the Node's taints plus this package's out-of-service taint. If an operator has already
// set such a taint, no second one is added. Instead, TimeAdded is set on the operator's taint, because kubectl leaves
// that field empty and awaitingDetach needs it.
func withOutOfServiceTaint(node *v1.Node) []v1.Taint {
	if existing := outOfServiceTaint(node); existing != nil {
		taints := slices.Clone(node.Spec.Taints)
		taints[slices.IndexFunc(taints, func(t v1.Taint) bool { return t.MatchTaint(existing) })].TimeAdded = new(metav1.Now())
		return taints
	}
	return append(slices.Clone(node.Spec.Taints), v1.Taint{
		Key: v1.TaintNodeOutOfService, Value: OutOfServiceValue, Effect: v1.TaintEffectNoExecute, TimeAdded: new(metav1.Now()),
	})
}

// hasOwnOutOfServiceTaint reports whether the Node has an out-of-service taint that this package has set.
func hasOwnOutOfServiceTaint(node *v1.Node) bool {
	taint := outOfServiceTaint(node)
	return taint != nil && taint.Value == OutOfServiceValue
}

// awaitingDetach reports whether a Node with the out-of-service taint must still be kept so that its pods can be
// removed and its volumes detached. It reads only the Node, so the result survives a restart or a change of leader.
func awaitingDetach(node *v1.Node) bool {
	taint := outOfServiceTaint(node)
	if taint == nil || taint.TimeAdded == nil {
		return false
	}
	age := time.Since(taint.TimeAdded.Time).Abs()
	awaitsPodGC := age < podGCDelay
	awaitsVolumes := len(node.Status.VolumesAttached) > 0 && age < detachTimeout
	return awaitsPodGC || awaitsVolumes
}

// releaseVolumes handles a Node whose server is proven to be deleted, and reports whether the Node may be deleted now.
// If the Node has volumes, releaseVolumes first taints it as out of service and returns false. The Node is then deleted
// once the volumes are detached or detachTimeout has passed. If RBAC forbids the taint, the Node may be deleted at
// once.
func (i *Instances) releaseVolumes(ctx context.Context, node *v1.Node) (bool, error) {
	volumes := len(node.Status.VolumesAttached)
	if volumes == 0 {
		return true, nil
	}
	log := klog.FromContext(ctx)
	if taint := outOfServiceTaint(node); taint != nil && taint.TimeAdded != nil {
		log.Info("Removing a node with attached volumes; Kubernetes detaches them in six minutes", "node", node.Name, "volumes", volumes)
		return true, nil
	}
	err := i.writer.SetTaints(ctx, node, withOutOfServiceTaint(node))
	switch {
	case apierrors.IsForbidden(err):
		log.Error(err, "Not allowed to patch nodes; volumes of deleted servers are detached only six minutes after their nodes are removed", "node", node.Name, "volumes", volumes)
		return true, nil
	case err != nil:
		return false, fmt.Errorf("put node %s out of service: %w", node.Name, err)
	}
	i.recordEvent(ctx, node, eventOutOfService,
		"The server no longer exists. The node is out of service so that its volumes (%d) can be attached elsewhere immediately; the Node is deleted after they are detached, or in %s at the latest.",
		volumes, detachTimeout)
	return false, nil
}

// Run runs three loops until ctx ends. They remove the out-of-service taint from Nodes that are Ready again, recount
// the missing servers, and check the servers of Nodes that have just become unreachable. The first two loops are needed
// because the framework does not ask about Nodes that are Ready or deleted.
func (i *Instances) Run(ctx context.Context) {
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { wait.UntilWithContext(ctx, i.checkNewlyUnreachableNodes, earlyCheckPeriod) })
	loops.Go(func() { wait.UntilWithContext(ctx, i.recountMissingServers, max(minNotFoundInterval, i.MonitorPeriod)) })
	wait.UntilWithContext(ctx, i.untaintReadyNodes, max(minNotFoundInterval, i.MonitorPeriod))
}

func (i *Instances) untaintReadyNodes(ctx context.Context) {
	for _, node := range i.nodes() {
		if !nodestate.Ready(node) {
			continue
		}
		if err := i.removeOutOfServiceTaint(ctx, node); err != nil {
			klog.FromContext(ctx).Error(err, "Cannot remove the out-of-service taint from a ready node; will retry")
		}
	}
}

// removeOutOfServiceTaint removes this package's taint from a Node whose server was started, or was wrongly reported as
// deleted. It does not remove a taint that an operator has set.
func (i *Instances) removeOutOfServiceTaint(ctx context.Context, node *v1.Node) error {
	if !hasOwnOutOfServiceTaint(node) {
		return nil
	}
	kept := slices.DeleteFunc(slices.Clone(node.Spec.Taints), func(t v1.Taint) bool {
		return t.Key == v1.TaintNodeOutOfService && t.Value == OutOfServiceValue
	})
	if err := i.writer.SetTaints(ctx, node, kept); err != nil {
		return fmt.Errorf("put node %s back into service: %w", node.Name, err)
	}
	i.events.Reset(node, eventOutOfService.Reason)
	i.events.Reset(node, eventFailover.Reason)
	i.recordEvent(ctx, node, eventBackInService, "The node is back in service. Its pods were terminated and its volumes may have been detached.")
	return nil
}
