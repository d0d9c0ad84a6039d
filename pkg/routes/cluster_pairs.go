package routes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/telemetry"
)

var (
	eventClusterCIDRNotAllowed = telemetry.Event{
		Reason: "ClusterCIDRNotAllowed", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Routed,
		Meaning: "With `allow-cluster-cidr`, the cluster CIDR could not be added to the allowed address pairs of the node's port. A new node stays uninitialized. On any other node, pods need the network plugin's tunnel.",
		Advice:  "Follow the message. If the cluster CIDR overlaps a subnet, see [the requirements](../how-to/keep-your-cni-plugin.md#keep-the-plugins-own-ipam).",
	}
	eventClusterPairsOff = telemetry.Event{
		Reason: "AllowClusterCIDROff", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired,
		Meaning: "`allow-cluster-cidr` was turned off. Existing nodes keep their address pairs, but new nodes get none. The event is recorded on the first Node in alphabetical order.",
		Advice:  "Restore the setting, or [return to the tunnel](../how-to/keep-your-cni-plugin.md#return-to-the-tunnel) and remove the pairs.",
	}
)

// PrepareNode allows the cluster CIDRs on the ports of a node that is being initialized, so that no pod starts there
// before that. The node must have the provider ID and the addresses that it is about to get. PrepareNode does nothing
// without AllowClusterCIDRs.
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
	ownPorts := func(v *view) []*Port { return portsOf(node, internalIPs(node), v.actual.ports, v.actual.attached) }
	hasPorts := func(v *view) bool { return len(podTrafficPorts(node, ownPorts(v))) > 0 }
	v := c.latest.Load()
	for _, look := range []freshness{cached, freshPorts} {
		if v != nil && hasPorts(v) {
			break
		}
		var err error
		if v, err = c.observeUntil(ctx, look, hasPorts); err != nil {
			return err
		}
	}
	own := ownPorts(v)
	if len(own) == 0 {
		return errors.New("no Neutron port of the node is visible to these credentials")
	}
	pairs := clusterPairs{overlaps: maps.Clone(v.clusterPairs.overlaps)}
	if err := c.findOverlaps(ctx, node.Name, own, pairs.overlaps); err != nil {
		return err
	}
	initialized := *node
	initialized.Spec.Taints = nil
	pairs.addNode(&initialized, own, c.ranges, &v.actual)
	return c.addClusterPairs(ctx, v, pairs)
}

// observeClusterPairs compares the ports with the nodes and the ledger. It reads only subnets that it has not seen yet.
func (c *Controller) observeClusterPairs(ctx context.Context, s *snapshot, v *view) (clusterPairs, error) {
	pairs := clusterPairs{overlaps: map[netip.Prefix]error{}}
	if !c.allowClusterCIDRs && len(s.written.clusterPairs) == 0 {
		return pairs, nil
	}
	nodePorts, allMatched := map[string]*v1.Node{}, len(s.nodes) > 0
	for _, node := range slices.SortedFunc(slices.Values(s.nodes), compareAge) {
		own := portsOf(node, internalIPs(node), s.ports, v.actual.attached)
		allMatched = allMatched && (len(own) > 0 || !Uninitialized(node))
		for _, port := range own {
			nodePorts[port.ID] = node
		}
		if !c.allowClusterCIDRs {
			continue
		}
		pairs.addNode(node, own, c.ranges, &v.actual)
		if err := c.findOverlaps(ctx, node.Name, own, pairs.overlaps); err != nil {
			return clusterPairs{}, err
		}
	}
	if len(nodePorts) > 0 { // otherwise the credentials may be for another project
		pairs.sortEntries(s.written.clusterPairs, nodePorts, allMatched, &v.actual)
	}
	return pairs, nil
}

// addClusterPairs writes the missing pairs of one node, with one write for each port. The ledger is written first, since
// nothing else tells these pairs from those of users. The first caller records those of all nodes in the view.
func (c *Controller) addClusterPairs(ctx context.Context, v *view, pairs clusterPairs) error {
	var errs []error
	for _, m := range pairs.missing {
		if err := pairs.overlaps[m.prefix]; err != nil && !slices.Contains(errs, err) {
			errs = append(errs, err)
		}
	}
	writable := pairs.writable()
	if err := c.ledger.ensureClusterPairs(ctx, writable, v.clusterPairs.writable); err != nil {
		return err
	}
	for portID, prefixes := range prefixesByPort(writable) {
		err := c.pairs.group.Do(ctx, portID, pairChange{node: pairs.missing[0].node, ensure: prefixes})
		if errors.Is(err, cloud.ErrNotFound) {
			c.portsStale.Store(true)
		}
		errs = append(errs, err)
	}
	return cloud.Join(errs...)
}

func prefixesByPort(all []allowance) map[string][]netip.Prefix {
	byPort := map[string][]netip.Prefix{}
	for _, a := range all {
		byPort[a.portID] = append(byPort[a.portID], a.prefix)
	}
	return byPort
}

// syncClusterPairs adds the missing pairs of initialized nodes, and removes this cluster's pairs from the ports of
// deleted Nodes. It returns only the errors of removals, because the others are events.
func (c *Controller) syncClusterPairs(ctx context.Context, v *view) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	// PrepareNode shares the queue of ports, and must not wait for thousands of other nodes.
	slots := make(chan struct{}, portWrites)
	byNode := map[string][]clusterPair{}
	for _, m := range v.clusterPairs.missing {
		if !Uninitialized(v.nodes[m.node]) {
			byNode[m.node] = append(byNode[m.node], m)
		}
	}
	for name, missing := range byNode {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if err := c.addClusterPairs(ctx, v, clusterPairs{missing: missing, overlaps: v.clusterPairs.overlaps}); err != nil && ctx.Err() == nil {
				c.recordEvent(v.nodes[name], eventClusterCIDRNotAllowed, "", "The node's pods need a tunnel, because its port does not allow the cluster CIDR: "+cloud.Text(err))
			}
		})
	}
	var errs []error
	for portID, prefixes := range prefixesByPort(v.clusterPairs.unused) {
		errs = append(errs, c.pairs.group.Do(ctx, portID, pairChange{remove: prefixes}))
	}
	if len(v.clusterPairs.obsolete) > 0 {
		errs = append(errs, c.ledger.dropClusterPairs(ctx, v.clusterPairs.obsolete))
	}
	return cloud.Join(errs...)
}

// recordClusterPairsOff warns for as long as a node has a pair from the time when allow-cluster-cidr was on.
func (c *Controller) recordClusterPairsOff(v *view) {
	if c.allowClusterCIDRs || len(v.clusterPairs.kept) == 0 {
		return
	}
	cidrs := sorted(lists.Map(v.clusterPairs.kept, func(a allowance) netip.Prefix { return a.prefix }), netip.Prefix.Compare)
	c.recordEvent(firstByName(slices.Collect(maps.Values(v.nodes))), eventClusterPairsOff, "", fmt.Sprintf(
		"allow-cluster-cidr is off, so new nodes get no allowed address pair for %s, and their pods are unreachable without a tunnel. "+
			"Existing nodes keep their pairs. Set the option again, or return to the tunnel and remove the pairs: docs/how-to/keep-your-cni-plugin.md#return-to-the-tunnel",
		joinPrefixes(cidrs)))
}
