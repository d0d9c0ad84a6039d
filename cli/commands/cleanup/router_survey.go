package cleanup

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"underlay/cli/leftovers"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
)

var allAddresses = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}

// minNodeCIDRBits is the shortest prefix that is suggested as the pod CIDR of a node.
const minNodeCIDRBits = 17

// minPossibleNodeCIDRBits is the shortest prefix that is reported as possibly the pod CIDR of a node.
const minPossibleNodeCIDRBits = 16

// taggedRouter is a router that has the tag of a cluster, with all its routes.
type taggedRouter struct {
	routes.Leftovers
	// stale has the routes that seem to lead to deleted nodes. An administrator's route to a device that the project cannot
	// see looks the same, so they are removed only if --cluster-cidr selects them.
	stale []routes.LeftoverRoute
	// unexplained has the routes that no existing device accounts for. Besides the stale ones, these are routes that may
	// as well be an administrator's, such as those to a reserved port. They are reported, but no command is suggested.
	unexplained []routes.LeftoverRoute
	// suspected has the unexplained routes that do not lead to a virtual IP. They may keep the cluster's tag on the
	// router (see hasFamilyMissingIn).
	suspected []routes.LeftoverRoute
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
	for _, router := range lists.Filter(all, func(r neutron.Router) bool { return len(taggedIDs(r)) > 0 }) {
		interfaces, err := client.Interfaces(ctx, router.ID)
		if err != nil {
			return nil, fmt.Errorf("read the subnets of router %s: %w", router.ID, err)
		}
		found := routes.FindLeftovers(router, interfaces, project.Ports, allAddresses)
		found.Pairs = nil
		unexplained := lists.Filter(found.Routes, func(r routes.LeftoverRoute) bool { return isUnexplained(r, interfaces, project) })
		suspected := lists.Filter(unexplained, func(r routes.LeftoverRoute) bool { return !leadsToVirtualIP(r, interfaces, project) })
		tagged = append(tagged, taggedRouter{found, staleRoutes(found.Routes, interfaces, project), unexplained, suspected})
	}
	return tagged, nil
}

// taggedIDs returns the IDs of the clusters that have a tag on the router.
func taggedIDs(router neutron.Router) []string {
	return lists.Unique(lists.Map(owner.RouterTags(router.Tags), func(tag owner.RouterTag) string { return tag.Cluster }))
}

// staleRoutes returns the routes whose next hop is unused. It omits a route if its destination is too wide for one
// node, or if passing the destination to --cluster-cidr would also select a route that is in use.
func staleRoutes(all []routes.LeftoverRoute, interfaces []routes.Interface, project leftovers.Project) []routes.LeftoverRoute {
	inUse := lists.Filter(all, func(r routes.LeftoverRoute) bool { return !hasUnusedNextHop(r, interfaces, project) })
	return lists.Filter(all, func(r routes.LeftoverRoute) bool {
		selected := func(other routes.LeftoverRoute) bool { return neutron.Within(destinationOf(other), destinationOf(r)) }
		return destinationOf(r).Bits() >= minNodeCIDRBits && !slices.ContainsFunc(inUse, selected)
	})
}

// portsOfNextHop returns the ports that have a route's next hop as their address or virtual IP, except those of deleted
// servers. internal is false if the next hop is on none of the router's internal subnets.
func portsOfNextHop(route routes.LeftoverRoute, interfaces []routes.Interface, project leftovers.Project) (ports []neutron.Port, internal bool) {
	hop, _ := netip.ParseAddr(route.NextHop) // no prefix contains an invalid one
	subnet := lists.First(interfaces, func(i routes.Interface) bool {
		cidr, err := netip.ParsePrefix(i.CIDR)
		return err == nil && cidr.Contains(hop)
	})
	if subnet == nil {
		return nil, false
	}
	isVirtualIP := func(pair neutron.AddressPair) bool {
		prefix, ok := pair.Prefix()
		return ok && prefix.IsSingleIP() && prefix.Contains(hop)
	}
	return lists.Filter(project.Ports, func(port neutron.Port) bool {
		if port.NetworkID != subnet.NetworkID {
			return false
		}
		hasAddress := slices.Contains(port.Addresses(), hop.String())
		if port.DeviceID == "" {
			return hasAddress
		}
		deviceExists := project.Servers[port.DeviceID] != "" || !strings.HasPrefix(port.DeviceOwner, "compute:")
		return deviceExists && (hasAddress || slices.ContainsFunc(port.AddressPairs, isVirtualIP))
	}), true
}

// hasUnusedNextHop reports whether the next hop is on one of a router's internal subnets, and no port uses or reserves it.
func hasUnusedNextHop(route routes.LeftoverRoute, interfaces []routes.Interface, project leftovers.Project) bool {
	hop, _ := netip.ParseAddr(route.NextHop)
	// A pod range never contains a node's address, whereas a gateway's pair, such as 0.0.0.0/0, often does.
	isPodRange := func(pair neutron.AddressPair) bool {
		prefix, ok := pair.Prefix()
		return ok && neutron.Within(destinationOf(route), prefix) && !prefix.Contains(hop)
	}
	// A port without a device reserves its address. The exception is a deleted node's port, which still has the allowed
	// address pair for the node's pods.
	usesHop := func(port neutron.Port) bool {
		return port.DeviceID != "" || !slices.ContainsFunc(port.AddressPairs, isPodRange)
	}
	ports, internal := portsOfNextHop(route, interfaces, project)
	return internal && !slices.ContainsFunc(ports, usesHop)
}

// isUnexplained reports whether a route may have belonged to a deleted node: its next hop is on one of the router's
// internal subnets, and belongs to no device that can forward its traffic. A new server that has reused a node's
// address cannot forward it, unless its port allows that traffic or has port security disabled.
func isUnexplained(route routes.LeftoverRoute, interfaces []routes.Interface, project leftovers.Project) bool {
	forwards := func(port neutron.Port) bool {
		onServer := project.Servers[port.DeviceID] != ""
		return port.DeviceID != "" && (!onServer || allowsTrafficOf(route, port))
	}
	ports, internal := portsOfNextHop(route, interfaces, project)
	return internal && destinationOf(route).Bits() >= minPossibleNodeCIDRBits && !slices.ContainsFunc(ports, forwards)
}

// leadsToVirtualIP reports whether the next hop is reserved by a port that has no device and does not allow the route's
// traffic. Such a port did not belong to a node, whose port would allow the traffic.
func leadsToVirtualIP(route routes.LeftoverRoute, interfaces []routes.Interface, project leftovers.Project) bool {
	ports, _ := portsOfNextHop(route, interfaces, project)
	return slices.ContainsFunc(ports, func(port neutron.Port) bool { return port.DeviceID == "" && !allowsTrafficOf(route, port) })
}

// allowsTrafficOf reports whether a port may send from addresses in the route's destination.
func allowsTrafficOf(route routes.LeftoverRoute, port neutron.Port) bool {
	return !port.PortSecurity || slices.ContainsFunc(port.AddressPairs, func(pair neutron.AddressPair) bool {
		prefix, ok := pair.Prefix()
		return ok && prefix.Overlaps(destinationOf(route))
	})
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

// hasFamilyMissingIn reports whether the router has a suspected route of an IP family that none of the selected routes
// has.
func (r taggedRouter) hasFamilyMissingIn(selected []routes.LeftoverRoute) bool {
	isIPv4 := func(route routes.LeftoverRoute) bool { return destinationOf(route).Addr().Is4() }
	families := lists.Map(selected, isIPv4)
	return slices.ContainsFunc(r.suspected, func(route routes.LeftoverRoute) bool { return !slices.Contains(families, isIPv4(route)) })
}

// routersOf returns the routers that have the cluster's tag, and routes that may be the cluster's.
func routersOf(clusterID string, all []taggedRouter, project leftovers.Project) []taggedRouter {
	return lists.Filter(all, func(r taggedRouter) bool {
		return len(tagsOf(r.Router, clusterID)) > 0 && (len(r.unexplained) > 0 || r.mayRouteToServersOf(clusterID, project))
	})
}
