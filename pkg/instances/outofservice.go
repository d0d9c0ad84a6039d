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

// OutOfServiceValue is the value of the taint node.kubernetes.io/out-of-service when this package set it rather than an
// operator. A shut-off server gets the same value, because version 0.4.0 would not remove another one after a rollback.
const OutOfServiceValue = "server-deleted"

// detachTimeout is how long a Node whose server is gone is kept for its volumes. The pod garbage collector runs every
// 20 seconds, and volumes are detached right after.
const detachTimeout = 2 * time.Minute

// podCollectionTime is how long a Node is kept after its taint even without volumes. If the pod garbage collector does
// not see the taint in one of its runs, it waits another 40 seconds before it removes the pods.
const podCollectionTime = 30 * time.Second

// outOfService returns the Node's out-of-service taint, or nil. The taint tells Kubernetes that a machine will not come
// back: its stuck pods are removed, and volumes detached without waiting for the machine to unmount them
// (https://kubernetes.io/docs/concepts/cluster-administration/node-shutdown/#non-graceful-node-shutdown). It works only
// while the Node exists: once that is deleted, kube-controller-manager waits six minutes for each volume.
func outOfService(node *v1.Node) *v1.Taint {
	if taint := nodestate.OutOfServiceTaint(node); taint != nil && taint.Effect == v1.TaintEffectNoExecute {
		return taint
	}
	return nil
}

// withOutOfService returns the Node's taints and this package's out-of-service taint. An operator's taint takes its
// place, and gets the time that kubectl omits, so that the Node is kept for its volumes in the same way.
func withOutOfService(node *v1.Node) []v1.Taint {
	if existing := outOfService(node); existing != nil {
		taints := slices.Clone(node.Spec.Taints)
		taints[slices.IndexFunc(taints, func(t v1.Taint) bool { return t.MatchTaint(existing) })].TimeAdded = new(metav1.Now())
		return taints
	}
	return append(slices.Clone(node.Spec.Taints), v1.Taint{
		Key: v1.TaintNodeOutOfService, Value: OutOfServiceValue, Effect: v1.TaintEffectNoExecute, TimeAdded: new(metav1.Now()),
	})
}

// taintedByUs reports whether the Node has that taint from this package.
func taintedByUs(node *v1.Node) bool {
	taint := outOfService(node)
	return taint != nil && taint.Value == OutOfServiceValue
}

// awaitingDetach reports whether a Node out of service still waits for its pods to be removed or its volumes to be
// detached. It uses only the Node itself, so that a restart or another leader changes nothing.
func awaitingDetach(node *v1.Node) bool {
	taint := outOfService(node)
	if taint == nil || taint.TimeAdded == nil {
		return false
	}
	age := time.Since(taint.TimeAdded.Time).Abs()
	return age < podCollectionTime || len(node.Status.VolumesAttached) > 0 && age < detachTimeout
}

// releaseVolumes is called when the Node's server is proven to be deleted, and reports whether the Node may be deleted,
// too. One with volumes is put out of service instead, and is removed when they are detached or detachTimeout has
// passed.
func (i *Instances) releaseVolumes(ctx context.Context, node *v1.Node) (bool, error) {
	volumes := len(node.Status.VolumesAttached)
	if volumes == 0 {
		return true, nil
	}
	log := klog.FromContext(ctx)
	if taint := outOfService(node); taint != nil && taint.TimeAdded != nil {
		log.Info("Removing a node with attached volumes; Kubernetes detaches them in six minutes", "node", node.Name, "volumes", volumes)
		return true, nil
	}
	err := i.writer.SetTaints(ctx, node, withOutOfService(node))
	switch {
	case apierrors.IsForbidden(err):
		log.Error(err, "Not allowed to patch nodes; volumes of deleted servers are detached only six minutes after their nodes are removed", "node", node.Name, "volumes", volumes)
		return true, nil
	case err != nil:
		return false, fmt.Errorf("put node %s out of service: %w", node.Name, err)
	}
	i.event(ctx, node, eventOutOfService,
		"The server no longer exists. The node is out of service so that its volumes (%d) can be attached elsewhere immediately; the Node is deleted after they are detached, or in %s at the latest.",
		volumes, detachTimeout)
	return false, nil
}

// Run puts Nodes that are Ready again back into service, until ctx ends. It also recounts the servers that were missing,
// since the framework does not ask about Nodes that are Ready or removed, and runs checkEarly.
func (i *Instances) Run(ctx context.Context) {
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { wait.UntilWithContext(ctx, i.checkEarly, earlyCheckPeriod) })
	loops.Go(func() { wait.UntilWithContext(ctx, i.recountMissingServers, max(minNotFoundInterval, i.MonitorPeriod)) })
	wait.UntilWithContext(ctx, i.restoreReadyNodes, max(minNotFoundInterval, i.MonitorPeriod))
}

func (i *Instances) restoreReadyNodes(ctx context.Context) {
	for _, node := range i.nodes() {
		if !nodestate.Ready(node) {
			continue
		}
		if err := i.backInService(ctx, node); err != nil {
			klog.FromContext(ctx).Error(err, "Cannot remove the out-of-service taint from a ready node; will retry")
		}
	}
}

// backInService removes our taint from a Node whose server was started, or was wrongly reported as deleted. A taint that
// an operator set stays.
func (i *Instances) backInService(ctx context.Context, node *v1.Node) error {
	if !taintedByUs(node) {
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
	i.event(ctx, node, eventBackInService, "The node is back in service. Its pods were terminated and its volumes may have been detached.")
	return nil
}
