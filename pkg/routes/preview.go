package routes

import (
	"context"
	"fmt"
	"slices"

	"underlay/internal/step"
)

// Warning is a pod CIDR that is routed although a setting or a rule speaks against that. Its node stays open.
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
	// Problems are the pod CIDRs that get no route. Their nodes close, or stay closed.
	Problems []Problem
	Warnings []Warning
}

// Preview reads the cloud and writes nothing.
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

// Plan returns the steps and the problems of Preview.
func (c *Controller) Plan(ctx context.Context) ([]step.Step, []Problem, error) {
	preview, err := c.Preview(ctx)
	return preview.Steps, preview.Problems, err
}
