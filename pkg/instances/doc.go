// Package instances reports what Nova and Neutron know about a Node's server: its addresses, instance type, zone and
// provider ID, whether it still exists, and whether it is shut down. *Instances implements cloudprovider.InstancesV2.
// In the comments, "the framework" means the node controllers of k8s.io/cloud-provider, which call it.
//
// # The life of a Node
//
//  1. The framework calls InstanceMetadata for a new Node, and then every few minutes. That finds the Node's server
//     (match.go), computes the Node's addresses (addresses.go) and updates its labels (labels.go).
//  2. While a Node is not Ready, the framework calls InstanceExists and InstanceShutdown in every period
//     (instances.go).
//  3. If the server stays powered off and failover is enabled, the Node is tainted as out of service, so that its pods
//     and volumes move to other nodes (failover.go).
//  4. If the server is proven to be deleted (existence.go) and not too many servers are missing at once (brake.go), a
//     Node with volumes is first tainted as out of service (outofservice.go). InstanceExists then returns false, and
//     the framework deletes the Node.
//
// # Rules
//
//   - Neither a server's absence from a list nor a single 404 response proves that the server is deleted. In case of
//     doubt, the server is reported as existing.
//   - A Node of another cloud or region is not managed. It causes one log line and no call to the cloud, gets no
//     addresses, and is never deleted. A Node whose server was never identified is not deleted either.
//   - All Nodes share one cached server list and one cached port list (lists.go), so many Nodes need few API calls.
package instances
