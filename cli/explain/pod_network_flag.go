package explain

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/cni"
	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/routes"
)

// This file checks whether the controller manager allows the pods' addresses on the ports of present and future nodes.

const causeFlagMissing = "The controller manager adds no allowed address pair for the pods to the ports of the nodes, including those of new nodes. " +
	"Without a tunnel, Neutron drops the packets of pods on a node that lacks the pair."

// allowsClusterCIDR reports whether allow-cluster-cidr is in effect.
func (r *Reader) allowsClusterCIDR() bool {
	return r.Config.Route.Present && r.Config.Route.AllowClusterCIDR && r.RoutesDropped == "" && len(r.ClusterCIDRs) > 0
}

// checkController adds a gap if the controller manager would not give a node its address pairs. It reports whether the
// controller manager is set up to do so. needsRouter is true if the pods depend on routes on the router.
func (f *podNetworkFacts) checkController(needsRouter bool) (managed bool) {
	r := f.reader
	if !slices.ContainsFunc(f.endpoints, func(e *endpoint) bool { return e.port.PortSecurity }) {
		return true
	}
	if r.allowsClusterCIDR() {
		managed = f.rangesWithin(r.ClusterCIDRs) && !slices.ContainsFunc(r.ClusterCIDRs, f.overlapsNodeSubnet)
	} else {
		managed = r.Config.Route.Present && !r.Config.Route.AllowClusterCIDR && r.RoutesDropped == "" && !f.plugin.OwnIPAM
	}
	switch {
	case managed && f.plugin.TunnelPool() != nil:
		for _, h := range lists.Filter(f.controller, Hop.Faulty) {
			f.addGap(h, false)
		}
	case managed, f.plugin.Name == "":
		return true
	case r.ConfigAssumed && !r.Config.Route.AllowClusterCIDR && f.plugin.TunnelPool() != nil:
		f.doubts = append(f.doubts, errConfigAssumed.Error())
		return true // the missing pairs are reported
	case r.RoutesDropped != "" && !r.Config.Route.AllowClusterCIDR && !f.plugin.OwnIPAM:
		f.addGap(routesDroppedHop(hopRoute, "pod routes are no longer managed", r.RoutesDropped), false)
	case r.ConfigAssumed && !r.Config.Route.AllowClusterCIDR:
	case needsRouter: // the flag would remove the routes
	default:
		f.addGap(f.flagHop(), false)
	}
	return managed
}

func (f *podNetworkFacts) overlapsNodeSubnet(cidr netip.Prefix) bool {
	_, overlaps := neutron.FirstOverlap(f.nodeSubnets(), cidr)
	return overlaps
}

// rangesWithin reports whether the CIDRs contain the ranges of all endpoints.
func (f *podNetworkFacts) rangesWithin(cidrs []netip.Prefix) bool {
	return !slices.ContainsFunc(f.endpoints, func(e *endpoint) bool {
		return slices.ContainsFunc(e.podRanges, func(r netip.Prefix) bool { return !neutron.Covered(r, cidrs) })
	})
}

// podRanges returns a range for each IP family that has the addresses of all pods, and overlaps no subnet of a node. It
// returns nothing if some family has no such range, or if its size is not known.
func (f *podNetworkFacts) podRanges() []netip.Prefix {
	return f.allPodRanges.get(func() (all []netip.Prefix) {
		given := f.reader.ClusterCIDRs
		trusted := f.reader.Config.Route.Present || !f.plugin.Pools[0].CIDR.IsValid()
		if trusted && f.rangesWithin(given) && !slices.ContainsFunc(given, f.overlapsNodeSubnet) {
			return given
		}
		for _, ipv4 := range []bool{true, false} {
			pools, used := f.spans(ipv4)
			if !used.IsValid() {
				continue
			}
			for pools.IsValid() && f.overlapsNodeSubnet(pools) && pools.Bits() < used.Bits() {
				pools = netip.PrefixFrom(used.Addr(), pools.Bits()+1).Masked()
			}
			isPool := slices.ContainsFunc(f.plugin.Pools, func(p cni.Pool) bool { return p.CIDR.IsValid() && neutron.Within(pools, p.CIDR) })
			if !pools.IsValid() || f.overlapsNodeSubnet(pools) || !isPool && !neutron.Unrouted(pools) {
				return nil
			}
			all = append(all, pools)
		}
		return all
	})
}

// spans returns the smallest CIDR around the plugin's pools of an IP family, and the smallest one around the ranges that
// the nodes have in them. Either may be invalid.
func (f *podNetworkFacts) spans(ipv4 bool) (pools, used netip.Prefix) {
	for _, pool := range f.plugin.Pools {
		if pool.CIDR.IsValid() && pool.CIDR.Addr().Is4() == ipv4 {
			pools = widenToContain(pool.CIDR, pools)
		}
	}
	for _, e := range f.endpoints {
		for _, r := range e.podRanges {
			if r.Addr().Is4() == ipv4 {
				used = widenToContain(r, used)
			}
		}
	}
	return pools, used
}

// flagHop says how to make the controller manager allow the addresses of all pods.
func (f *podNetworkFacts) flagHop() Hop {
	if ranges := f.podRanges(); len(ranges) > 0 {
		return broken(HopPodNetwork, "the controller manager runs without "+advice.AllowClusterCIDRFlag(ranges), causeFlagMissing, f.reader.controller().allowClusterCIDRCommands(ranges)...)
	}
	e := f.endpoints[0]
	pools, _ := f.spans(e.address.Addr().Is4())
	switch subnet, overlaps := neutron.FirstOverlap(f.nodeSubnets(), pools); {
	case !pools.IsValid():
		return broken(HopPodNetwork, "the controller manager runs without --allow-cluster-cidr", causeFlagMissing,
			"# set --allow-cluster-cidr of the controller manager to the --cluster-cidr of kube-controller-manager")
	case overlaps:
		return broken(HopPodNetwork, "the range of the pods, "+pools.String()+", overlaps the subnet "+subnet.String(),
			"An allowed address pair for that range would let each node use the addresses of other servers.", "# keep the tunnel, or move the pods to one range outside the subnets of the nodes")
	}
	return broken(HopPodNetwork, "the pools of "+f.plugin.Name+" are in no common range", "The controller manager allows only one range for each IP family.",
		"# keep the tunnel, or move the pods to pools within one private range")
}

func joinPrefixes(all []netip.Prefix) string {
	return strings.Join(lists.Map(all, netip.Prefix.String), ",")
}

// allowClusterCIDRCommands returns the commands that make the controller manager run with --allow-cluster-cidr.
func (p program) allowClusterCIDRCommands(ranges []netip.Prefix) []text.Command {
	if p.workload == nil {
		return []text.Command{text.Commandf("# run the controller manager with --allow-cluster-cidr=%s", joinPrefixes(ranges))}
	}
	return p.workload.AllowClusterCIDR(joinPrefixes(ranges))
}

// unusedOptionHop returns a warning if cloud.conf has allow-cluster-cidr and a flag keeps it from taking effect, or if
// the option was in effect and is lost.
func (s *checker) unusedOptionHop(ctx context.Context) (h Hop, found bool) {
	route := s.Config.Route
	if !route.AllowClusterCIDR || route.Present && s.RoutesDropped == "" {
		return Hop{}, false
	}
	if verdict := s.podNetwork(ctx); verdict.State != PodNetworkNotChecked {
		if step := lists.First(verdict.Steps, func(one PodNetworkStep) bool { return one.Cause == causeFlagMissing }); step != nil {
			return broken(hopPairs, step.Evidence, step.Cause, step.Fix...).asWarning(), true
		}
	}
	fix := []text.Command{"# run the controller manager with --allow-cluster-cidr, and give it the range of all pods"}
	if len(s.ClusterCIDRs) > 0 {
		fix = s.controller().allowClusterCIDRCommands(s.ClusterCIDRs)
	}
	return broken(hopPairs, "allow-cluster-cidr is not in effect: "+cmp.Or(s.RoutesDropped, s.RoutesOff), causeFlagMissing, fix...).asWarning(), true
}

// SettleClusterCIDR handles a cluster whose controller manager has lost allow-cluster-cidr. The nodes still need the
// address pairs that the route ledger records, unless the network plugin has returned to its tunnel. The function changes
// the reader accordingly, and reports whether it has.
func (r *Reader) SettleClusterCIDR(ctx context.Context) bool {
	s, route := r.checkerForAll(metav1.NamespaceAll), r.Config.Route
	if !route.Present || r.RoutesDropped == "" && route.AddressPairsOnly {
		return false
	}
	hasPodCIDR := func(node v1.Node) bool { return len(podCIDRs(&node)) > 0 }
	if r.RoutesDropped == "" && slices.ContainsFunc(s.snapshot.Nodes(ctx).Value, hasPodCIDR) {
		return false // the controller manager can route the nodes
	}
	ranges := s.recordedClusterPairs(ctx)
	if len(ranges) == 0 {
		return false
	}
	if plugin := s.plugin(ctx).Value; plugin != nil && !route.AllowClusterCIDR && !slices.ContainsFunc(plugin.Pools, func(p cni.Pool) bool { return p.Mode != cni.Tunnel }) {
		r.Config.Route.Present, r.RoutesDropped = false, ""
		return true
	}
	r.Config.Route, r.ClusterCIDRs = route.WithClusterCIDRAllowed(), ranges
	if !route.AllowClusterCIDR {
		r.RoutesDropped = "the setting was removed"
	}
	return true
}

// recordedClusterPairs returns the ranges of allow-cluster-cidr that the ledger records and that some port still has.
func (s *checker) recordedClusterPairs(ctx context.Context) (ranges []netip.Prefix) {
	written, _ := routes.NewConfigMapLedger(s.Kubernetes).Load(ctx) // a ledger that cannot be read shows no pairs
	for _, entry := range written {
		id, namesPort := strings.CutPrefix(entry.NextHop, owner.LedgerPortPrefix)
		if !namesPort {
			continue
		}
		port, cidr := s.snapshot.PortIndex(ctx).Value.Port(id), parsePrefix(entry.Destination)
		if port != nil && neutron.PairsCover(port.AddressPairs, cidr) && !slices.Contains(ranges, cidr) {
			ranges = append(ranges, cidr)
		}
	}
	return ranges
}
