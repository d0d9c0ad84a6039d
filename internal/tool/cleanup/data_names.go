package cleanup

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/locate"
	"underlay/pkg/volumes/block"
)

// A name selects data only while nothing points to a second cluster with that name. This file looks for such signs.

// neighbour is a cluster as its load balancers, floating IPs and security groups show it.
type neighbour struct {
	leftovers.Cluster
	leftovers.Life
}

// findNeighbours returns the clusters of the project, but for the one with the ID.
func findNeighbours(project leftovers.Project, except string) []neighbour {
	var all []neighbour
	lives := leftovers.Lives(project)
	for _, c := range leftovers.Clusters(project) {
		if c.UID == "" || c.UID != except {
			all = append(all, neighbour{c, lives[c.Selector()]})
		}
	}
	return all
}

// defaultPodCIDRs are those of kubeadm with flannel, k3s and RKE2, Kubespray, Magnum and kOps.
var defaultPodCIDRs = lists.Map([]string{"10.244.0.0/16", "10.42.0.0/16", "10.233.64.0/18", "10.100.0.0/16", "100.96.0.0/11"}, netip.MustParsePrefix)

// serversWithPods returns the living servers whose ports allow a range of addresses, as those of nodes with pod routes
// do. A VPN server or a gateway allows a range too. So the only such server of a network counts only if its range is
// inside the given or a default pod CIDR.
func serversWithPods(project leftovers.Project, clusterCIDRs []netip.Prefix) sets.Set[string] {
	nodes, byNetwork, podCIDRs := sets.New[string](), map[string][]string{}, slices.Concat(clusterCIDRs, defaultPodCIDRs)
	for _, port := range lists.Pointers(project.Ports) {
		for _, pair := range port.AddressPairs {
			prefix, err := netip.ParsePrefix(pair.IPAddress)
			isRange := err == nil && prefix.Bits() > 0 && !prefix.IsSingleIP()
			if !isRange || project.Servers[port.DeviceID] == "" {
				continue
			}
			byNetwork[port.NetworkID] = append(byNetwork[port.NetworkID], port.DeviceID)
			if neutron.Covered(prefix, podCIDRs) {
				nodes.Insert(port.DeviceID)
			}
		}
	}
	for _, servers := range byNetwork {
		if len(lists.Unique(servers)) > 1 {
			nodes.Insert(servers...)
		}
	}
	return nodes
}

// mayHave reports whether the neighbour's CSI driver may have a name. Its volumes tell that. Without any, the driver may
// have the name of the cluster, or the default.
func (n neighbour) mayHave(name string, d projectData) bool {
	own := lists.Filter(d.Volumes, func(v block.Volume) bool {
		ofDriver := markOfVolume(v).Name != "" && v.Holder() == ""
		hasID := n.UID != "" && v.ClusterID() == n.UID
		return ofDriver && (hasID || n.Servers().HasAny(attachedTo(v)...))
	})
	if len(own) > 0 {
		return slices.ContainsFunc(own, func(v block.Volume) bool { return markOfVolume(v).Name == name })
	}
	return name == locate.DefaultClusterName || slices.Contains(n.Names, name)
}

// sharedNames returns why data stay that only a name selects, for each name that a second cluster may have.
func (s dataSelection) sharedNames(d projectData) map[string]string {
	shared, groups := map[string]string{}, d.Clusters(s.Servers)
	for _, name := range s.Names {
		var volumes volumeCluster
		if found := lists.First(groups, func(c volumeCluster) bool { return c.Name == name }); found != nil {
			volumes = *found
		}
		if sign := cmp.Or(s.OtherUser(volumes), s.otherCluster(name, d), s.otherNodes(name, d)); sign != "" {
			shared[name] = "it matches only by the cluster name " + text.Short(name) + ", and " + sign
		}
	}
	return shared
}

// OtherUser says who uses one of the volumes, or may do so, and is not proven to be the selected cluster; or "".
func (s dataSelection) OtherUser(c volumeCluster) string {
	if server := lists.First(sets.List(c.Servers), s.Owners.Foreign); server != nil {
		return "volumes with that name are attached to server " + s.Servers[*server] + ", which may belong to another cluster"
	}
	switch {
	case s.AtHand.protectsAllVolumes():
		return "the cluster in your kubeconfig may use volumes with that name: " + s.AtHand.VolumesErr.Error()
	case slices.ContainsFunc(c.Volumes, s.AtHand.protectsVolume):
		return "the cluster in your kubeconfig uses volumes with that name"
	}
	return ""
}

// otherCluster says which cluster beside the selected one may have a name, or returns "". If no ID is selected, one
// cluster without a sign of life is taken for the selected one.
func (s dataSelection) otherCluster(name string, d projectData) string {
	ids := sets.New(s.UID)
	for m := range d.Marks() {
		if m.Name == name {
			ids.Insert(m.ID)
		}
	}
	for _, n := range s.Neighbours {
		if !n.mayHave(name, d) {
			continue
		}
		strangers := n.Servers().Union(n.Heirs).Difference(s.Owners.Own)
		if n.Unread || strangers.Len() > 0 {
			return "cluster " + text.Short(cmp.Or(n.UID, n.Selector().Name)) + " may be running with that name"
		}
		ids.Insert(n.UID)
	}
	switch ids.Delete(""); {
	case s.AtHand.Stays && ids.Has(s.AtHand.UID):
		return "the cluster in your kubeconfig has that name"
	case ids.Len() < 2:
		return ""
	case s.UID == "":
		return "several clusters have that name: choose one with --cluster-id"
	}
	return "cluster " + text.Short(sets.List(ids.Delete(s.UID))[0]) + " may have that name too"
}

// otherNodes says which strangers look like the nodes of a cluster that may have a name, or returns "". Such a cluster may
// have no load balancer, and no volume in use.
func (s dataSelection) otherNodes(name string, d projectData) string {
	var n neighbour
	if n.Members = s.WithPods.Difference(s.Owners.Own); !s.AtHand.Stays {
		n.Members = n.Members.Difference(s.AtHand.Nodes)
	}
	names := lists.Unique(lists.Map(n.Members.UnsortedList(), func(id string) string { return s.Servers[id] }))
	if slices.ContainsFunc(names, func(server string) bool { return strings.HasPrefix(server, name+"-") }) {
		n.Names = []string{name}
	}
	if len(names) == 0 || !n.mayHave(name, d) {
		return ""
	}
	return "server " + names[0] + " has a pod CIDR, so a cluster may be running with that name"
}
