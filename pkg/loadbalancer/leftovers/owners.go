package leftovers

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/step"
)

// Witness is what Kubernetes tells of the selected cluster or of another one. Any field may be empty.
type Witness struct {
	// Nodes are the servers of the selected cluster.
	Nodes sets.Set[string]
	// OtherNodes and OtherServices are those of a cluster that is to stay.
	OtherNodes    sets.Set[string]
	OtherServices []*v1.Service
}

// Owners tells the living servers of the selected cluster from those of others. A server may be in neither set.
type Owners struct {
	Own, Others sets.Set[string]
	// Twins: the name selects load balancers of two clusters, and the living one could pass for the selected one.
	Twins bool
	// complete: the cluster has no living server beyond Own.
	complete bool
	// hasWorkers: Own has the nodes that take the traffic of Services.
	hasWorkers    bool
	otherServices []*v1.Service
}

// Foreign reports whether there are grounds to take a living server for another's.
func (o Owners) Foreign(server string) bool {
	return !o.Own.Has(server) && (o.complete || o.Others.Has(server))
}

// FindOwners sorts the living servers. Nodes weigh more than security groups, and those more than members. It is pure.
func FindOwners(p Project, selector Selector, w Witness) Owners {
	o := Owners{Others: w.OtherNodes, otherServices: w.OtherServices}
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
	traced := life.Members.Difference(identified.Servers()).Union(life.Carriers).Difference(w.OtherNodes)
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
	dead := life.HadServers && !life.Unread && o.Own.Len() == 0
	o.complete = dead || nodes.Len() > 0
	o.hasWorkers = o.Own.Len() > 0 && !life.pods
	return o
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

// DescribeServers is "5 living servers: a, b, c, and 2 more".
func (p Project) DescribeServers(servers sets.Set[string]) string {
	return step.Count(servers.Len(), "living server") + ": " + strings.Join(lists.Abridged(p.ServerNames(servers), 3), ", ")
}
