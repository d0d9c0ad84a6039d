package instances

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/label"
	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
)

// errOtherRegion: the Node's server is in a region that this process does not serve.
var errOtherRegion = errors.New("provider ID of another region")

// ours returns nil for a Node that may be on a server of this region, else the
// reason why it is not. Only the provider ID and the label of the region decide it, so it needs no call.
func (i *Instances) ours(node *v1.Node) error {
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
	// With several regions, a new Node or one with a legacy provider ID has its region in a label.
	if region := node.Labels[v1.LabelTopologyRegion]; region != "" && region != label.Value(i.Region) {
		return fmt.Errorf("region %q by its label, expected %q: %w", region, i.Region, errOtherRegion)
	}
	return nil
}

// managedNodes returns the Nodes that have a provider ID of this region.
func (i *Instances) managedNodes() []*v1.Node {
	return slices.DeleteFunc(slices.Clone(i.nodes()), func(node *v1.Node) bool {
		return node.Spec.ProviderID == "" || i.ours(node) != nil
	})
}

// candidateIDs returns the ids that the Node's server may have; the server is
// deleted if none of them exists. It returns none when the server is unknown. The
// Node is ours. A provider ID needs no call; else one shared list may be read.
func (i *Instances) candidateIDs(ctx context.Context, node *v1.Node) ([]string, error) {
	if node.Spec.ProviderID == "" {
		server, err := i.match(ctx, node)
		var several *ambiguousError
		if errors.As(err, &several) {
			return nil, nil // one of them exists, whichever it is
		}
		if err != nil {
			return nil, err
		}
		if server != nil {
			i.rememberMatch(node, server)
		}
	}
	if id := i.knownServer(node); id != "" {
		return []string{id}, nil
	}
	return i.serverIDs(node, i.collectEvidence(i.nodes())), nil
}

// match finds the server of a Node without a provider ID in the shared list, and in a newer one if only its name
// matches.
func (i *Instances) match(ctx context.Context, node *v1.Node) (*Server, error) {
	listed, err := i.servers.Get(ctx, listCacheTTL)
	if err != nil {
		return nil, err
	}
	server, err := listed.find(node)
	if err != nil || !matchesNameOnly(node, server) {
		return server, err
	}
	if listed, err = i.servers.Get(ctx, newerList(node)); err != nil {
		return nil, err
	}
	return listed.find(node)
}

// serverIDs is identify without reading any list.
func (i *Instances) serverIDs(node *v1.Node, e evidence) []string {
	if id := i.knownServer(node); id != "" {
		return []string{id}
	}
	if node.Spec.ProviderID == "" && e.trusts(node) {
		return nodeidentity.Of(node).FromSystemUUID
	}
	return nil
}

// knownServer returns the ID of the Node's server by provider ID, or as matched before; "" when not known or not ours.
func (i *Instances) knownServer(node *v1.Node) string {
	if node.Spec.ProviderID == "" {
		i.mu.Lock()
		defer i.mu.Unlock()
		return i.matched[nodeKey(node)]
	}
	if i.ours(node) != nil {
		return ""
	}
	return nodeidentity.Of(node).FromProviderID
}

// rememberMatch keeps the match of a Node without a provider ID.
func (i *Instances) rememberMatch(node *v1.Node, server *Server) {
	if node.Spec.ProviderID != "" {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.matched[nodeKey(node)] = server.ID
}

// readinessChanged returns when the status of the Node's Ready condition last changed.
func readinessChanged(node *v1.Node) time.Time {
	return nodestate.ReadyCondition(node).LastTransitionTime.Time
}
