package plan

import (
	"slices"

	"underlay/internal/step"
)

// Has reports whether one of the steps has the type S.
func Has[S step.Step](steps []step.Step) bool { return slices.ContainsFunc(steps, step.Is[S]) }
