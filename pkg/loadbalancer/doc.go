// Package loadbalancer serves Services of type LoadBalancer with Octavia.
//
// # From a new Service to Octavia
//
//  1. The framework, which is the service controller of k8s.io/cloud-provider, gives the Service its finalizer and calls
//     EnsureLoadBalancer (framework.go). The call makes a request: the wish that one Service be looked at. Changes of pods
//     and Secrets (handlers.go) and a timer (resync.go) make requests too.
//  2. The queue (queue.go) merges the requests for one Service, and starts them by priority. A task (task.go) answers
//     one request. It cleans up after an earlier Service of the name, if there is one, and then serves the present one.
//     Each of the two is a reconcile (reconcile.go), which repeats one round until nothing is left to do.
//  3. A round (serve.go; remove.go for a Service that has ended) begins with a query: the Service, its nodes and pods, and
//     the other Services. Package inventory lists what the cloud has. Package assign returns the grant: those objects that
//     this Service may use, since several Services can claim one address or share one load balancer.
//  4. Package spec reads the annotations and cloud.conf into the intent, and resolves that against the cloud's networks
//     into the desired state. The query, the grant, and the actual and desired states make up the observation (observe.go).
//  5. Package plan compares the two states, and returns steps, each of which is one call of the cloud. For a new Service
//     the first creates the load balancer.
//  6. The steps become the reconcile's job, which package apply carries out. While Octavia works, the reconcile returns a
//     wait (wait.go) to the queue, and holds no worker. Services that share a load balancer take turns (turns.go).
//  7. The next round observes again, and so verifies the writes. A round without steps is the last, and becomes the
//     Service's status, condition, events and metrics (report.go). EnsureLoadBalancer then returns.
//
// Between tasks, the process keeps a record of each Service (records.go): what has failed, and what was reported. What
// has to outlast a restart is in the Service's annotations and conditions, and in the tags and descriptions of the cloud's objects.
//
// # Beside that way
//
//	guard.go                         the one way in which an address is taken, moved or released
//	balancer_id.go                   when the annotation load-balancer-id is written, and when a user's value stays
//	ending.go                        whether a Service has ended, without which nothing of it is removed
//	repair.go                        the evidence on a load balancer that is broken, or is to be replaced on request
//	blueprint.go, rehearsal.go       what its replacement would be, with the old or with the current settings
//	replace.go, candidate.go         how the replacement is built, checked and put in place
//	builds.go, build_limiter.go      when a Service may try to build one
//	stopped_nodes.go                 the wait for an amphora that may have stopped together with a node
//
// # The packages below
//
//	inventory       what the cloud has
//	assign          what belongs to whom (pure)
//	internal/address   what becomes of each address (pure)
//	internal/repair whether a load balancer is kept, failed over or replaced (pure)
//	internal/health what Octavia does not report about a load balancer
//	internal/stored the format of the annotation load-balancer-settings (pure)
//	spec            what a Service wants (pure)
//	plan            the steps from the one to the other (pure)
//	apply           one API call for each step
//	retry           when something that failed is tried again
//	certificates    TLS Secrets in Barbican
//	readiness       the readiness gates of pods
//	leftovers       what a deleted cluster left behind
//	identity        the mark of this cluster
//	signals         events and metrics
//	tree, cloudapi  the values, and the calls of the cloud
//
// docs/explanation/load-balancers.md has the promises that they keep.
package loadbalancer
