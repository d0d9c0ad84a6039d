// Package verify implements `underlay verify`, which tests a cluster with real traffic. It starts probe pods, collects
// their results, finds the causes of any failures, and deletes everything that it created.
//
// # The steps of a run
//
//  1. Run (run.go) lists the nodes and creates the run's root object (scope.go). That is a new namespace, or a
//     ServiceAccount if the run uses an existing namespace. It carries a heartbeat, by which later runs can tell that
//     this run was killed.
//  2. A server pod starts on each node (servers.go). Package probe is the program in all pods of a run.
//  3. A sender pod on each node sends to three servers: the one on its own node, and those on two other nodes
//     (network.go). So the work is linear in the number of nodes, and each node is at one end of four paths between
//     nodes, which is enough to tell which node causes a failure. The senders also test DNS, Keystone and egress
//     (dns_keystone.go).
//  4. If they are requested, the load balancer check (balancer.go) and the volume check (volume.go) run in parallel with
//     step 3. Then a sender on each node's host network sends to the servers on the same two other nodes
//     (node_to_pod.go), if the cluster admits it. The snapshot check (snapshot.go) comes last.
//  5. After a failure, the run reads facts from the Kubernetes and OpenStack APIs (facts_read.go). The diagnosis
//     (diagnose*.go) is a pure function of these facts and of the probes' results (observation.go). locate_faults.go finds
//     the nodes that explain the failed paths, and groups.go evaluates their security groups.
//  6. The cleanup (cleanup.go) deletes the objects of this run and of killed runs, and Run returns the Report (report.go).
package verify
