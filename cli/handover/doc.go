// Package handover moves load balancers, floating IPs and volumes from an old cluster to the Services and PVCs of the
// same name in a new cluster. It copies nothing, and changes only the tags, descriptions and metadata that record which
// cluster owns a resource.
//
// [Clients.Observe] reads both clusters and the cloud, [Plan] computes the steps without any API call, and
// [Clients.Apply] runs them. A handover may be interrupted after any step: the next plan continues from there, and in
// the meantime neither cluster deletes a resource that is moving.
//
// # Terms
//
//   - The old cluster is lost if the handover has no access to its API server. It is then known only by the IDs and
//     names in Request.From.
//   - A mark is the tag or the part of a description that has the ID of the cluster that owns a resource
//     (internal/owner).
//   - The arrival mark is a temporary mark on a resource that is moving. The old cluster treats such a resource as
//     another cluster's.
//   - A floating IP that is marked as kept is not released when its Service or load balancer is deleted.
//   - A refusal is a message that says why a resource cannot move and what to do about it. The planner's check
//     functions return one, or "" if the check passes. A note is a warning that does not prevent the move.
//
// # Moving a load balancer
//
//  1. The volumes in the namespaces of its Services move first.
//  2. Its floating IP gets the arrival mark. The floating IP that the Service had in the new cluster is marked as kept.
//  3. One write gives the load balancer the arrival mark. The old cluster stops managing it. The new cluster prefers it
//     to any load balancer that the Service already has, and replaces its members.
//  4. Its floating IP gets the new cluster's regular mark. So does the load balancer, once it serves the new cluster.
//
// # Moving a volume
//
//  1. The old PersistentVolume gets the reclaim policy Retain, and is unbound from its PVC.
//  2. The new cluster and the name of the new PersistentVolume are written into the volume's metadata.
//  3. The PersistentVolume and the PVC are created in the new cluster.
//
// # Files
//
//	request.go, observe.go, plan.go, apply.go   the entry points
//	transfer.go, balancers.go                   which load balancers move, their checks and their steps
//	admission.go, paths.go                      whether traffic would reach the new cluster's nodes and pods
//	access.go                                   whether an address would admit more clients after its move
//	addresses.go, replaced.go                   floating IPs that move, and those that they replace
//	volumes.go, claims.go                       which volumes move, and their new PersistentVolumes and PVCs
//	workloads.go                                the checks that keep a Service together with its data
//	ownership.go                                the checks against taking the resources of the wrong cluster
//	balancer_steps.go, volume_steps.go          the API calls of the steps
package handover
