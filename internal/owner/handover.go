package owner

import (
	"slices"
	"strings"
)

// A load balancer that `underlay handover` moves has, in place of the old cluster's mark, one that says where it is
// arriving. To every cluster but that, and to releases that do not know handovers, this is the mark of a stranger.

const (
	arrivalPrefix = "arriving_"
	fromTagPrefix = "underlay_from_"
)

// Arrival returns the identity that marks objects on their way to this cluster. It has both UIDs of the cluster, whose
// controller manager may know only one.
func (c Cluster) Arrival() Cluster {
	return Cluster{Name: c.Name, UID: arrivalPrefix + c.UID + "_" + c.Alias}
}

// Destination returns the cluster to which a marked object is on its way; false for any other mark.
func Destination(markedUID string) (Cluster, bool) {
	rest, ok := strings.CutPrefix(markedUID, arrivalPrefix)
	uid, alias, _ := strings.Cut(rest, "_")
	return Cluster{UID: uid, Alias: alias}, ok
}

// Awaits reports whether the tags are those of a load balancer on its way to this cluster.
func (c Cluster) Awaits(tags []string) bool {
	return slices.ContainsFunc(tags, func(tag string) bool {
		uid, marks := strings.CutPrefix(tag, clusterTagPrefix)
		to, arrives := Destination(uid)
		return marks && arrives && (c.UID != "" && to.UID == c.UID || c.Alias != "" && to.Alias == c.Alias)
	})
}

// FromTag records on a load balancer that it was handed over by the cluster with this UID, alias or name.
func FromTag(cluster string) string { return TruncateName(fromTagPrefix + cluster) }

// HandedOver reports whether the tags are those of a load balancer that has changed its cluster.
func HandedOver(tags []string) bool {
	return slices.ContainsFunc(tags, func(tag string) bool { return strings.HasPrefix(tag, fromTagPrefix) })
}

// HandedOver reports whether the tags are those of a load balancer that this cluster has given to another.
func (c Cluster) HandedOver(tags []string) bool {
	return !c.Marked(tags, "") && (c.UID != "" && slices.Contains(tags, FromTag(c.UID)) || c.Alias != "" && slices.Contains(tags, FromTag(c.Alias)))
}

// IdentityOfTag returns the UID or the alias in the mark of any cluster, or "" for another tag.
func IdentityOfTag(tag string) string {
	for _, prefix := range []string{clusterTagPrefix, aliasTagPrefix} {
		if id, ok := strings.CutPrefix(tag, prefix); ok {
			return id
		}
	}
	return ""
}

// IsUnmarked reports whether a load balancer was created for a Service by a controller manager that leaves no mark of its
// cluster, as openstack-cloud-controller-manager does.
func IsUnmarked(name, description string, tags []string) bool {
	return (strings.HasPrefix(name, ServicePrefix) || IsLegacyBalancerName(name)) && !HasClusterMark(description) &&
		!slices.ContainsFunc(tags, func(tag string) bool { return IdentityOfTag(tag) != "" })
}
