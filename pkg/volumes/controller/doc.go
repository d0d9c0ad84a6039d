// Package controller is the controller service of the CSI driver. It creates, expands, modifies and deletes volumes,
// attaches them to servers, and takes snapshots, backups and group snapshots.
//
// Every RPC reads the state of the cloud, looks up the next step in the decision table of package verdict, makes at
// most one change, and waits until that has finished. The only persistent state is the names and metadata in Cinder, so
// a new process can continue wherever the previous one stopped. What a process keeps in memory either saves API calls,
// or covers the time in which a request is not visible in the cloud yet (ambiguousAttaches, unfinishedDetaches,
// pendingWrites, startedRetypes). If that memory is lost, the sidecars still repeat their calls until the state is
// right.
//
// An RPC that does not know the outcome of a write returns Aborted, Unavailable or DeadlineExceeded, after which the
// sidecar retries. Every other error code is called final. The sidecar may forget the request after a final error, so
// the RPC must leave nothing half done.
//
// If an RPC is blocked by a state that may not end by itself, its error is a blockedError with a verdict.Remedy, which
// tells the user how to resolve the state. Once the remedy's grace period has passed, Service.report appends the remedy
// to the error and records an event.
//
// A volume or snapshot is said to be returned once a successful response has contained its ID. Until then Kubernetes
// cannot be using it, so the driver may delete it and start again. A copy (volumeCopy) is a CSI snapshot, which in
// Cinder is either a snapshot or a backup. An orphan is an attachment that exists in Cinder but not in Nova.
package controller
