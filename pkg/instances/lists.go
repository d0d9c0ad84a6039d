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
	// listCacheTTL is how old the shared lists may be for queries that the framework repeats every few minutes anyway.
	listCacheTTL = 30 * time.Second
	// recheckAge is how old they may be when a Node's server was not in an
	// older list, or not ready there: however many Nodes have no server, the
	// lists are not read more often.
	recheckAge = 2 * time.Second
	// crowd is how many servers a project may have, and serversPerCall more for each Node, before the periodic update of
	// Nodes reads their servers one by one.
	crowd          = 200
	serversPerCall = 5
)

// newerList returns the maximum age of a list for a second search for the Node's server. A server exists before its
// kubelet registers the Node, so any list read since then has it, and one list serves a whole wave of new Nodes.
func newerList(node *v1.Node) time.Duration {
	if node.CreationTimestamp.IsZero() {
		return recheckAge
	}
	registered := node.CreationTimestamp.Add(time.Second) // at the latest: the timestamp is rounded down to seconds
	return min(recheckAge, max(0, time.Since(registered)))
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

// readPorts reads and indexes the shared port list. If these credentials may not list ports, Nova's address map is used
// alone: it returns an empty index and logs once. Any other failure is an error, since without its ports a Node would
// lose addresses.
func (i *Instances) readPorts(ctx context.Context) (*portIndex, error) {
	known := i.ServerIDs()
	ports, err := i.cloud.Ports(ctx, 0)
	denied := !cloud.Unauthenticated(err) && (errors.Is(err, cloud.ErrDenied) || errors.Is(err, cloud.ErrUnsupported))
	if err != nil && !denied {
		return nil, fmt.Errorf("list ports: %w", err)
	}
	i.mu.Lock()
	news := denied && !i.portsDenied
	i.portsDenied = denied
	i.mu.Unlock()
	if news {
		klog.FromContext(ctx).Error(err, "Cannot list ports; new nodes get only the addresses that Nova reports, without trunk subports")
	}
	index := indexPorts(ports)
	index.queriedServerIDs = known
	index.networkNames = i.readSubportNetworkNames(ctx, ports)
	return index, nil
}

// ServerIDs returns the IDs that the Nodes' servers may have. It makes no call.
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

// serversAreCrowded reports whether the last list had so many servers of others that one GET for each Node costs less.
func (i *Instances) serversAreCrowded() bool {
	i.mu.Lock()
	listed := i.lastListLength
	i.mu.Unlock()
	return listed > crowd && listed > crowd+serversPerCall*len(i.nodes())
}
