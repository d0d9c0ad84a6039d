// Package routes keeps one route per node and address family on the tenant router: pod CIDR → node address, and lets
// the node's port carry pod traffic.
//
// The framework's route controller calls ListRoutes every ten seconds, then
// CreateRoute and DeleteRoute for what is missing or left over, one route at a
// time, from up to 200 goroutines. In between:
//
//	desired.go         nodes and ports → what is needed (pure)
//	working_routes.go  what works already overrides the rules for new routes (pure)
//	conflicts.go       withholds a route that would take traffic from another cluster (pure)
//	next_hops.go       looks up the ports behind the routes of others
//	owner.go           who owns a route
//	assess.go          what is needed, compared with what exists (pure)
//	plan.go            the comparison as steps (pure)
//	observe.go         what exists, in as few calls as Neutron allows
//	router_writer.go   writes to the router: group commit, a ledger ahead of it
//	capacity.go        which nodes get the room on a full router (pure)
//	deleted_servers.go nodes whose routes make room on a full router
//	partial_writes.go  isolates the routes that Neutron rejects, in few calls
//	pair_writer.go     writes to ports: group commit port by port
//	pair_repair.go     checks the address pairs of all ports once a minute
//	cluster_pairs*.go  allow-cluster-cidr: pairs for the whole cluster CIDR in place of routes
//	node_events.go     routes a new node at once, ahead of the framework
//	router_tag.go      tags the router with the cluster ID, for underlay cleanup
//	gate.go            keeps pods off a node whose routes do not exist yet
//	condition.go       shares NetworkUnavailable with network plugins
package routes
