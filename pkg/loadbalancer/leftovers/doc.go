// Package leftovers finds what a cluster left in a project, load balancers and
// what belongs to them, and removes it: when the cluster is gone, nobody else does.
//
// Of a cluster that still runs it finds the orphans: objects whose Service is gone.
//
// By default it finds only objects that carry the cluster's identity. Objects that carry only its name, as those of
// kubernetes/cloud-provider-openstack do, are found on request. Objects with another cluster's identity are never
// selected. A name is not unique, so what serves a living server is spared unless that server is proven to be the
// cluster's. What a remaining load balancer needs stays with it, and a floating IP that is kept is marked so.
package leftovers
