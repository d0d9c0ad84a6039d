package instances

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
)

// errOtherRegion means that the Node's server is in a region that this process does not serve.
var errOtherRegion = errors.New("provider ID of another region")

// checkManaged returns nil if the Node may run on a server of this region. Otherwise it returns the reason why this
// process does not manage the Node. It looks only at the provider ID and the region label, so it makes no API call.
func (i *Instances) checkManaged(node *v1.Node) error {
	id := nodeidentity.ProviderID{}
	if node.Spec.ProviderID != "" {
		var err error
		if id, err = nodeidentity.ParseProviderID(node.Spec.ProviderID); err != nil {
			return err
		}
	}
	if id.Region != "" && id.Region != i.Region {
		return fmt.Errorf("region %q, expected %q: %w", id.Region, i.Region, errOtherRegion)
	}
	if id.Region != "" || !i.RegionalProviderID {
		return nil
	}
	// If the provider ID has no region, because the Node is new or has a legacy provider ID, the region label decides.
	if region := node.Labels[v1.LabelTopologyRegion]; region != "" && region != cloud.LabelValue(i.Region) {
		return fmt.Errorf("region %q by its label, expected %q: %w", region, i.Region, errOtherRegion)
	}
	return nil
}

// managedNodes returns the Nodes that have a provider ID of this region.
func (i *Instances) managedNodes() []*v1.Node {
	return slices.DeleteFunc(slices.Clone(i.nodes()), func(node *v1.Node) bool {
		return node.Spec.ProviderID == "" || i.checkManaged(node) != nil
	})
}

// candidateIDs returns the IDs that the server of a managed Node may have. If no server has any of them, the Node's
// server was deleted. The result is empty if the server is unknown.
//
// For a Node with a provider ID, candidateIDs makes no API call. For any other Node it may read the shared server list.
func (i *Instances) candidateIDs(ctx context.Context, node *v1.Node) ([]string, error) {
	if node.Spec.ProviderID == "" {
		server, err := i.matchServer(ctx, node)
		var ambiguous *ambiguousError
		if errors.As(err, &ambiguous) {
			return nil, nil // whichever of these servers is the Node's, it exists
		}
		if err != nil {
			return nil, err
		}
		if server != nil {
			i.rememberMatch(node, server)
		}
	}
	if id := i.knownServerID(node); id != "" {
		return []string{id}, nil
	}
	return i.cachedCandidateIDs(node, i.collectUUIDEvidence(i.nodes())), nil
}

// matchServer finds the server of a Node without a provider ID in the shared server list. If a server matches only by
// name, it searches again in a newer list, because the Node's real server may have been created after the cached list
// was read.
func (i *Instances) matchServer(ctx context.Context, node *v1.Node) (*Server, error) {
	listed, err := i.servers.Get(ctx, listCacheTTL)
	if err != nil {
		return nil, err
	}
	server, err := listed.find(node)
	if err != nil || !matchesNameOnly(node, server) {
		return server, err
	}
	if listed, err = i.servers.Get(ctx, maxListAgeForRetry(node)); err != nil {
		return nil, err
	}
	return listed.find(node)
}

// cachedCandidateIDs is like candidateIDs, but makes no API call. It uses the provider ID, or the server that the Node
// was matched with earlier. Failing that, it uses the Node's system UUID if uuids.canIdentify allows that.
func (i *Instances) cachedCandidateIDs(node *v1.Node, uuids systemUUIDEvidence) []string {
	if id := i.knownServerID(node); id != "" {
		return []string{id}
	}
	if node.Spec.ProviderID == "" && uuids.canIdentify(node) {
		return nodeidentity.Of(node).FromSystemUUID
	}
	return nil
}

// knownServerID returns the server ID in the Node's provider ID or, if the Node has none, the ID of the server that it
// was last matched with. It returns "" if the server is unknown or this process does not manage the Node.
func (i *Instances) knownServerID(node *v1.Node) string {
	if node.Spec.ProviderID == "" {
		i.mu.Lock()
		defer i.mu.Unlock()
		return i.matchedServers[nodeKey(node)]
	}
	if i.checkManaged(node) != nil {
		return ""
	}
	return nodeidentity.Of(node).FromProviderID
}

// rememberMatch records the server of a Node that has no provider ID, so that the server's ID is still known after the
// server is deleted.
func (i *Instances) rememberMatch(node *v1.Node, server *Server) {
	if node.Spec.ProviderID != "" {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.matchedServers[nodeKey(node)] = server.ID
}

// readinessChangeTime returns when the status of the Node's Ready condition last changed.
func readinessChangeTime(node *v1.Node) time.Time {
	return nodestate.ReadyCondition(node).LastTransitionTime.Time
}
