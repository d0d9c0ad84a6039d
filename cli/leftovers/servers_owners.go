package leftovers

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/spec"
)

// Witness holds the nodes and Services that were read from a Kubernetes API server. They show which cluster a server or
// resource belongs to. All fields are optional.
type Witness struct {
	// Nodes are the server IDs of the selected cluster's nodes.
	Nodes sets.Set[string]
	// Services are those of a cluster that may be the selected one.
	Services []*v1.Service
	// OtherNodes and OtherServices belong to another cluster, whose resources must not be deleted.
	OtherNodes    sets.Set[string]
	OtherServices []*v1.Service
	// OtherNodesErr and OtherServicesErr are the errors from reading OtherNodes and OtherServices. After an error, any
	// server might be a node of the other cluster, or any resource might be used by one of its Services.
	OtherNodesErr, OtherServicesErr error
}

// Owners says which existing servers belong to the selected cluster, and which to other clusters.
type Owners struct {
	// Own has the servers that are proven to belong to the selected cluster, and Others has the servers of other
	// clusters. A server whose cluster is unknown is in neither set.
	Own, Others sets.Set[string]
	// Twins is true if two clusters seem to use the selected cluster name, so that the cleanup might delete the
	// resources of the wrong cluster.
	Twins bool
	// Unread is the error, if any, from reading the data that shows which cluster a server belongs to. After an error,
	// Own has only servers from Witness.Nodes.
	Unread error

	fromKubernetes Witness
}

// Foreign reports whether a server is treated as belonging to another cluster. That is true of every server that is not
// proven to belong to the selected cluster.
func (o Owners) Foreign(server string) bool { return !o.Own.Has(server) }

var errMembersUnreadable = errors.New("the members of a pool could not be read")

// FindOwners determines which cluster each existing server belongs to. It makes no API calls. From strongest to
// weakest, the indications are that the server is a node of the cluster, has one of its security groups, or is a member
// of one of its pools.
func FindOwners(p Project, selector Selector, w Witness) Owners {
	o := Owners{Others: w.OtherNodes, Unread: w.OtherNodesErr, fromKubernetes: w}
	if selector == (Selector{}) {
		return o
	}
	lives := Lives(p)
	names := sets.New(newCleanupPlanner(p, selector).clusterNames...).Insert(selector.Name)
	// The other clusters' servers are collected in othersByUID if the cluster has a UID, and in othersByName if not.
	var othersByUID, othersByName Life
	for cluster, life := range lives {
		switch {
		case cluster.UID != "" && cluster.UID != selector.UID:
			othersByUID = othersByUID.merge(life)
		case cluster.UID == "" && !names.Has(cluster.Name):
			othersByName = othersByName.merge(life)
		}
	}
	life, nodes := lives[selector.Key()], w.Nodes.Intersection(sets.KeySet(p.Servers))
	if o.Unread = cmp.Or(o.Unread, p.Unread); life.Unread || othersByUID.Unread || othersByName.Unread {
		o.Unread = cmp.Or(o.Unread, errMembersUnreadable)
	}
	// A server is inferred to belong to the cluster if it is a pool member or has one of the cluster's security groups.
	// The groups prove nothing on a newer server that has taken over a member's address (Heirs), because that server
	// might have been given a deleted node's port with the groups still on it.
	inferred := life.Members.Difference(othersByUID.Servers()).Union(life.Carriers.Difference(life.Heirs)).Difference(w.OtherNodes)
	if o.Unread != nil {
		inferred = nil
	}
	if selector.UID == "" {
		if life.Servers().Intersection(nodes).Len() == 0 {
			nodes = nil // The nodes were read from an unrelated cluster.
		}
		if nodes.Len() > 0 || !p.allServersNamedAfter(inferred, selector.Name) {
			inferred = nil
		}
		inferred = inferred.Difference(othersByUID.Servers())
		o.Twins = inferred.Len() > 0 && p.nameMatchesTwoClusters(selector)
	}
	o.Own = inferred.Union(nodes)
	o.Others = o.Others.Union(othersByUID.Servers()).Union(othersByName.Servers()).Difference(o.Own)
	return o
}

// requestedByOtherClusterMessage returns a message that says which of Witness.OtherServices requests an address, or "".
func (o Owners) requestedByOtherClusterMessage(address string) string {
	user := lists.Find(o.fromKubernetes.OtherServices, func(service *v1.Service) bool {
		return slices.Contains(lists.Map(strings.Split(spec.AskedAddress(service), ","), strings.TrimSpace), address)
	})
	if user == nil {
		return ""
	}
	return "Service " + spec.ServiceOf(user).String() + " of the cluster in your kubeconfig requests it"
}

// unreadableServicesMessage returns a reason not to delete any resource if the other cluster's Services could not be read
// (Witness.OtherServicesErr), because one of those Services might use it. If they were read, it returns "".
func (o Owners) unreadableServicesMessage() string {
	if o.fromKubernetes.OtherServicesErr == nil {
		return ""
	}
	return "a Service of the cluster in your kubeconfig may use it: " + o.fromKubernetes.OtherServicesErr.Error()
}

// allServersNamedAfter reports whether the name of every server contains the cluster name. It returns false for the
// default cluster name "kubernetes", because unrelated clusters have that name too.
func (p Project) allServersNamedAfter(servers sets.Set[string], cluster string) bool {
	lacksName := func(server string) bool { return !strings.Contains(server, cluster) }
	return cluster != "kubernetes" && !slices.ContainsFunc(p.ServerNames(servers), lacksName)
}

// nameMatchesTwoClusters reports whether two clusters appear to use the selected cluster name. It concludes so if two
// non-empty pools with that cluster name have no existing server in common.
func (p Project) nameMatchesTwoClusters(cluster Selector) bool {
	var pools []sets.Set[string]
	var largest sets.Set[string]
	index := indexServers(p)
	for _, b := range lists.Pointers(p.balancersWithChildren()) {
		for _, pool := range lists.Pointers(b.Pools) {
			life := index.serversOfPool(b, pool)
			if !life.HadServers || !ownerOfPool(b, pool).belongsTo(cluster) {
				continue
			}
			pools = append(pools, life.Members)
			if life.Members.Len() > largest.Len() {
				largest = life.Members
			}
		}
	}
	return slices.ContainsFunc(pools, func(servers sets.Set[string]) bool { return servers.Intersection(largest).Len() == 0 })
}

// ServerNames returns the sorted names of the servers with these IDs.
func (p Project) ServerNames(servers sets.Set[string]) []string {
	names := lists.Map(servers.UnsortedList(), func(id string) string { return p.Servers[id] })
	slices.Sort(names)
	return names
}

// DescribeServers returns a summary such as "5 servers: a, b, c, and 2 more".
func (p Project) DescribeServers(servers sets.Set[string]) string {
	return step.Count(servers.Len(), "server") + ": " + strings.Join(lists.Abridged(p.ServerNames(servers), 3), ", ")
}
