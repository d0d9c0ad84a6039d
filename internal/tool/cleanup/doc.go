// Package cleanup is `underlay cleanup`: it lists and removes what a cluster left in a project, and spares what lives.
// It reads the signs of life in the cloud and in the cluster at hand, and decides which routes and which data stay.
// pkg/loadbalancer/leftovers decides on load balancers.
package cleanup
