package address

import (
	"strings"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// marked reports whether the description of a floating IP has the mark of this cluster.
func (g *Group) marked(f *tree.FloatingIP) bool { return g.Desired.Cluster.Marked(nil, f.Description) }

// describesService reports whether this cluster created or kept a floating IP for the Service, or for one in whose
// place the Service holds it.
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

// createdForService is describesService without the kept floating IPs.
func (g *Group) createdForService(f *tree.FloatingIP) bool {
	return strings.HasPrefix(f.Description, owner.FloatingIPPrefix) && g.describesService(f)
}

// known reports whether the group is known by a floating IP, and its description does not contradict.
func (g *Group) known(f *tree.FloatingIP) bool {
	foreign := g.claim(f).Title == tree.NoTitle && g.Desired.Cluster.IsForeignFloatingIP(g.Desired.Service, f.Description)
	return f.Address != "" && f.Address == g.Desired.KnownAddress && !foreign
}

// created is Facts.Created. A floating IP that was created for another Service, or by the previous controller, counts
// only where its place or the Service's status ties it to the group.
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
		return g.Desired.FloatingIP == nil // after a change of the address, clients may still use the old one
	case from != nil:
		return !from.Owned
	case g.Actual.Balancer == nil:
		return g.onUsersPort(f)
	default:
		return onPortOf(g.Actual.Balancer, f)
	}
}

// ofCluster reports whether the description of a floating IP names no other cluster. Without a UID, the cluster name
// must be empty, current, or one under which the load balancer was created.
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

// mark is Address.Mark.
func (g *Group) mark(a *FloatingIPState) string {
	cluster, service := g.Desired.Cluster, g.Desired.Service
	inherits := g.claim(a.FloatingIP).Title == tree.Heir && a.Action != Release
	// Once its load balancer is gone, nothing else ties a floating IP to the Service.
	releasedFirst := a.From != nil && a.Action == Release
	outlivesBalancer := a.Place == Vacated && !releasedFirst
	// Without the mark, the last guest would release the address.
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
