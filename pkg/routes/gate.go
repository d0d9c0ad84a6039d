package routes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/util/retry"
	"k8s.io/klog/v2"

	"underlay/internal/text"
)

// These are the reasons that the framework's route controller writes. This package uses the same reasons, so that the
// route controller treats the NetworkUnavailable condition as its own and clears it when the routes exist.
const (
	reasonNoRouteCreated = "NoRouteCreated"
	reasonRouteCreated   = "RouteCreated"
)

// Gate keeps pods off a new node until its routes exist. The framework does not do this: it first sets NetworkUnavailable
// after a reconcile of the routes, and until then an initialized node looks ready (kubernetes/kubernetes#70526).
type Gate struct{ nodes corev1.NodeInterface }

// NewGate returns a Gate that uses client.
func NewGate(client kubernetes.Interface) *Gate { return &Gate{nodes: client.CoreV1().Nodes()} }

var gateBackoff = wait.Backoff{Steps: 5, Duration: 50 * time.Millisecond, Factor: 2, Jitter: 0.5}

// Close keeps pods off a new node. It sets the NetworkUnavailable condition to True, and adds the taint
// node.kubernetes.io/network-unavailable. It must be called while the node still has the taint
// node.cloudprovider.kubernetes.io/uninitialized, that is from InstanceMetadata, so that pods cannot be scheduled in
// between. The framework's route controller sets the condition to False when all routes of the node exist, and
// kube-controller-manager then removes the taint.
//
// An existing NetworkUnavailable condition is not changed, and the taint is added only if the condition is True. Close
// may be called repeatedly.
func (g *Gate) Close(ctx context.Context, node *v1.Node) error {
	current := node
	err := retry.OnError(gateBackoff, isConflict, func() error {
		err := g.markUnavailable(ctx, current)
		if isConflict(err) {
			fresh, getErr := g.nodes.Get(ctx, node.Name, metav1.GetOptions{})
			if getErr != nil {
				return getErr
			}
			current = fresh
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("mark the network of node %s unavailable until its routes exist: %w", node.Name, err)
	}
	return nil
}

// Open sets the node's NetworkUnavailable condition to False, and removes the network-unavailable taint. It writes the
// same reason and message as the framework (updateNetworkingCondition in controllers/route/route_controller.go), so
// that the framework finds nothing to change.
func (g *Gate) Open(ctx context.Context, node *v1.Node) error {
	// Retry conflicts, because several controllers update a node that has just joined.
	if err := retry.OnError(gateBackoff, isConflict, func() error { return g.markAvailable(ctx, node) }); err != nil {
		return fmt.Errorf("mark the network of node %s available: %w", node.Name, err)
	}
	return nil
}

func (g *Gate) markAvailable(ctx context.Context, node *v1.Node) error {
	current, err := g.nodes.Get(ctx, node.Name, metav1.GetOptions{})
	if err != nil || HadRoute(current) {
		return err
	}
	if current.UID != node.UID || !slices.Equal(current.Spec.PodCIDRs, node.Spec.PodCIDRs) {
		return errors.New("the node was recreated or its pod CIDRs changed")
	}
	updated, err := g.patch(ctx, current, conditionPatch(current, v1.ConditionFalse, reasonRouteCreated, "RouteController created a route"), "status")
	if err != nil || !slices.ContainsFunc(updated.Spec.Taints, isUnavailableTaint) {
		return err
	}
	// kube-controller-manager would also remove the network-unavailable taint, but its default rate limit allows only ten
	// nodes a second.
	_, err = g.patch(ctx, updated, taintsPatch(updated, slices.DeleteFunc(slices.Clone(updated.Spec.Taints), isUnavailableTaint)))
	if isConflict(err) {
		return nil
	}
	return err
}

var unavailableTaint = v1.Taint{Key: v1.TaintNodeNetworkUnavailable, Effect: v1.TaintEffectNoSchedule}

func isUnavailableTaint(t v1.Taint) bool { return t.MatchTaint(&unavailableTaint) }

// HadRoute reports whether a route controller has marked the node's network available, which means that its routes
// existed.
func HadRoute(node *v1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c v1.NodeCondition) bool {
		return c.Type == v1.NodeNetworkUnavailable && c.Status == v1.ConditionFalse && c.Reason == reasonRouteCreated
	})
}

// markUnavailable sets the NetworkUnavailable condition to True, and then adds the network-unavailable taint. The order
// matters, because kube-controller-manager removes the taint from a node that does not have the condition.
func (g *Gate) markUnavailable(ctx context.Context, node *v1.Node) error {
	i := slices.IndexFunc(node.Status.Conditions, func(c v1.NodeCondition) bool { return c.Type == v1.NodeNetworkUnavailable })
	if i >= 0 && node.Status.Conditions[i].Status != v1.ConditionTrue {
		return nil
	}
	if i < 0 {
		marked, err := g.patch(ctx, node, conditionPatch(node, v1.ConditionTrue, reasonNoRouteCreated, waitingMessage(node, nil)), "status")
		if err != nil {
			return err
		}
		klog.FromContext(ctx).Info("Node is waiting for its routes", "node", node.Name)
		node = marked
	}
	if slices.ContainsFunc(node.Spec.Taints, isUnavailableTaint) {
		return nil
	}
	_, err := g.patch(ctx, node, taintsPatch(node, append(slices.Clone(node.Spec.Taints), unavailableTaint)))
	return err
}

// patch sends a strategic merge patch for the node. Callers build it with conditionalPatch, so that it fails with a
// conflict if the node has changed since it was read. That check is needed because the framework may have set
// NetworkUnavailable in the meantime.
func (g *Gate) patch(ctx context.Context, node *v1.Node, change any, subresource ...string) (*v1.Node, error) {
	body, err := json.Marshal(change)
	if err != nil {
		return nil, err
	}
	return g.nodes.Patch(ctx, node.Name, types.StrategicMergePatchType, body, metav1.PatchOptions{}, subresource...)
}

type jsonObject map[string]any

// conditionalPatch returns a patch that fails with a conflict if the node has changed or was recreated. It includes the
// resourceVersion, because the UID only detects a recreated node.
func conditionalPatch(node *v1.Node, key string, change any) jsonObject {
	metadata := jsonObject{"uid": node.UID}
	if node.ResourceVersion != "" {
		metadata["resourceVersion"] = node.ResourceVersion
	}
	return jsonObject{"metadata": metadata, key: change}
}

func conditionPatch(node *v1.Node, status v1.ConditionStatus, reason, message string) jsonObject {
	now := metav1.Now()
	return conditionalPatch(node, "status", jsonObject{"conditions": []v1.NodeCondition{{
		Type:               v1.NodeNetworkUnavailable,
		Status:             status,
		Reason:             reason,
		Message:            text.Message(message),
		LastHeartbeatTime:  now,
		LastTransitionTime: now,
	}}})
}

// taintsPatch returns a patch that sets the node's taints. It must be given all taints that the node should have,
// because spec.taints has no merge key, so a patch replaces the whole field.
func taintsPatch(node *v1.Node, taints []v1.Taint) jsonObject {
	return conditionalPatch(node, "spec", jsonObject{"taints": taints})
}

func isConflict(err error) bool { return apierrors.IsConflict(err) }
