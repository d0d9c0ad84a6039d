package explain

import (
	"net/netip"
	"slices"

	"underlay/internal/neutron"
	"underlay/pkg/routes"
)

// conflictHop returns the finding for a pod CIDR that gets no route because that would conflict with the route of another
// server. It returns false if there is no such route.
func (f *nodeFacts) conflictHop(cidr netip.Prefix) (Hop, bool) {
	r := f.router()
	competing := f.table(r).Competing(cidr, f.clusterCIDRs)
	if routes.HadRoute(f.node) {
		competing = f.table(r).To(cidr)
	}
	at := slices.IndexFunc(competing, func(route neutron.TableRoute) bool { return f.pointsOutsideCluster(r, route) })
	if at < 0 {
		return Hop{}, false
	}
	route := competing[at]
	return broken(hopRoute, "the route for "+route.To.String()+" points to "+route.NextHop+", which is not a node",
		"The router already sends traffic for the node's pod CIDR to a port outside the cluster, probably a node of another cluster. "+
			"The two routes would conflict, so the node gets no route.",
		"# use a cluster CIDR that no other cluster on the router uses: docs/how-to/route-pod-traffic.md",
		seeManual(manualStaleRoute)), true
}

// pointsOutsideCluster reports whether a route's next hop is a port that accepts the route's packets and does not belong to a
// node. If the port is not visible, it relies on the controller manager's ForeignNextHop event.
func (f *nodeFacts) pointsOutsideCluster(r *neutron.RouterState, route neutron.TableRoute) bool {
	address := canonicalAddress(route.NextHop)
	for _, port := range f.portIndex.WithAddress(address) {
		interfaces := f.portIndex.InterfacesOn(subnetOf(port, address))
		if !slices.ContainsFunc(interfaces, func(p *neutron.Port) bool { return p.DeviceID == r.ID }) {
			continue
		}
		ofNode := slices.ContainsFunc(f.peers, func(p peer) bool { return p.port.DeviceID == port.DeviceID })
		return !ofNode && port.CarriesPartOf(route.To)
	}
	return latestMessage(f.warnings.Value, "ForeignNextHop") != ""
}
