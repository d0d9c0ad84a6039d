package owner

import "strings"

const routerTagPrefix = "underlay_routes_"

// RouterTag records on a router that a cluster keeps its pod routes there.
//
// A tag outlives its cluster, and the next cluster on the router may be unable to add its own. So the tag also names the
// server of one node, and identifies the routes only while one of them leads to that server.
type RouterTag struct {
	// Cluster is the UID of the kube-system namespace. Server is a server's ID in Nova.
	Cluster, Server string
}

// String returns the tag as Neutron stores it.
func (t RouterTag) String() string { return routerTagPrefix + t.Cluster + "_" + t.Server }

// RouterTags returns those of a router's tags that a cluster has added.
func RouterTags(tags []string) []RouterTag {
	var found []RouterTag
	for _, tag := range tags {
		rest, isOurs := strings.CutPrefix(tag, routerTagPrefix)
		if cluster, server, _ := strings.Cut(rest, "_"); isOurs && cluster != "" && server != "" {
			found = append(found, RouterTag{Cluster: cluster, Server: server})
		}
	}
	return found
}
