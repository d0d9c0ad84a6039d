package leftovers

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"underlay/internal/lists"
)

// Cluster summarizes the resources that one cluster has in a project.
type Cluster struct {
	// UID is the cluster's UID. It is empty if the resources record only the cluster's name.
	UID string
	// Names are the --cluster-name values found on the cluster's resources. There is usually one.
	Names                          []string
	Balancers, FloatingIPs, Groups int
}

// Selector returns a selector for the cluster's UID or, if it has none, for its name.
func (c Cluster) Selector() Selector {
	return Selector{UID: c.UID, Name: cmp.Or(c.Names...)}.Key()
}

// Clusters returns the clusters that have resources in the project, sorted by name. Clusters with a UID come first.
func Clusters(p Project) []Cluster {
	found, uidsByService := map[Selector]Cluster{}, indexClusterUIDs(p.Balancers)
	record := func(info ownerInfo, count func(*Cluster)) {
		for _, key := range info.clusterSelectors() {
			c := found[key]
			if c.UID = key.UID; info.clusterName != "" && len(info.uids) <= 1 {
				c.Names = lists.Unique(append(c.Names, info.clusterName))
			}
			count(&c)
			found[key] = c
		}
	}
	for i := range p.Balancers {
		record(ownerOfBalancer(&p.Balancers[i]), func(c *Cluster) { c.Balancers++ })
	}
	for i := range p.FloatingIPs {
		record(uidsByService.withClusterUID(ownerOfFloatingIP(&p.FloatingIPs[i])), func(c *Cluster) { c.FloatingIPs++ })
	}
	for i := range p.Groups {
		record(uidsByService.withClusterUID(ownerOfSecurityGroup(&p.Groups[i])), func(c *Cluster) { c.Groups++ })
	}
	return slices.SortedFunc(maps.Values(found), func(a, b Cluster) int {
		if (a.UID == "") != (b.UID == "") {
			return strings.Compare(b.UID, a.UID)
		}
		return cmp.Or(slices.Compare(a.Names, b.Names), strings.Compare(a.UID, b.UID))
	})
}

// clusterSelectors returns a selector for each cluster UID on the resource or, if there is none, for its cluster name.
func (info ownerInfo) clusterSelectors() []Selector {
	if len(info.uids) == 0 && info.clusterName != "" {
		return []Selector{{Name: info.clusterName}}
	}
	return lists.Map(info.uids, func(uid string) Selector { return Selector{UID: uid} })
}
