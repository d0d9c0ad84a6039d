package address

import (
	"strings"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// hasClusterMarker reports whether the description of a floating IP has the marker of this cluster.
func (g *Group) marked(f *tree.FloatingIP) bool { return g.Desired.Cluster.Marked(nil, f.Description) }

// belongsToService reports whether this cluster created or retained a floating IP for the Service, or for another Service
// from which this Service has taken it over.
func (g *Group) describesService(f *tree.FloatingIP) bool {
	cluster, service := g.Desired.Cluster, g.Desired.Service
	switch g.claim(f).Title {
	case tree.Heir:
		return g.marked(f) || g.ofCluster(f)
	case tree.Holder:
		return g.marked(f)
	default:
		return cluster.CreatedFloatingIP(service, f.Description) || cluster.KeptFloatingIP(service, f.Description)
	}
}

// createdForService reports whether a floating IP belongs to the Service and is not marked as retained.
func (g *Group) createdForService(f *tree.FloatingIP) bool {
	return strings.HasPrefix(f.Description, owner.FloatingIPPrefix) && g.describesService(f)
}

// isPublished reports whether a floating IP is in the status of the Service or its guests, and its description does not
// assign it to an unrelated Service or another cluster.
func (g *Group) known(f *tree.FloatingIP) bool {
	foreign := g.claim(f).Title == tree.NoTitle && g.Desired.Cluster.IsForeignFloatingIP(g.Desired.Service, f.Description)
	return f.Address != "" && f.Address == g.Desired.KnownAddress && !foreign
}

// createdByCluster reports whether this cluster created a floating IP for a Service on the load balancer. A floating IP
// that was created for another Service, or by openstack-cloud-controller-manager, counts only if its port or the
// Service's status links it to the load balancer.
func (g *Group) created(f *tree.FloatingIP) bool {
	from := g.abandonedWith(f)
	switch {
	case g.createdForService(f):
		return true
	case !strings.HasPrefix(f.Description, owner.FloatingIPPrefix), !g.ofCluster(f):
		return false
	case g.Desired.Gone && g.known(f), g.Desired.FloatingIP == nil && g.claim(f).Title == tree.Holder:
		return true
	case g.place(f) == Attached:
		// If the Service only changes its address, clients may still use the old floating IP, so it must not be released.
		return g.Desired.FloatingIP == nil
	case from != nil:
		return !from.Owned
	case g.Actual.Balancer == nil:
		return g.onUsersPort(f)
	default:
		return onPortOf(g.Actual.Balancer, f)
	}
}

// mayBelongToCluster reports whether the description of a floating IP refers to no other cluster. If it has no cluster
// UID, its cluster name must be empty, the current name, or the name under which the load balancer was created.
func (g *Group) ofCluster(f *tree.FloatingIP) bool {
	if uid := owner.DescribedCluster(f.Description); uid != "" {
		return uid == g.Desired.Cluster.UID
	}
	name, _ := owner.ParseDescription(f.Description)
	if name == "" || name == g.Desired.Cluster.Name {
		return true
	}
	b := g.Actual.Balancer
	if from := g.abandonedWith(f); from != nil {
		b = from.Balancer
	}
	if b == nil {
		return false
	}
	described, _ := owner.ParseDescription(b.Description)
	return name == described || name == owner.ClusterOfBalancerName(b.Name)
}

// newDescription returns the description to set on a floating IP, or "" to leave it unchanged.
func (g *Group) mark(a *FloatingIPState) string {
	cluster, service := g.Desired.Cluster, g.Desired.Service
	inherits := g.claim(a.FloatingIP).Title == tree.Heir && a.Action != Release
	// Once the load balancer is deleted, only the description links a floating IP to the Service.
	releasedFirst := a.From != nil && a.Action == Release
	outlivesBalancer := a.Place == Vacated && !releasedFirst
	// If the departing owner did not mark the floating IP as retained, the last guest Service would release it.
	leftToGuests := g.Desired.Gone && g.Actual.Owned && a.Place == Elsewhere && onPortOf(g.Actual.Balancer, a.FloatingIP)
	switch {
	case leftToGuests && a.Created && g.pins(a.FloatingIP):
		return cluster.KeptFloatingIPDescription(service)
	case a.Action == Ignore, !a.Created:
		return ""
	case a.Action == Keep:
		return cluster.KeptFloatingIPDescription(service)
	case cluster.CreatedFloatingIP(service, a.Description):
		return ""
	case inherits, outlivesBalancer:
		return cluster.FloatingIPDescription(service)
	default:
		return ""
	}
}
