package routes

import (
	"context"
	"fmt"
	"slices"

	"underlay/internal/step"
)

// Warning describes a pod CIDR that is routed although a setting or a rule would reject a new route for it. The network
// of its node stays available.
type Warning struct {
	Node, CIDR string
	Reason     string
}

func (w Warning) String() string {
	return fmt.Sprintf("Pod CIDR %s of node %s has a route, but there is a problem: %s", w.CIDR, w.Node, w.Reason)
}

// Preview is what a reconcile would do now.
type Preview struct {
	Steps []step.Step
	// Problems are the pod CIDRs that get no route. The network of their nodes is marked unavailable, or stays so.
	Problems []Problem
	Warnings []Warning
}

// Preview returns what a reconcile would do now. It reads the cloud and writes nothing.
func (c *Controller) Preview(ctx context.Context) (Preview, error) {
	obs, err := c.observe(ctx, freshRouter)
	if err != nil || obs == nil {
		return Preview{}, err
	}
	return Preview{
		Steps:    append(plan(&obs.desired, &obs.actual), obs.clusterPairs.steps()...),
		Problems: slices.Concat(obs.desired.Problems, obs.clusterPairs.problems()),
		Warnings: obs.desired.warnings,
	}, nil
}
