package explain

import "slices"

// BehindBalancer reports whether a hop of a Service lies between its nodes and its pods, so that its fault remains
// whichever load balancer the Service gets.
func BehindBalancer(hop string) bool {
	return slices.Contains([]string{hopNodes, hopProxy, hopWay, hopPolicy, hopPods}, hop)
}
