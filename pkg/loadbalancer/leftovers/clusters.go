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
	// UID is empty if the cluster's resources have only its name.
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
	found, adopters := map[Selector]Cluster{}, findAdopters(p.Balancers)
	note := func(m mark, count func(*Cluster)) {
		for _, key := range m.clusters() {
			c := found[key]
			if c.UID = key.UID; m.name != "" && len(m.uids) <= 1 {
				c.Names = lists.Unique(append(c.Names, m.name))
			}
			count(&c)
			found[key] = c
		}
	}
	for i := range p.Balancers {
		note(markOfBalancer(&p.Balancers[i]), func(c *Cluster) { c.Balancers++ })
	}
	for i := range p.FloatingIPs {
		note(adopters.withAdopter(markOfFloatingIP(&p.FloatingIPs[i])), func(c *Cluster) { c.FloatingIPs++ })
	}
	for i := range p.Groups {
		note(adopters.withAdopter(markOfGroup(&p.Groups[i])), func(c *Cluster) { c.Groups++ })
	}
	return slices.SortedFunc(maps.Values(found), func(a, b Cluster) int {
		if (a.UID == "") != (b.UID == "") {
			return strings.Compare(b.UID, a.UID)
		}
		return cmp.Or(slices.Compare(a.Names, b.Names), strings.Compare(a.UID, b.UID))
	})
}

// clusters returns a selector for each cluster UID on the resource or, if there is none, for its cluster name.
func (m mark) clusters() []Selector {
	if len(m.uids) == 0 && m.name != "" {
		return []Selector{{Name: m.name}}
	}
	return lists.Map(m.uids, func(uid string) Selector { return Selector{UID: uid} })
}
