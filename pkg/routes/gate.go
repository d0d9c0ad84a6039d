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

// The reasons that the framework's route controller uses, so that it treats the condition as its own and clears it when
// the routes exist.
const (
	noRouteCreated = "NoRouteCreated"
	routeCreated   = "RouteCreated"
)

// Gate keeps pods off a new node until its routes exist. Nothing in the
// framework does: NetworkUnavailable is first set after a reconcile of routes,
// and until then an initialized node looks ready (kubernetes/kubernetes#70526).
type Gate struct{ nodes corev1.NodeInterface }

// NewGate returns a Gate that uses client.
func NewGate(client kubernetes.Interface) *Gate { return &Gate{nodes: client.CoreV1().Nodes()} }

var gateBackoff = wait.Backoff{Steps: 5, Duration: 50 * time.Millisecond, Factor: 2, Jitter: 0.5}

// Close marks a node whose NetworkUnavailable was never set: the condition becomes True and the node gets the taint
// that belongs to it. It must be called while the node still has the taint
// node.cloudprovider.kubernetes.io/uninitialized, that is from InstanceMetadata, so that pods cannot be scheduled in
// between. The framework's route controller sets the condition to False when all routes of the node exist, and
// kube-controller-manager then removes the taint.
//
// A node whose condition was set before is left alone. Close may be repeated.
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

// Open marks the node's network available, with the framework's own texts (controllers/route/route_controller.go,
// updateNetworkingCondition), so that it changes nothing afterwards, and removes the taint.
func (g *Gate) Open(ctx context.Context, node *v1.Node) error {
	// Several controllers write a node that has just joined.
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
	opened, err := g.patch(ctx, current, conditionPatch(current, v1.ConditionFalse, routeCreated, "RouteController created a route"), "status")
	if err != nil || !slices.ContainsFunc(opened.Spec.Taints, isUnavailableTaint) {
		return err
	}
	// kube-controller-manager removes the taint too, but at its default rate limit only from ten nodes a second.
	_, err = g.patch(ctx, opened, taintsPatch(opened, slices.DeleteFunc(slices.Clone(opened.Spec.Taints), isUnavailableTaint)))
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
		return c.Type == v1.NodeNetworkUnavailable && c.Status == v1.ConditionFalse && c.Reason == routeCreated
	})
}

// markUnavailable sets the condition, then the taint: kube-controller-manager removes the
// taint of a node that has no such condition.
func (g *Gate) markUnavailable(ctx context.Context, node *v1.Node) error {
	i := slices.IndexFunc(node.Status.Conditions, func(c v1.NodeCondition) bool { return c.Type == v1.NodeNetworkUnavailable })
	if i >= 0 && node.Status.Conditions[i].Status != v1.ConditionTrue {
		return nil
	}
	if i < 0 {
		marked, err := g.patch(ctx, node, conditionPatch(node, v1.ConditionTrue, noRouteCreated, waitingMessage(node, nil)), "status")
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

// patch fails with a conflict if the node has changed since it was read, by its
// resourceVersion: the route controller may have set the condition meanwhile.
func (g *Gate) patch(ctx context.Context, node *v1.Node, change any, subresource ...string) (*v1.Node, error) {
	body, err := json.Marshal(change)
	if err != nil {
		return nil, err
	}
	return g.nodes.Patch(ctx, node.Name, types.StrategicMergePatchType, body, metav1.PatchOptions{}, subresource...)
}

type object map[string]any

// conditionalPatch makes a patch fail with Conflict if the node has changed or was recreated. The UID is not enough,
// since the same Node object changes.
func conditionalPatch(node *v1.Node, key string, change any) object {
	metadata := object{"uid": node.UID}
	if node.ResourceVersion != "" {
		metadata["resourceVersion"] = node.ResourceVersion
	}
	return object{"metadata": metadata, key: change}
}

func conditionPatch(node *v1.Node, status v1.ConditionStatus, reason, message string) object {
	now := metav1.Now()
	return conditionalPatch(node, "status", object{"conditions": []v1.NodeCondition{{
		Type:               v1.NodeNetworkUnavailable,
		Status:             status,
		Reason:             reason,
		Message:            text.Message(message),
		LastHeartbeatTime:  now,
		LastTransitionTime: now,
	}}})
}

// taintsPatch carries all taints: the list has no merge key, a patch replaces it.
func taintsPatch(node *v1.Node, taints []v1.Taint) object {
	return conditionalPatch(node, "spec", object{"taints": taints})
}

func isConflict(err error) bool { return apierrors.IsConflict(err) }
