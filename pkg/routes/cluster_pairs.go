package routes

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/nodestate"
	"underlay/internal/telemetry"
)

var eventClusterCIDRNotAllowed = telemetry.Event{
	Reason: "ClusterCIDRNotAllowed", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Routed, Harm: telemetry.PossibleLoss,
	Meaning: "With `--allow-cluster-cidr`, the cluster CIDR could not be added to the allowed address pairs of the node's port. A new node stays uninitialized. On any other node, pods need the network plugin's tunnel.",
	Advice:  "Follow the message. If the cluster CIDR overlaps a subnet, see [the requirements](../how-to/keep-your-cni-plugin.md#keep-the-plugins-own-ipam).",
}

// PrepareNode allows the cluster CIDRs on the ports of a node that is being initialized, so that no pod starts on the
// node while its ports would drop the pod's packets. The node must have the provider ID and the addresses that it is
// about to get. PrepareNode does nothing without AllowClusterCIDRs.
func (c *Controller) PrepareNode(ctx context.Context, node *v1.Node) error {
	if !c.allowClusterCIDRs {
		return nil
	}
	err := c.prepareNode(ctx, node)
	if err != nil && ctx.Err() == nil {
		c.recordEvent(node, eventClusterCIDRNotAllowed, "", "The node stays uninitialized, because its port does not allow the cluster CIDR yet: "+cloud.Text(err))
	}
	return err
}

func (c *Controller) prepareNode(ctx context.Context, node *v1.Node) error {
	portsOfNode := func(obs *observation) []*neutron.Port {
		return NodePorts(node, obs.actual.ports, obs.actual.attached.isOnRouter)
	}
	hasPorts := func(obs *observation) bool { return len(PodTrafficPorts(node, portsOfNode(obs))) > 0 }
	obs := c.lastObservation.Load()
	for _, reread := range []freshness{allowCached, freshPorts} {
		if obs != nil && hasPorts(obs) {
			break
		}
		var err error
		if obs, err = c.observeUnlessSufficient(ctx, reread, hasPorts); err != nil {
			return err
		}
	}
	ownPorts := portsOfNode(obs)
	if !obs.actual.FilterPorts {
		return nil // Neutron lacks the allowed-address-pairs extension
	}
	if len(ownPorts) == 0 {
		return errors.New("no Neutron port of the node is visible to these credentials")
	}
	pairs := clusterPairPlan{overlaps: maps.Clone(obs.clusterPairs.overlaps)}
	if err := c.findOverlaps(ctx, node.Name, ownPorts, pairs.overlaps); err != nil {
		return err
	}
	initialized := *node
	initialized.Spec.Taints = nil
	pairs.addNode(&initialized, ownPorts, c.clusterCIDRs, &obs.actual)
	return c.addClusterPairs(ctx, obs, pairs)
}

// planClusterCIDRPairs compares the ports' address pairs for the cluster CIDRs with the nodes and the ledger. It calls the
// API only to read subnets that are not cached yet.
func (c *Controller) planClusterCIDRPairs(ctx context.Context, s *snapshot, obs *observation) (clusterPairPlan, error) {
	pairs := clusterPairPlan{overlaps: map[netip.Prefix]error{}, recorded: s.ledger.clusterPairs}
	if !c.allowClusterCIDRs && len(s.ledger.clusterPairs) == 0 {
		return pairs, nil
	}
	nodePorts, allMatched := map[string]*v1.Node{}, len(s.nodes) > 0
	for _, node := range slices.SortedFunc(slices.Values(s.nodes), compareAge) {
		ownPorts := NodePorts(node, s.ports, obs.actual.attached.isOnRouter)
		allMatched = allMatched && (len(ownPorts) > 0 || !nodestate.Uninitialized(node))
		for _, port := range ownPorts {
			nodePorts[port.ID] = node
		}
		if !c.allowClusterCIDRs {
			continue
		}
		pairs.addNode(node, ownPorts, c.clusterCIDRs, &obs.actual)
		if err := c.findOverlaps(ctx, node.Name, ownPorts, pairs.overlaps); err != nil {
			return clusterPairPlan{}, err
		}
	}
	// Classify the ledger's entries only if a port of some node is visible. Otherwise the credentials may be for another
	// project.
	if len(nodePorts) > 0 {
		pairs.classifyEntries(s.ledger.clusterPairs, nodePorts, allMatched, &obs.actual)
	}
	return pairs, nil
}

// addClusterPairs writes the missing address pairs of one node, with one write for each port. It writes the ledger
// first, because nothing else distinguishes these pairs from those that users added. The first caller adds the missing
// pairs of all observed nodes to the ledger at once.
//
// A pair that already exists is also sent to the port's write queue, because its removal may have begun since the ports
// were read.
func (c *Controller) addClusterPairs(ctx context.Context, obs *observation, pairs clusterPairPlan) error {
	var errs []error
	for _, m := range pairs.missing {
		if err := pairs.overlapError(m); err != nil && !slices.Contains(errs, err) {
			errs = append(errs, err)
		}
	}
	expected := func() []portPrefix { return obs.clusterPairs.writable(obs.clusterPairs.missing) }
	if err := c.ledger.ensureClusterPairs(ctx, pairs.writable(pairs.missing), expected); err != nil {
		return err
	}
	for portID, prefixes := range prefixesByPort(pairs.writable(pairs.desired)) {
		err := c.pairWriter.queue.Do(ctx, portID, pairChange{node: pairs.desired[0].node, ensure: prefixes})
		if errors.Is(err, cloud.ErrNotFound) {
			c.portsStale.Store(true)
		}
		errs = append(errs, err)
	}
	return cloud.Join(errs...)
}

func prefixesByPort(all []portPrefix) map[string][]netip.Prefix {
	byPort := map[string][]netip.Prefix{}
	for _, pair := range all {
		byPort[pair.portID] = append(byPort[pair.portID], pair.prefix)
	}
	return byPort
}

// syncClusterPairs adds the missing address pairs of initialized nodes, and removes this cluster's pairs from the ports
// of deleted Nodes. It returns only the errors of removals, because a failed addition is reported as an event on its
// node.
func (c *Controller) syncClusterPairs(ctx context.Context, obs *observation) error {
	byNode := map[string][]clusterPair{}
	for _, m := range obs.clusterPairs.missing {
		byNode[m.node] = append(byNode[m.node], m)
	}
	// Limit the queued writes, because PrepareNode uses the same queue and must not wait behind thousands of other nodes.
	var writes errgroup.Group
	writes.SetLimit(maxParallelPortWrites)
	for name, missing := range byNode {
		if !nodestate.Uninitialized(obs.nodes[name]) {
			writes.Go(func() error {
				c.restoreClusterPairs(ctx, obs, missing)
				return nil
			})
		}
	}
	for portID, prefixes := range prefixesByPort(obs.clusterPairs.unused) {
		writes.Go(func() error {
			if c.mayBeNodePort(obs, portID) {
				return nil
			}
			return c.pairWriter.queue.Do(ctx, portID, pairChange{remove: prefixes})
		})
	}
	for _, p := range obs.clusterPairs.desired {
		// A node may still have NetworkUnavailable=True from before allow-cluster-cidr was set. Clear that condition here,
		// because not every network plugin does so.
		if node := obs.nodes[p.node]; waitsForRoutes(node) && byNode[p.node] == nil {
			c.markNetworkAvailable(ctx, node)
		}
	}
	err := writes.Wait()
	if len(obs.clusterPairs.obsolete) > 0 {
		err = cloud.Join(err, c.ledger.dropClusterPairs(ctx, obs.clusterPairs.obsolete))
	}
	return err
}

// restoreClusterPairs adds the missing pairs of one initialized node, or records an event that says why they cannot be
// added.
func (c *Controller) restoreClusterPairs(ctx context.Context, obs *observation, missing []clusterPair) {
	pairs := clusterPairPlan{desired: missing, missing: missing, overlaps: obs.clusterPairs.overlaps, recorded: obs.clusterPairs.recorded}
	if err := c.addClusterPairs(ctx, obs, pairs); err != nil && ctx.Err() == nil {
		c.recordEvent(obs.nodes[missing[0].node], eventClusterCIDRNotAllowed, "",
			"The node's pods need a tunnel, because its port does not allow the cluster CIDR: "+cloud.Text(err))
	}
}

// mayBeNodePort reports whether the port may belong to a node that has registered since obs was made. That is the case
// if a new node has the port, or if the ports of a new node have not been found yet.
func (c *Controller) mayBeNodePort(obs *observation, portID string) bool {
	return slices.ContainsFunc(c.nodes(), func(node *v1.Node) bool {
		if seen := obs.nodes[node.Name]; seen != nil && seen.UID == node.UID {
			return false
		}
		ownPorts := NodePorts(node, obs.actual.ports, obs.actual.attached.isOnRouter)
		return len(ownPorts) == 0 || slices.ContainsFunc(ownPorts, func(port *neutron.Port) bool { return port.ID == portID })
	})
}
