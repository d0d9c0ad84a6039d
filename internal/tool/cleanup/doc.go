// Package cleanup is `underlay cleanup`: it lists and removes what a cluster left in a project. It deletes only on proof:
//
//   - What cannot be read protects all that it could have protected.
//   - A living server is a stranger's until it is proven to be the cluster's.
//   - A floating IP that is kept is marked so, and no later run deletes it.
//
// It reads the signs of life in the cloud and in the cluster at hand, and decides which routes and which data stay.
// pkg/loadbalancer/leftovers decides on load balancers.
package cleanup
