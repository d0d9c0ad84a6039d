package address

import (
	"strings"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// hasClusterMarker reports whether the description of a floating IP has the marker of this cluster.
func (in *Input) hasClusterMarker(f *tree.FloatingIP) bool {
	return in.Desired.Cluster.Marked(nil, f.Description)
}

// belongsToService reports whether this cluster created or retained a floating IP for the Service, or for another Service
// from which this Service has taken it over.
func (in *Input) belongsToService(f *tree.FloatingIP) bool {
	cluster, service := in.Desired.Cluster, in.Desired.Service
	switch in.claim(f).Title {
	case tree.Heir:
		return in.hasClusterMarker(f) || in.mayBelongToCluster(f)
	case tree.Holder:
		return in.hasClusterMarker(f)
	default:
		return cluster.CreatedFloatingIP(service, f.Description) || cluster.KeptFloatingIP(service, f.Description)
	}
}

// createdForService reports whether a floating IP belongs to the Service and is not marked as retained.
func (in *Input) createdForService(f *tree.FloatingIP) bool {
	return strings.HasPrefix(f.Description, owner.FloatingIPPrefix) && in.belongsToService(f)
}

// isPublished reports whether a floating IP is in the status of the Service or its guests, and its description does not
// assign it to an unrelated Service or another cluster.
func (in *Input) isPublished(f *tree.FloatingIP) bool {
	foreign := in.claim(f).Title == tree.NoTitle && in.Desired.Cluster.IsForeignFloatingIP(in.Desired.Service, f.Description)
	return f.Address != "" && f.Address == in.Desired.KnownAddress && !foreign
}

// createdByCluster reports whether this cluster created a floating IP for a Service on the load balancer. A floating IP
// that was created for another Service, or by openstack-cloud-controller-manager, counts only if its port or the
// Service's status links it to the load balancer.
func (in *Input) createdByCluster(f *tree.FloatingIP) bool {
	from := in.abandonedBalancerOf(f)
	switch {
	case in.createdForService(f):
		return true
	case !strings.HasPrefix(f.Description, owner.FloatingIPPrefix), !in.mayBelongToCluster(f):
		return false
	case in.Desired.Gone && in.isPublished(f), in.Desired.FloatingIP == nil && in.claim(f).Title == tree.Holder:
		return true
	case in.attachment(f) == Attached:
		// If the Service only changes its address, clients may still use the old floating IP, so it must not be released.
		return in.Desired.FloatingIP == nil
	case from != nil:
		return !from.Owned
	case in.Actual.Balancer == nil:
		return in.onRequestedPort(f)
	default:
		return onPortOf(in.Actual.Balancer, f)
	}
}

// mayBelongToCluster reports whether the description of a floating IP refers to no other cluster. If it has no cluster
// UID, its cluster name must be empty, the current name, or the name under which the load balancer was created.
func (in *Input) mayBelongToCluster(f *tree.FloatingIP) bool {
	if uid := owner.DescribedCluster(f.Description); uid != "" {
		return uid == in.Desired.Cluster.UID
	}
	name, _ := owner.ParseDescription(f.Description)
	if name == "" || name == in.Desired.Cluster.Name {
		return true
	}
	b := in.Actual.Balancer
	if from := in.abandonedBalancerOf(f); from != nil {
		b = from.Balancer
	}
	if b == nil {
		return false
	}
	described, _ := owner.ParseDescription(b.Description)
	return name == described || name == owner.ClusterOfBalancerName(b.Name)
}

// newDescription returns the description to set on a floating IP, or "" to leave it unchanged.
func (in *Input) newDescription(a *FloatingIPState) string {
	cluster, service := in.Desired.Cluster, in.Desired.Service
	inherits := in.claim(a.FloatingIP).Title == tree.Heir && a.Action != Release
	// Once the load balancer is deleted, only the description links a floating IP to the Service.
	releasedFirst := a.PreviousBalancer != nil && a.Action == Release
	outlivesBalancer := a.Attachment == Vacated && !releasedFirst
	// If the departing owner did not mark the floating IP as retained, the last guest Service would release it.
	leftToGuests := in.Desired.Gone && in.Actual.Owned && a.Attachment == Elsewhere && onPortOf(in.Actual.Balancer, a.FloatingIP)
	switch {
	case leftToGuests && a.Created && in.isPinned(a.FloatingIP):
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
