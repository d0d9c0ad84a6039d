package routes

import (
	"context"
	"errors"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/text"
)

// The framework does not change the message of the NetworkUnavailable condition while the status and the reason stay
// the same. This package can therefore use the message to say what a node waits for.

// waitingMessage returns the message of the NetworkUnavailable condition for a node that waits for its routes. obs may
// be nil.
func waitingMessage(node *v1.Node, obs *observation) string {
	if len(node.Spec.PodCIDRs) == 0 {
		return "The node has no pod CIDR, so it cannot get pod routes. If this persists, check that kube-controller-manager runs with " +
			"--allocate-node-cidrs=true and that its --cluster-cidr has a free range"
	}
	for _, cidr := range node.Spec.PodCIDRs {
		var conflict conflictError
		if obs != nil && errors.As(obs.problems[nodeCIDR{node.Name, cidr}], &conflict) {
			return conflictMessage(cidr, conflict.Error())
		}
	}
	return "The node's pod routes do not exist yet"
}

func conflictMessage(cidr, cause string) string {
	return "Pod CIDR " + cidr + " gets no route: " + cause
}

// keepConditionMessagesCurrent updates the NetworkUnavailable message of each node that waits for its routes. It does
// so after each observation, until ctx ends. It runs in its own goroutine, so that these writes to the API server delay
// no route.
func (c *Controller) keepConditionMessagesCurrent(ctx context.Context) {
	for {
		select {
		case <-c.messagesDue:
		case <-ctx.Done():
			return
		}
		obs := c.lastObservation.Load()
		for _, node := range c.nodes() {
			if err := c.gate.setMessage(ctx, node, waitingMessage(node, obs)); err != nil && ctx.Err() == nil {
				klog.FromContext(ctx).V(2).Info("Cannot update the message of the node's condition; the next reconcile retries", "node", node.Name, "reason", err)
			}
		}
	}
}

// setMessage updates the message of NetworkUnavailable if a route controller has marked the node's network unavailable.
// It changes no other field.
func (g *Gate) setMessage(ctx context.Context, node *v1.Node, message string) error {
	condition, message := networkCondition(node), text.Message(message)
	if !waitsForRoutes(node) || condition.Message == message {
		return nil
	}
	condition.Message = message
	_, err := g.patch(ctx, node, conditionalPatch(node, "status", jsonObject{"conditions": []v1.NodeCondition{condition}}), "status")
	return err
}
