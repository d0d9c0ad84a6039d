// Package leftovers finds and removes the load balancers and related resources that a deleted cluster has left in a
// project. For a running cluster, it finds the orphans: resources whose Service no longer exists.
//
// By default, the package selects only resources that have the cluster's UID in their tags or description. Resources that
// have only the cluster's name, such as those of kubernetes/cloud-provider-openstack, are selected on request. Resources
// with another cluster's UID are never selected.
//
// Cluster names are not unique. A resource that matches only by name is therefore not deleted while it serves an existing
// server, unless that server is proven to belong to the cluster. Resources that a remaining load balancer needs are not
// deleted either. A floating IP that is kept on request is marked in its description.
package leftovers
