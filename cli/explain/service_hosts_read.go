package explain

import (
	"context"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// Nova's list has no filter for several IDs, so it costs as much as the project has servers.
const (
	// serversPerPage is Nova's default page size.
	serversPerPage = 1000
	// readsPerPage is how many servers can be read by ID in about the time of a full page, at the default rate limit.
	readsPerPage = 40
	// readsPerList is how many servers can be read by ID in about the time of the shortest list.
	readsPerList = 3
)

// readHosts reads the facts of all nodes. If only one Service is checked, it leaves their servers to readServersOnPath.
func (s *checker) readHosts(ctx context.Context, f *serviceFacts) {
	f.hosts = s.hosts.get(func() map[string]*nodeFacts {
		if s.snapshot.Whole {
			go s.snapshot.Servers(ctx) // prefetch the servers while the ports are read
		}
		hosts := map[string]*nodeFacts{}
		for _, node := range lists.Pointers(s.snapshot.Nodes(ctx).Value) {
			if s.snapshot.Whole {
				hosts[node.Name] = s.node(ctx, node, true)
			} else {
				hosts[node.Name] = s.nodeWithoutServer(ctx, node)
			}
		}
		return hosts
	})
	f.nodes = s.snapshot.Nodes(ctx)
}

// readServersOnPath completes the facts of the nodes that are members of the Service's pools or run its pods.
func (s *checker) readServersOnPath(ctx context.Context, f *serviceFacts) {
	if s.snapshot.Whole {
		return
	}
	names := sets.New[string]()
	for _, l := range lists.Pointers(f.assignment.Listeners) {
		for _, member := range ptr.Deref(l.Pool, tree.Pool{}).Members {
			if node := f.nodeAt[member.Address]; node != nil {
				names.Insert(node.Name)
			}
		}
	}
	for _, slice := range f.endpoints.Value {
		for _, endpoint := range slice.Endpoints {
			names.Insert(ptr.Deref(endpoint.NodeName, ""))
		}
	}
	many := len(names) > readsPerList+readsPerPage*f.serverCount()/serversPerPage
	var reads []func()
	for name := range names {
		if host := f.hosts[name]; host != nil {
			reads = append(reads, func() { host.servers = s.serversOf(ctx, host.node, many) })
		}
	}
	snapshot.Together(reads...)
}

// serverCount returns the number of servers that have a port in the project.
func (n *network) serverCount() int {
	ids := sets.New[string]()
	for _, port := range lists.Pointers(n.ports.Value) {
		if port.OfServer() {
			ids.Insert(port.DeviceID)
		}
	}
	return len(ids)
}
