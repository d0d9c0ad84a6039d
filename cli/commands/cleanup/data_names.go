package cleanup

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/leftovers"
	"underlay/cli/locate"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// Cluster names are not unique. Data that matches only by name is deleted only if nothing suggests that a second
// cluster uses that name. This file looks for such evidence.

// neighbour is another cluster in the project, as seen from its load balancers, floating IPs and security groups.
type neighbour struct {
	leftovers.Cluster
	leftovers.Life
}

// findNeighbours returns all clusters in the project other than the one whose ID is except.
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

// serversWithPods returns the existing servers whose ports have an allowed address pair for a range of addresses, as
// the ports of nodes with pod routes do. A VPN server or a gateway has such a pair too. So if only one server on a
// network has one, it counts only if its range is inside clusterCIDRs or defaultPodCIDRs.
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

// mayUseName reports whether the neighbour's CSI driver may use name as its --cluster value. If the neighbour has
// volumes, their metadata decides. Otherwise the driver may use the cluster's name or the default name.
func (n neighbour) mayUseName(name string, d projectData) bool {
	own := lists.Filter(d.Volumes, func(v block.Volume) bool {
		ofDriver := ownerOfVolume(v).Name != "" && v.HandedOverTo() == ""
		hasID := n.UID != "" && v.ClusterID() == n.UID
		return ofDriver && (hasID || n.Servers().HasAny(attachedTo(v)...))
	})
	if len(own) > 0 {
		return slices.ContainsFunc(own, func(v block.Volume) bool { return ownerOfVolume(v).Name == name })
	}
	return name == locate.DefaultClusterName || slices.Contains(n.Names, name)
}

// sharedNames returns the selected names that a second cluster may also use. It maps each to the reason for keeping
// data that matches only by that name.
func (s dataSelection) sharedNames(d projectData) map[string]string {
	shared, groups := map[string]string{}, d.Clusters(s.Servers)
	for _, name := range s.Names {
		var volumes volumeCluster
		if found := lists.First(groups, func(c volumeCluster) bool { return c.Name == name }); found != nil {
			volumes = *found
		}
		if evidence := cmp.Or(s.DescribeOtherUser(volumes), s.describeOtherCluster(name, d), s.describeOtherNodes(name, d)); evidence != "" {
			shared[name] = "it matches only by the cluster name " + text.Short(name) + ", and " + evidence
		}
	}
	return shared
}

// DescribeOtherUser describes a server or cluster that may use one of the volumes, and is not proven to belong to the
// selected cluster. It returns "" if there is none.
func (s dataSelection) DescribeOtherUser(c volumeCluster) string {
	if server := lists.First(sets.List(c.Servers), s.Owners.Foreign); server != nil {
		return "volumes with that name are attached to server " + s.Servers[*server] + ", which may belong to another cluster"
	}
	switch {
	case s.KubeCluster.protectsAllVolumes():
		return "the cluster in your kubeconfig may use volumes with that name: " + s.KubeCluster.VolumesErr.Error()
	case slices.ContainsFunc(c.Volumes, s.KubeCluster.protectsVolume):
		return "the cluster in your kubeconfig uses volumes with that name"
	}
	return ""
}

// describeOtherCluster describes a cluster other than the selected one that may use the name, or returns "". Without
// --cluster-id, it assumes that a single cluster that does not appear to be running is the selected one.
func (s dataSelection) describeOtherCluster(name string, d projectData) string {
	ids := sets.New(s.UID)
	for owner := range d.DataOwners() {
		if owner.Name == name {
			ids.Insert(owner.ID)
		}
	}
	for _, n := range s.Neighbours {
		if !n.mayUseName(name, d) {
			continue
		}
		otherServers := n.Servers().Union(n.Heirs).Difference(s.Owners.Own)
		if n.Unread || otherServers.Len() > 0 {
			return "cluster " + text.Short(cmp.Or(n.UID, n.Selector().Name)) + " may be running with that name"
		}
		ids.Insert(n.UID)
	}
	switch ids.Delete(""); {
	case s.KubeCluster.Protected && ids.Has(s.KubeCluster.UID):
		return "the cluster in your kubeconfig has that name"
	case ids.Len() < 2:
		return ""
	case s.UID == "":
		return "several clusters have that name: choose one with --cluster-id"
	}
	return "cluster " + text.Short(sets.List(ids.Delete(s.UID))[0]) + " may have that name too"
}

// describeOtherNodes returns evidence that another cluster may use the given cluster name, or "". The evidence is a
// server that has a pod CIDR and looks like a node of another cluster. This detects a running cluster even if it has
// no load balancer and no attached volume.
func (s dataSelection) describeOtherNodes(name string, d projectData) string {
	var n neighbour
	if n.Members = s.ServersWithPods.Difference(s.Owners.Own); !s.KubeCluster.Protected {
		n.Members = n.Members.Difference(s.KubeCluster.Nodes)
	}
	names := lists.Unique(lists.Map(n.Members.UnsortedList(), func(id string) string { return s.Servers[id] }))
	if slices.ContainsFunc(names, func(server string) bool { return strings.HasPrefix(server, name+"-") }) {
		n.Names = []string{name}
	}
	if len(names) == 0 || !n.mayUseName(name, d) {
		return ""
	}
	return "server " + names[0] + " has a pod CIDR, so a cluster may be running with that name"
}
