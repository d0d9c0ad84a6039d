// Package routes lets pods on different nodes reach each other without an overlay network. For each pod CIDR of each
// node, it keeps a static route on the Neutron router whose next hop is the node's address. It also keeps an allowed
// address pair for the pod CIDR on the node's port, because port security would otherwise drop the pods' packets.
//
// # How a node gets its route
//
//  1. The kubelet registers the Node, and kube-controller-manager assigns its pod CIDRs. Before the node is initialized,
//     Gate.Close sets the NetworkUnavailable condition and its taint, so that no pod is scheduled there yet (gate.go).
//  2. An informer handler sees the pod CIDRs and triggers a reconcile (node_events.go). The reconcile waits for the
//     node's initialization only if that is needed to identify its server or to choose between several next hops.
//  3. Observe (observe.go): the controller reads the ledger, the nodes, the ports and the router, from caches where it
//     can. Unless cloud.conf names the router, the controller finds it on the nodes' subnets (discovery.go).
//  4. The controller computes the desired routes (desired.go). The next hop is an address of the node's port on a subnet
//     of the router. A route that already works is kept (working_routes.go), and a new route is withheld if it would take
//     traffic from another cluster (conflicts.go).
//  5. It compares the desired with the actual state (assess.go), which yields the missing routes and address pairs, and
//     the leftover ones that no node needs. Only routes that this cluster owns can be leftovers (owner.go).
//  6. Apply (apply.go): the controller records the new route in the ledger, and then writes the route and the address
//     pair in parallel. Concurrent requests share one write to the router (router_writer.go), and one write to each port
//     (pair_writer.go).
//  7. When all routes and address pairs of the node exist, Gate.Open sets NetworkUnavailable to False and removes the
//     taint. Pods can now be scheduled on the node.
//
// # Afterwards
//
// The route controller of k8s.io/cloud-provider calls ListRoutes every ten seconds, which runs steps 3 to 5. It then
// calls CreateRoute for each missing route and DeleteRoute for each leftover, from up to 200 goroutines (controller.go).
// These calls retry what has failed, and their errors are reported to the user. Once a minute, the controller also lists
// the ports and restores missing address pairs (pair_repair.go).
//
// When a Node is deleted, its route and address pair become leftovers and are removed. Its ledger entry is removed last.
//
// # Modes without a router
//
// With address-pairs-only, the network plugin routes between the nodes, and the controller writes only address pairs.
// With allow-cluster-cidr (the key, or the flag that implies both keys), each node's port allows the whole cluster CIDR instead of the node's pod CIDRs.
//
// # Terms
//
//	framework      k8s.io/cloud-provider, and in particular its route controller
//	ledger         the ConfigMap that records which routes this cluster wrote, because a Neutron route has no owner
//	pair           an allowed address pair of a port
//	leftover       a route or an address pair of this cluster that no node needs
//	foreign route  a route that this cluster does not own
//	foreign node   a node that does not run on a server of this project and region
//
// # Files
//
// Besides the files that are named above, the package has these:
//
//	cloud.go               the interface to OpenStack
//	route_key.go           the canonical form of a route
//	address_pairs.go       comparing and merging the address pairs of a port
//	ports.go               the index of the port list, and the router's subnets
//	port_scope.go          which ports the shared port list must include
//	external.go            the router's external network, which no pod CIDR may overlap
//	next_hops.go           looking up the ports that foreign routes lead to
//	foreign_router.go      recognizing a router of another project
//	foreign_nodes.go       hiding foreign nodes from the framework
//	initializing_nodes.go  tracking the nodes that are being initialized
//	ledger.go              the ledger and its cache; configmap.go stores it
//	router_batch.go        one batch of writes to the router
//	partial_writes.go      finding the routes of a batch that Neutron rejects
//	backoff.go             the delay before a rejected write is sent again
//	limit.go               remembering that the router is at its limit of routes
//	capacity.go            which nodes get a route when the router is at its limit
//	deleted_servers.go     finding the nodes of deleted servers, whose routes a full router loses first
//	condition*.go          sharing NetworkUnavailable with network plugins, and the condition's message
//	removal_detector.go    noticing that another client removed a route or an address pair; restored.go reports it
//	cluster_pairs*.go      the address pairs for allow-cluster-cidr
//	former_routes.go       removing the routes after a switch to address-pairs-only
//	turned_off.go          warning when a cluster with routes has lost its route settings
//	router_tag.go          tagging the router with the cluster ID, for underlay cleanup
//	leftovers.go           the routes and address pairs of a deleted cluster, for underlay cleanup
//	preview.go             plans without writes, for the CLI; plan.go and steps.go build their steps
//	events.go, metrics.go  Kubernetes events and metrics
//
// docs/how-to/route-pod-traffic.md#route-management describes the behavior.
package routes
