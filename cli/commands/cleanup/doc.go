// Package cleanup implements `underlay cleanup`, which lists and removes the resources that a cluster has left in an
// OpenStack project. It deletes a resource only if it can show that no other cluster needs it:
//
//   - If a read fails, every resource that the result could have shown to be in use is kept.
//   - An existing server is assumed to belong to another cluster until it is proven to belong to the selected one.
//   - A floating IP that is kept is marked as such, and no later run deletes it.
//
// Two clusters matter in a run. The selected cluster is the one that the flags identify for cleanup. The kubeconfig's
// cluster is the one that kubectl would use, and may be the same or another one.
//
// The package checks both the cloud and the kubeconfig's cluster for evidence that a cluster is still running. It
// decides which routes, volumes, snapshots and backups to delete. The decisions about load balancers are in
// cli/leftovers.
package cleanup
