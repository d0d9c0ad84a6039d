// Package controller is the controller service of the CSI driver: it creates, expands, modifies and
// deletes volumes, attaches them to servers, and takes snapshots, backups and group snapshots.
//
// Every RPC reads the state of the cloud, looks up what to do in the table of pkg/volumes/verdict,
// makes at most one change, and waits for its end. Names and metadata in Cinder are the only
// lasting state: a process that dies at any point is replaced by one that finds them and continues.
// What a process keeps in memory saves calls or bridges the time in which the cloud does not show a
// request (ambiguousAttaches, unfinishedDetaches, pendingWrites, startedRetypes); the sidecars repeat
// their calls until the state is right, also after that memory is lost.
//
// An error about a state that may not end by itself carries its way out (obstacle). When the state
// has lasted too long, report adds that to the error and records an event.
//
// An RPC that does not know the outcome of a write returns Aborted, Unavailable or
// DeadlineExceeded, so that the sidecar calls again. Any other code means that nothing is left half
// done.
package controller
