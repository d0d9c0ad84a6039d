package cleanup

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
)

var allAddresses = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}

// minNodeCIDRBits is the shortest prefix that is suggested as the pod CIDR of a node.
const minNodeCIDRBits = 17

// taggedRouter is a router that has the tag of a cluster, with all its routes.
type taggedRouter struct {
	routes.Leftovers
	// stale has the routes that seem to lead to deleted nodes. An administrator's route to a device that the project cannot
	// see looks the same, so they are removed only if --cluster-cidr selects them.
	stale []routes.LeftoverRoute
}

// readTaggedRouters returns the project's routers that have the tag of any cluster.
func readTaggedRouters(ctx context.Context, client *openstack.Client, project leftovers.Project) ([]taggedRouter, error) {
	all, err := findRouters(ctx, client, "")
	if err != nil {
		return nil, err
	}
	if all, err = ownRouters(ctx, client, all); err != nil {
		return nil, err
	}
	var tagged []taggedRouter
	for _, router := range lists.Filter(all, func(r routes.Router) bool { return len(taggedIDs(r)) > 0 }) {
		interfaces, err := client.Interfaces(ctx, router.ID)
		if err != nil {
			return nil, fmt.Errorf("read the subnets of router %s: %w", router.ID, err)
		}
		found := routes.FindLeftovers(router, interfaces, project.Ports, allAddresses)
		found.Pairs = nil
		tagged = append(tagged, taggedRouter{found, staleRoutes(found.Routes, interfaces, project)})
	}
	return tagged, nil
}

// taggedIDs returns the IDs of the clusters that have a tag on the router.
func taggedIDs(router routes.Router) []string {
	return lists.Unique(lists.Map(owner.RouterTags(router.Tags), func(tag owner.RouterTag) string { return tag.Cluster }))
}

// staleRoutes returns the routes whose next hop is unused. It omits those whose destination is too wide for one node,
// or as a value of --cluster-cidr would also select a route that is in use.
func staleRoutes(all []routes.LeftoverRoute, interfaces []routes.Interface, project leftovers.Project) []routes.LeftoverRoute {
	inUse := lists.Filter(all, func(r routes.LeftoverRoute) bool { return !hasUnusedNextHop(r, interfaces, project) })
	return lists.Filter(all, func(r routes.LeftoverRoute) bool {
		selected := func(other routes.LeftoverRoute) bool { return neutron.Within(destinationOf(other), destinationOf(r)) }
		return destinationOf(r).Bits() >= minNodeCIDRBits && !slices.ContainsFunc(inUse, selected)
	})
}

// hasUnusedNextHop reports whether the next hop is on one of a router's internal subnets, and no port uses or reserves it.
func hasUnusedNextHop(route routes.LeftoverRoute, interfaces []routes.Interface, project leftovers.Project) bool {
	hop, _ := netip.ParseAddr(route.NextHop) // no prefix contains an invalid one
	subnet := lists.First(interfaces, func(i routes.Interface) bool {
		cidr, err := netip.ParsePrefix(i.CIDR)
		return err == nil && cidr.Contains(hop)
	})
	isVirtualIP := func(pair neutron.AddressPair) bool {
		prefix, ok := pair.Prefix()
		return ok && prefix.IsSingleIP() && prefix.Contains(hop)
	}
	// A pod range never contains a node's address, whereas a gateway's pair, such as 0.0.0.0/0, often does.
	isPodRange := func(pair neutron.AddressPair) bool {
		prefix, ok := pair.Prefix()
		return ok && neutron.Within(destinationOf(route), prefix) && !prefix.Contains(hop)
	}
	usesHop := func(port neutron.Port) bool {
		hasAddress := slices.Contains(port.Addresses(), hop.String())
		if port.DeviceID == "" {
			// The port reserves its address, unless it has outlived a node and still has the pair for its pods.
			return hasAddress && !slices.ContainsFunc(port.AddressPairs, isPodRange)
		}
		deviceExists := project.Servers[port.DeviceID] != "" || !strings.HasPrefix(port.DeviceOwner, "compute:")
		return deviceExists && (hasAddress || slices.ContainsFunc(port.AddressPairs, isVirtualIP))
	}
	return subnet != nil && !slices.ContainsFunc(project.Ports, func(port neutron.Port) bool { return port.NetworkID == subnet.NetworkID && usesHop(port) })
}

func destinationOf(route routes.LeftoverRoute) netip.Prefix {
	prefix, _ := neutron.ParsePrefix(route.Destination) // routes.FindLeftovers returns no invalid one
	return prefix
}

// mayRouteToServersOf reports whether a route leads to an existing server that may be a node of the cluster.
func (r taggedRouter) mayRouteToServersOf(clusterID string, project leftovers.Project) bool {
	current := currentTags(r.Leftovers, project)
	if len(current) == 0 {
		return isUsed(r.Leftovers, project.Servers)
	}
	return slices.ContainsFunc(current, func(tag owner.RouterTag) bool { return tag.Cluster == clusterID })
}

// routersOf returns the routers that have the cluster's tag, and routes that may be the cluster's.
func routersOf(clusterID string, all []taggedRouter, project leftovers.Project) []taggedRouter {
	return lists.Filter(all, func(r taggedRouter) bool {
		return len(tagsOf(r.Router, clusterID)) > 0 && (len(r.stale) > 0 || r.mayRouteToServersOf(clusterID, project))
	})
}
