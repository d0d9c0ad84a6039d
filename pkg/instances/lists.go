package instances

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/nodeidentity"
)

const (
	// listCacheTTL is the maximum age of the shared server and port lists for routine queries. Slightly old data does no
	// harm there, because the framework repeats these queries every few minutes.
	listCacheTTL = 30 * time.Second
	// freshListAge is the maximum age of the server and port lists when current data is needed, for example because a
	// cached list lacks a Node's server or has incomplete data for it. It also limits how often the lists are read,
	// however many Nodes have no server.
	freshListAge = 2 * time.Second
	// A project counts as large if it has more than largeProjectServers servers plus listedServersPerGet for each Node.
	// The periodic update of Nodes then reads each server with a GET instead of listing all servers.
	largeProjectServers = 200
	listedServersPerGet = 5
)

// maxListAgeForRetry returns how old a server list may be when the Node's server is searched for a second time. A
// server exists before its kubelet registers the Node, so any list that was read after the registration contains the
// server. One list therefore serves all Nodes that join at the same time.
func maxListAgeForRetry(node *v1.Node) time.Duration {
	if node.CreationTimestamp.IsZero() {
		return freshListAge
	}
	registered := node.CreationTimestamp.Add(time.Second) // an upper bound, because the timestamp is rounded down
	return min(freshListAge, max(0, time.Since(registered)))
}

// readServers reads and indexes the shared server list.
func (i *Instances) readServers(ctx context.Context) (*serverIndex, error) {
	began := time.Now()
	servers, err := i.cloud.Servers(ctx, 0)
	if err != nil {
		return nil, fmt.Errorf("list servers: %w", err)
	}
	i.mu.Lock()
	i.lastListDuration, i.lastListLength = time.Since(began), len(servers)
	i.mu.Unlock()
	return indexServers(servers), nil
}

// readPorts reads and indexes the shared port list. If the credentials are not allowed to list ports, it logs that once
// and returns an empty index, so that only Nova's address map is used. Any other failure is returned as an error,
// because a Node would lose addresses without its ports.
func (i *Instances) readPorts(ctx context.Context) (*portIndex, error) {
	known := i.ServerIDs()
	ports, err := i.cloud.Ports(ctx, 0)
	denied := !cloud.Unauthenticated(err) && (errors.Is(err, cloud.ErrDenied) || errors.Is(err, cloud.ErrUnsupported))
	if err != nil && !denied {
		return nil, fmt.Errorf("list ports: %w", err)
	}
	i.mu.Lock()
	newlyDenied := denied && !i.portsDenied
	i.portsDenied = denied
	i.mu.Unlock()
	if newlyDenied {
		klog.FromContext(ctx).Error(err, "Cannot list ports; new nodes get only the addresses that Nova reports, without trunk subports")
	}
	index := indexPorts(ports)
	index.queriedServerIDs = known
	index.networkNames = i.readSubportNetworkNames(ctx, ports)
	return index, nil
}

// ServerIDs returns all IDs that the servers of the cluster's Nodes may have. It makes no API call.
func (i *Instances) ServerIDs() []string {
	var ids []string
	for _, node := range i.nodes() {
		id := nodeidentity.Of(node)
		ids = append(append(ids, id.FromProviderID), id.FromSystemUUID...)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	return slices.AppendSeq(ids, maps.Values(i.matchedServers))
}

// readingEachServerIsCheaper reports whether one GET for each Node's server costs less than listing all servers. That
// is the case if the last server list had many servers that are not Nodes of this cluster.
func (i *Instances) readingEachServerIsCheaper() bool {
	i.mu.Lock()
	listed := i.lastListLength
	i.mu.Unlock()
	return listed > largeProjectServers && listed > largeProjectServers+listedServersPerGet*len(i.nodes())
}
