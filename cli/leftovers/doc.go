// Package leftovers finds and removes the load balancers and related resources that a deleted cluster has left in a
// project. For a running cluster, it finds the orphans: resources whose Service no longer exists.
//
// By default, the package selects only resources that have the cluster's UID in their tags or description. Resources
// that have only the cluster's name, such as those of kubernetes/cloud-provider-openstack, are selected on request.
// Resources with another cluster's UID are never selected.
//
// Cluster names are not unique, so a resource that matches only by name might belong to another cluster. Such a
// resource is deleted only if every existing server that it serves is proven to belong to the selected cluster.
//
// Resources that a remaining load balancer needs are not deleted. If the user asks to keep a floating IP, that is
// recorded in the floating IP's description.
package leftovers
