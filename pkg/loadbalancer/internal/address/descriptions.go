package address

import (
	"strings"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

func (in *Input) descriptionHasClusterUID(f *tree.FloatingIP) bool {
	return in.Desired.Cluster.Marked(nil, f.Description)
}

// belongsToService reports whether f is managed by this cluster for the Service. That includes a floating IP that the
// Service has taken over from another Service.
func (in *Input) belongsToService(f *tree.FloatingIP) bool {
	cluster, service := in.Desired.Cluster, in.Desired.Service
	switch in.claim(f).Title {
	case tree.Heir:
		return in.descriptionHasClusterUID(f) || in.mayBelongToCluster(f)
	case tree.Holder:
		return in.descriptionHasClusterUID(f)
	default:
		return cluster.CreatedFloatingIP(service, f.Description) || cluster.KeptFloatingIP(service, f.Description)
	}
}

// createdForService reports whether this cluster manages f for the Service (see belongsToService), and f's description
// does not protect it from deletion (see Keep).
func (in *Input) createdForService(f *tree.FloatingIP) bool {
	return strings.HasPrefix(f.Description, owner.FloatingIPPrefix) && in.belongsToService(f)
}

// isPublished reports whether f is the address that the Service's clients use. A floating IP of an unrelated Service or
// another cluster never counts.
func (in *Input) isPublished(f *tree.FloatingIP) bool {
	foreign := in.claim(f).Title == tree.NoTitle && in.Desired.Cluster.IsForeignFloatingIP(in.Desired.Service, f.Description)
	return f.Address != "" && f.Address == in.Desired.KnownAddress && !foreign
}

// createdByCluster reports whether this cluster created f for a Service on the load balancer, which allows releasing f.
// Normally f's description proves that. If the description names another Service or was written by
// cloud-provider-openstack, the function also checks f's port and the Service's status.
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
		// Allow releasing f only if the Service wants no floating IP at all. If it is changing to another address,
		// clients might still use f.
		return in.Desired.FloatingIP == nil
	case from != nil:
		return !from.Owned
	case in.Actual.Balancer == nil:
		return in.onRequestedPort(f)
	default:
		return isAttachedToBalancer(in.Actual.Balancer, f)
	}
}

// mayBelongToCluster reports whether the description of f is consistent with this cluster having created f. If the
// description has a cluster UID, it must be this cluster's. If it has only a cluster name, that must equal
// --cluster-name, or the cluster name in the load balancer's name or description.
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
	// Once its load balancer is deleted, only the description links a floating IP to the Service. So a floating IP that
	// outlives its load balancer gets the Service's description.
	releasedFirst := a.PreviousBalancer != nil && a.Action == Release
	outlivesBalancer := a.Attachment == Vacated && !releasedFirst
	// When the owner of a shared load balancer is deleted, its floating IP stays attached for the other Services. The
	// last of them deletes the floating IP, unless its description marks it as kept.
	leftToGuests := in.Desired.Gone && in.Actual.Owned && a.Attachment == Elsewhere && isAttachedToBalancer(in.Actual.Balancer, a.FloatingIP)
	switch {
	case leftToGuests && a.Created && in.isRetainedByService(a.FloatingIP):
		return cluster.KeptFloatingIPDescription(service)
	case a.Action == Ignore, !a.Created:
		return ""
	case a.Action == Keep:
		return cluster.KeptFloatingIPDescription(service)
	case cluster.CreatedFloatingIP(service, a.Description):
		return ""
	case inherits, outlivesBalancer:
		return owner.WithKeepRequest(cluster.FloatingIPDescription(service), in.isRequestedToKeep(a.FloatingIP))
	default:
		return ""
	}
}

// isRequestedToKeep reports whether the description of f must record a request to keep f. Each Service that shares f
// adds the record for itself, and none removes it while another one needs it.
func (in *Input) isRequestedToKeep(f *tree.FloatingIP) bool {
	return in.isRetainedByService(f) || in.claim(f).KeptByOthers
}

// keepRequestUpdate returns the description that records whether the floating IP is to be kept, or "" to leave it
// unchanged. "underlay cleanup" depends on that record once the Services are lost. A floating IP that a user or another
// cluster created needs none, because the cleanup of this cluster does not delete it.
func (in *Input) keepRequestUpdate(a *FloatingIPState) string {
	inUse := a.Action == Attach || a.Action == Hold
	if !inUse || !strings.HasPrefix(a.Description, owner.FloatingIPPrefix) || !in.mayBelongToCluster(a.FloatingIP) {
		return ""
	}
	if description := owner.WithKeepRequest(a.Description, in.isRequestedToKeep(a.FloatingIP)); description != a.Description {
		return description
	}
	return ""
}
