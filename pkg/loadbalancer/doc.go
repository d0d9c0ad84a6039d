// Package loadbalancer implements Services of type LoadBalancer with Octavia.
//
// # From a new Service to Octavia
//
//  1. The service controller of k8s.io/cloud-provider adds the Service's finalizer and calls EnsureLoadBalancer
//     (service_controller.go), which enqueues the Service and waits for the result. Informer handlers (handlers.go) and a
//     periodic resync (resync.go) enqueue Services too.
//  2. The work queue (queue.go) merges the requests for one Service, and starts them by priority. A worker first cleans up
//     after a deleted Service of the same name, if there is one, and then reconciles the current one (queue_task.go).
//     Both repeat steps 3 to 5 until the plan is empty (reconcile.go). Start reading at reconcile_ensure.go.
//  3. Observe (reconcile_observe.go): package observe reads the resources that this Service may use, and has package spec
//     resolve the annotations and cloud.conf against them. Package replace assesses a broken load balancer.
//  4. Plan (reconcile_plan.go): package plan compares the desired and the actual state, and returns one step for each API
//     call that is needed. Package replace returns the steps of a failover or a replacement.
//  5. Apply: package apply makes the calls. While the load balancer is in a PENDING state, the reconcile releases its worker
//     (reconcile_wait.go). A lock serializes the Services that share a load balancer (reconcile_lock.go).
//  6. Report (reconcile_report.go): the last iteration finds nothing to change, which verifies the writes. Package report
//     updates the Service's status, conditions, events and metrics, and EnsureLoadBalancer returns.
//
// Backoffs and reported events are kept in memory (service_state.go). State that must survive a restart is stored in the
// Service's annotations and conditions, and in the tags and descriptions of OpenStack resources.
//
// When Services share a load balancer, the Service that it was created for is its owner, and the others are guests.
//
// # Files
//
//	queue*.go          the work queue
//	reconcile*.go      the reconcile loop
//	address_guard.go   the lock and the final check before an address is attached, detached or released
//	adoption.go        tagging the load balancers that kubernetes/cloud-provider-openstack created
//	stopped_nodes.go   delaying member updates while an amphora may be down together with a node
//	tls_rollback.go    reverting TLS settings that HAProxy rejects
//	preview.go         plans without writes, for the CLI
//
// # Packages
//
// The packages marked as pure make no API calls.
//
//	internal/observe   what a Service has in the cloud, and what it should have
//	internal/replace   the next job of a failover or a replacement, and its schedule
//	internal/report    a Service's status, conditions, annotations, events and metrics
//	inventory          cached lists of the project's resources
//	assign             which resources belong to which Service (pure)
//	setting            the table of annotations, and of the Octavia fields that they set (pure)
//	spec               the desired state of a Service, with one package for each part of it (pure)
//	access             which clients a port admits (pure)
//	plan               the steps from the actual to the desired state (pure)
//	apply              the API call for each step
//	retry              backoff for failed steps
//	certificates       TLS Secrets in Barbican
//	readiness          pod readiness gates
//	identity           the cluster ID
//	signals            the definitions of events and metrics
//	tree               the data types of Octavia and Neutron resources
//	cloudapi           the interface to OpenStack
//	internal/address   whether a floating IP is attached, detached, retained or released (pure)
//	internal/repair    whether a load balancer is kept, failed over or replaced (pure)
//	internal/subset    which nodes get connections with externalTrafficPolicy=Cluster (pure)
//	internal/health    detection of load balancers that are unresponsive or have no traffic
//	internal/stored    the format of the state that is stored on a Service (pure)
//
// docs/reference/load-balancers.md describes the behavior, and docs/developing/design-of-load-balancers.md the rare cases
// and how to add a setting.
package loadbalancer
