package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/sharedread"
)

// Node has the data of a Kubernetes Node that may identify its server.
type Node struct {
	Name string
	// ServerIDs are the UUIDs that the server may have, the most likely first. Empty ones are ignored.
	ServerIDs []string
	// Served is true if the node has a provider ID without a region. A controller manager without a configured region
	// may have initialized such a node.
	Served bool
}

const (
	// regionSearchTimeout bounds the wait for the cluster and for each region: one that is down must not stop the others.
	regionSearchTimeout = 15 * time.Second
	// failedSearchMaxAge is how long the result of a search that chose no region is cached.
	failedSearchMaxAge = 15 * time.Second
	// guessedRegionMaxAge is how long a region is cached that was chosen without finding a node's server by ID.
	guessedRegionMaxAge = 5 * time.Minute
	// maxServerLookups is the number of servers that are looked up by ID in a region that denies the list of servers.
	maxServerLookups = 10
)

var (
	nova = Service{Kind: "compute", Version: "v2.1", Scoped: true}

	opRegionSearch = Operation{Name: "region_search", Method: http.MethodGet}
)

// regionChoice is the result of one search.
type regionChoice struct {
	region string
	// reason says why the region was chosen or, without a region, why none was.
	reason string
	// proven is true if the choice is final, as it is when the region has a node's server.
	proven bool
	// retry is true if no region was chosen for a reason that may be temporary.
	retry bool
}

// regionFinder chooses among the catalog's regions when the configuration names none.
type regionFinder struct {
	session *Session
	choice  *sharedread.Value[regionChoice]

	mu    sync.Mutex
	inUse string
}

func newRegionFinder(s *Session) *regionFinder {
	f := &regionFinder{session: s}
	f.choice = sharedread.New(f.search)
	return f
}

// find returns the region of the cluster's nodes. It is called for a service that the catalog lists in several regions.
func (f *regionFinder) find(ctx context.Context, service Service, regions []string) (string, error) {
	maxAge := failedSearchMaxAge
	if last, ok := f.choice.Peek(forever); ok && last.proven {
		maxAge = forever
	} else if ok && last.region != "" {
		maxAge = guessedRegionMaxAge
	}
	choice, err := f.choice.Get(ctx, maxAge)
	if err != nil || choice.region != "" {
		return choice.region, err
	}
	class := cloud.ErrUnsupported
	if choice.retry {
		class = cloud.ErrUnavailable
	}
	return "", &cloud.Error{Class: class, Request: "find " + service.Kind, Message: fmt.Sprintf(
		"the catalog has the service %q in the regions %q: set region in [Global] of cloud.conf to the region of the nodes, because %s",
		service.Kind, regions, choice.reason)}
}

// search chooses a region by the servers that the project has in each one.
func (f *regionFinder) search(ctx context.Context) (regionChoice, error) {
	grant, err := f.session.keys.current(ctx)
	if err != nil {
		return regionChoice{}, err
	}
	regions := nova.regions(grant.catalog, grant.connector.selector)
	choice := regionChoice{reason: "the catalog has no compute service to ask for their servers"}
	switch {
	case len(regions) == 1:
		choice = regionChoice{region: regions[0], reason: "it is the only one with a compute service", proven: true}
	case len(regions) > 1:
		nodes := f.nodes(ctx)
		choice = chooseRegion(f.askRegions(ctx, grant, regions, nodes), nodes)
	}
	if err := ctx.Err(); err != nil {
		return regionChoice{}, err
	}
	return f.adopt(ctx, choice, regions), nil
}

// askRegions asks all regions at once. It stops waiting for the others when one has the servers of all nodes.
func (f *regionFinder) askRegions(ctx context.Context, grant *grant, regions []string, nodes []Node) []regionServers {
	ctx, cancel := context.WithTimeout(ctx, regionSearchTimeout)
	defer cancel()
	found := make([]regionServers, len(regions))
	var wg sync.WaitGroup
	for i, region := range regions {
		wg.Go(func() {
			found[i] = f.servers(ctx, grant, region, nodes)
			if len(nodes) > 0 && found[i].countByID(nodes) == len(nodes) {
				cancel()
			}
		})
	}
	wg.Wait()
	return found
}

// nodes returns the cluster's nodes, or none if Options.Nodes is not set or fails.
func (f *regionFinder) nodes(ctx context.Context) []Node {
	if f.session.options.Nodes == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, regionSearchTimeout)
	defer cancel()
	nodes, err := f.session.options.Nodes(ctx)
	if err != nil {
		klog.FromContext(ctx).V(2).Info("Cannot read the nodes to find their region", "err", err)
	}
	return nodes
}

// adopt records the result of a search. If the region changes, it logs the choice and drops the data that was cached
// from the previous region. If the search chose no region, the current one stays in use, so that an outage or a new
// server in another region does not stop the controllers.
func (f *regionFinder) adopt(ctx context.Context, choice regionChoice, regions []string) regionChoice {
	f.mu.Lock()
	before := f.inUse
	if choice.region == "" && slices.Contains(regions, before) {
		choice = regionChoice{region: before}
	}
	f.inUse = choice.region
	f.mu.Unlock()
	if choice.region == "" || choice.region == before {
		return choice
	}
	klog.FromContext(ctx).Info("cloud.conf names no region, and the catalog has several; set region in [Global] to pin this choice",
		"region", choice.region, "reason", choice.reason)
	if before != "" {
		f.session.forgetCloudData()
	}
	return choice
}

type briefServer struct{ ID, Name string }

// regionServers are the project's servers in one region.
type regionServers struct {
	region  string
	servers []briefServer
	err     error // the region did not answer
}

// countByID returns the number of nodes that have the ID of one of the servers.
func (r regionServers) countByID(nodes []Node) int {
	return r.count(nodes, func(s briefServer) string { return s.ID }, func(n Node) []string { return n.ServerIDs })
}

// countServed is like countByID, but counts only the nodes for which Served is true.
func (r regionServers) countServed(nodes []Node) int {
	return r.countByID(slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !n.Served }))
}

// countByName returns how many of the nodes have the name of one of the servers.
func (r regionServers) countByName(nodes []Node) int {
	return r.count(nodes, func(s briefServer) string { return s.Name }, func(n Node) []string { return []string{n.Name} })
}

func (r regionServers) count(nodes []Node, ofServer func(briefServer) string, ofNode func(Node) []string) (matches int) {
	present := make(map[string]bool, len(r.servers))
	for _, server := range r.servers {
		present[strings.ToLower(ofServer(server))] = true
	}
	for _, node := range nodes {
		if slices.ContainsFunc(ofNode(node), func(key string) bool { return key != "" && present[strings.ToLower(key)] }) {
			matches++
		}
	}
	return matches
}

// servers lists the project's servers. If that is denied, as by the access rules of the CSI driver or in a region that
// is closed to the project, it asks for some of the nodes' servers by ID.
func (f *regionFinder) servers(ctx context.Context, grant *grant, region string, nodes []Node) regionServers {
	client, err := grant.serviceClient(nova, region)
	if err != nil {
		return regionServers{region: region, err: err}
	}
	ctx, call := f.session.Begin(ctx, opRegionSearch)
	servers, err := List[briefServer](ctx, client, "servers", nil, "servers")
	if err = call.Classify(err); !errors.Is(err, cloud.ErrDenied) {
		return regionServers{region: region, servers: servers, err: err}
	}
	for _, node := range nodes[:min(len(nodes), maxServerLookups)] {
		id := cmp.Or(node.ServerIDs...)
		if CheckID(id) != nil {
			continue
		}
		var body struct{ Server briefServer }
		switch err := call.Classify(Get(ctx, client, client.ServiceURL("servers", id), &body)); {
		case err == nil:
			return regionServers{region: region, servers: []briefServer{body.Server}}
		case errors.Is(err, cloud.ErrDenied):
			return regionServers{region: region}
		case !errors.Is(err, cloud.ErrNotFound):
			return regionServers{region: region, err: err}
		}
	}
	return regionServers{region: region}
}

// chooseRegion chooses a region by the strongest evidence that any region has. From strongest to weakest, that is a
// server with the ID of a served node (see Node.Served), a server with the ID of any node, a server with a node's name,
// and any server of the project. So a node that joins from another region does not change an earlier choice. If a
// region does not respond, only the strongest kind of ID that the nodes have is accepted as evidence.
func chooseRegion(found []regionServers, nodes []Node) regionChoice {
	failed := slices.IndexFunc(found, func(r regionServers) bool { return r.err != nil })
	anyServed := slices.ContainsFunc(nodes, func(n Node) bool { return n.Served })
	for _, evidence := range []struct {
		what  string
		proof bool
		count func(regionServers, []Node) int
	}{
		{"servers of the nodes", true, regionServers.countServed},
		{"servers of the nodes", !anyServed, regionServers.countByID},
		{"servers with the names of nodes", false, regionServers.countByName},
		{"servers of the project", false, func(r regionServers, _ []Node) int { return len(r.servers) }},
	} {
		var regions []string
		for _, r := range found {
			if evidence.count(r, nodes) > 0 {
				regions = append(regions, r.region)
			}
		}
		switch {
		case !evidence.proof && failed >= 0:
			return regionChoice{reason: fmt.Sprintf("region %q does not answer: %v", found[failed].region, found[failed].err), retry: true}
		case len(regions) == 1:
			return regionChoice{region: regions[0], reason: "it is the only one with " + evidence.what, proven: evidence.proof}
		case len(regions) > 1:
			return regionChoice{reason: fmt.Sprintf("there are %s in %q", evidence.what, regions)}
		}
	}
	return regionChoice{reason: "no region shows a server of the project"}
}
