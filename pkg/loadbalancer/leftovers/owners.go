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

// Witness is what Kubernetes tells of the selected cluster or of another one. Any field may be empty.
type Witness struct {
	// Nodes are the servers of the selected cluster.
	Nodes sets.Set[string]
	// OtherNodes and OtherServices are those of a cluster that is to stay.
	OtherNodes    sets.Set[string]
	OtherServices []*v1.Service
	// OtherNodesErr and OtherServicesErr are why those could not be read. Any may then exist.
	OtherNodesErr, OtherServicesErr error
}

// Owners tells the living servers of the selected cluster from those of others.
type Owners struct {
	// Own are proven to be the cluster's, and Others to be another cluster's. A server may be in neither set.
	Own, Others sets.Set[string]
	// Twins: the name selects load balancers of two clusters, and the living one could pass for the selected one.
	Twins bool
	// Unread is a read that has failed, and could have shown any server to be another cluster's. Only nodes are Own then.
	Unread error

	witness Witness
}

// Foreign reports whether a living server counts as a stranger's. It does until it is proven to be the cluster's.
func (o Owners) Foreign(server string) bool { return !o.Own.Has(server) }

var errMembersUnread = errors.New("the members of a pool could not be read")

// FindOwners sorts the living servers. Nodes weigh more than security groups, and those more than members. It is pure.
func FindOwners(p Project, selector Selector, w Witness) Owners {
	o := Owners{Others: w.OtherNodes, Unread: w.OtherNodesErr, witness: w}
	if selector == (Selector{}) {
		return o
	}
	lives := Lives(p)
	names := sets.New(newFinder(p, selector).clusterNames...).Insert(selector.Name)
	var identified, named Life // of other clusters
	for cluster, life := range lives {
		switch {
		case cluster.UID != "" && cluster.UID != selector.UID:
			identified = identified.plus(life)
		case cluster.UID == "" && !names.Has(cluster.Name):
			named = named.plus(life)
		}
	}
	life, nodes := lives[selector.Key()], w.Nodes.Intersection(sets.KeySet(p.Servers))
	if o.Unread = cmp.Or(o.Unread, p.Unread); life.Unread || identified.Unread || named.Unread {
		o.Unread = cmp.Or(o.Unread, errMembersUnread)
	}
	// A port can outlive its server with the cluster's groups on it, so an heir is no proof.
	traced := life.Members.Difference(identified.Servers()).Union(life.Carriers.Difference(life.Heirs)).Difference(w.OtherNodes)
	if o.Unread != nil {
		traced = nil
	}
	if selector.UID == "" {
		if life.Servers().Intersection(nodes).Len() == 0 {
			nodes = nil // the witness is an unrelated cluster
		}
		if nodes.Len() > 0 || !p.namedAfter(traced, selector.Name) {
			traced = nil
		}
		traced = traced.Difference(identified.Servers())
		o.Twins = traced.Len() > 0 && p.hasTwins(selector)
	}
	o.Own = traced.Union(nodes)
	o.Others = o.Others.Union(identified.Servers()).Union(named.Servers()).Difference(o.Own)
	return o
}

// whyAskedFor names the Service of the cluster that stays which asks for an address, or returns "".
func (o Owners) whyAskedFor(address string) string {
	user := lists.Find(o.witness.OtherServices, func(service *v1.Service) bool {
		return slices.Contains(lists.Map(strings.Split(spec.AskedAddress(service), ","), strings.TrimSpace), address)
	})
	if user == nil {
		return ""
	}
	return "Service " + spec.ServiceOf(user).String() + " of the cluster in your kubeconfig requests it"
}

// whyMayBeUsed returns why any Service of the cluster that stays may use an object, or "".
func (o Owners) whyMayBeUsed() string {
	if o.witness.OtherServicesErr == nil {
		return ""
	}
	return "a Service of the cluster in your kubeconfig may use it: " + o.witness.OtherServicesErr.Error()
}

// namedAfter reports whether each server has the cluster's name in its own. The default name is evidence of nothing.
func (p Project) namedAfter(servers sets.Set[string], cluster string) bool {
	lacksName := func(server string) bool { return !strings.Contains(server, cluster) }
	return cluster != "kubernetes" && !slices.ContainsFunc(p.ServerNames(servers), lacksName)
}

// hasTwins reports whether two pools with the cluster's name have members, but no living server in common.
func (p Project) hasTwins(cluster Selector) bool {
	var pools []sets.Set[string]
	var largest sets.Set[string]
	index := indexServers(p)
	for _, b := range lists.Pointers(p.balancersWithParts()) {
		for _, pool := range lists.Pointers(b.Pools) {
			life := index.ofPool(b, pool)
			if !life.HadServers || !markOfPool(b, pool).belongsTo(cluster) {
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

// ServerNames returns the names of living servers, sorted.
func (p Project) ServerNames(servers sets.Set[string]) []string {
	names := lists.Map(servers.UnsortedList(), func(id string) string { return p.Servers[id] })
	slices.Sort(names)
	return names
}

// DescribeServers is "5 servers: a, b, c, and 2 more".
func (p Project) DescribeServers(servers sets.Set[string]) string {
	return step.Count(servers.Len(), "server") + ": " + strings.Join(lists.Abridged(p.ServerNames(servers), 3), ", ")
}
