package existing

import "underlay/pkg/loadbalancer/internal/stored"

// wasDrainedByV020 reports whether a member of an adopted load balancer has the given weight because Underlay 0.2.0
// drained it. That release did not record the previous weight.
func wasDrainedByV020(weight int, last *stored.Settings) bool {
	return weight == 0 && last.PredatesAdoptedEntry()
}
