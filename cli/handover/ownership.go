package handover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/volumes/block"
)

// The checks in this file guard against taking the resources of a cluster that the operator does not mean, but that
// matches the request too. They apply even with Request.Revoked, because revoking the old cluster's credentials does
// not affect any other cluster in the project.

// hasNode reports whether the server is a node of the cluster. c is nil for an old cluster whose API server is not
// available, and the result is then false.
func (c *Cluster) hasNode(serverID string) bool {
	if c == nil {
		return false
	}
	for _, node := range c.Nodes {
		if strings.HasSuffix(node.Spec.ProviderID, "/"+serverID) {
			return true
		}
	}
	return false
}

// findNonNodeServer returns the ID of a server that has a matching port and is not a node of the new or the old
// cluster, or "". Without access to the old cluster's API server, its nodes are unknown, so the result may be one of
// its servers.
func (p *planner) findNonNodeServer(matches func(*neutron.Port) bool) string {
	for _, port := range lists.Pointers(p.Ports) {
		if !port.OfServer() || !matches(port) {
			continue
		}
		if !p.New.hasNode(port.DeviceID) && !p.Old.hasNode(port.DeviceID) {
			return port.DeviceID
		}
	}
	return ""
}

// findNonNodeMember returns the ID of a server that is a member of one of the load balancers and is not a known node of
// either cluster, or "".
func (p *planner) findNonNodeMember(balancers ...*tree.Balancer) string {
	members := map[neutron.FixedIP]bool{}
	for _, b := range balancers {
		for _, pool := range b.AllPools() {
			for _, m := range pool.Members {
				members[neutron.FixedIP{SubnetID: cmp.Or(ptr.Deref(m.SubnetID, ""), b.VIP.SubnetID), Address: m.Address}] = true
			}
		}
	}
	return p.findNonNodeServer(func(port *neutron.Port) bool {
		return slices.ContainsFunc(port.FixedIPs, func(ip neutron.FixedIP) bool { return members[ip] })
	})
}

// findNonNodeServerWithVolume looks for a server that is attached to a volume of one of the given clusters, but is not
// a known node of the old or the new cluster. It returns the server's ID, or "". An attachment can outlive its server,
// so a server normally counts only if it still has a port. If no ports could be listed, the attachment alone is taken
// as proof that the server exists.
func (p *planner) findNonNodeServerWithVolume(clusters ...string) string {
	attached := map[string]bool{}
	for _, v := range p.Volumes {
		if !slices.Contains(clusters, v.Metadata[block.MetadataCluster]) && !slices.Contains(clusters, v.ClusterID()) {
			continue
		}
		for _, a := range v.Attachments {
			if len(p.Ports) == 0 && !p.New.hasNode(a.ServerID) {
				return a.ServerID
			}
			attached[a.ServerID] = true
		}
	}
	return p.findNonNodeServer(func(port *neutron.Port) bool { return attached[port.DeviceID] })
}

// findOldClusterActivity returns the reason to assume that the old cluster can still change cloud resources: its API
// server responds, or one of its servers exists. It returns "" if there is no such reason, or if the cluster's
// credentials were revoked.
func (p *planner) findOldClusterActivity(transfers []*balancerTransfer) string {
	switch {
	case p.Revoked:
		return ""
	case p.Old != nil:
		return "the old cluster runs"
	}
	balancers := lists.Map(transfers, func(t *balancerTransfer) *tree.Balancer { return t.Balancer })
	if server := cmp.Or(p.findNonNodeMember(balancers...), p.findNonNodeServerWithVolume(p.oldIdentifiers()...)); server != "" {
		return "server " + server + " of the old cluster, or of another with its name, still exists"
	}
	return ""
}

// otherClusterIDs returns the IDs of the clusters that own a load balancer for which matches is true. It leaves out the
// old and the new cluster.
func (p *planner) otherClusterIDs(matches func(*tree.Balancer) bool) (ids []string) {
	for _, b := range lists.Filter(p.Balancers, matches) {
		id := clusterIDOf(b)
		if id != "" && !p.identifiesOldCluster(id) && !p.New.Marked(b.Tags, b.Description) {
			ids = append(ids, id)
		}
	}
	return lists.Unique(ids)
}

func isUUID(name string) bool {
	_, ok := config.ParseUUID(name)
	return ok
}

// hasOldNameButNotID reports whether a load balancer has the old cluster's name, but is not marked with the ID of the
// old or the new cluster.
func (p *planner) hasOldNameButNotID(b *tree.Balancer) bool {
	return p.identifiesOldCluster(clusterNameOf(b)) && !p.identifiesOldCluster(clusterIDOf(b)) && !p.New.Marked(b.Tags, b.Description)
}

// findNameConflict returns a description of the evidence that a cluster other than the old one may have this name, or
// "" if there is none.
func (p *planner) findNameConflict(name string) string {
	if isUUID(name) {
		return ""
	}
	named := lists.Filter(p.Balancers, func(b *tree.Balancer) bool { return p.hasOldNameButNotID(b) && clusterNameOf(b) == name })
	if server := cmp.Or(p.findNonNodeServerWithVolume(name), p.findNonNodeMember(named...)); server != "" {
		return fmt.Sprintf("server %s of a cluster named %s still exists", server, text.Short(name))
	}
	ids := p.otherClusterIDs(func(b *tree.Balancer) bool { return clusterNameOf(b) == name })
	for _, v := range p.Volumes {
		id := v.ClusterID()
		third := id != "" && id != p.New.UID && !p.identifiesOldCluster(id)
		if third && v.Metadata[block.MetadataCluster] == name {
			ids = lists.Unique(append(ids, id))
		}
	}
	mayBeOld := len(ids) == 1 && !slices.ContainsFunc(p.From, isUUID)
	if len(ids) == 0 || mayBeOld {
		return ""
	}
	return fmt.Sprintf("more than one cluster is named %s, such as %s", text.Short(name), text.Short(ids[0]))
}

// checkVolumeOwner adds a note if a volume was selected only by a cluster name that another cluster may have too. In
// that case it also returns a refusal, unless the operator has named the volume or its PVC.
func (p *planner) checkVolumeOwner(vol *volumeState, m *Move) string {
	conflict, volume := p.nameConflicts[vol.Metadata[block.MetadataCluster]], Object{Kind: Volume, Name: vol.ID}
	if conflict == "" || vol.oldPV != nil || p.identifiesOldCluster(vol.ClusterID()) {
		return ""
	}
	m.note("%s. Names are not unique, so this volume may be that of another cluster", conflict)
	if p.isNamed(vol.claim) || p.isNamed(volume) {
		return ""
	}
	return fmt.Sprintf("its owner is known only by name. If it is the old cluster's, name %s", volume)
}

// checkBalancerOwner guards against taking the load balancer of another running cluster. That is suspected if a member
// of the load balancer is an existing server, but not a known node. The suspicion alone only adds a note to m. With
// further evidence the function returns a refusal, unless the operator has named the load balancer's first Service.
func (p *planner) checkBalancerOwner(t *balancerTransfer, all []*balancerTransfer, m *Move) string {
	server, knownOnlyByName := p.findNonNodeMember(t.Balancer), clusterIDOf(t.Balancer) == ""
	ownerProven := p.Old != nil && (!knownOnlyByName || p.Old.usesBalancer(t.ID))
	if server == "" || ownerProven {
		return ""
	}
	similarClusters := p.otherClusterIDs(func(b *tree.Balancer) bool {
		return clusterNameOf(b) == clusterNameOf(t.Balancer) || t.services[0].MatchesBalancerName(b.Name)
	})
	hasNoUnknownMember := func(other *balancerTransfer) bool { return p.findNonNodeMember(other.Balancer) == "" }
	why := fmt.Sprintf("its member, server %s, still exists, so its cluster may not be lost", server)
	switch {
	case p.Old != nil:
		why = fmt.Sprintf("its owner is known only by name, and its member, server %s, is a node of neither cluster", server)
	case len(similarClusters) > 0:
		why += ". You may mean cluster " + text.Short(strings.Join(similarClusters, " or "))
	case knownOnlyByName && slices.ContainsFunc(all, hasNoUnknownMember):
		why += ". Names are not unique, and other load balancers of the old cluster have no such member"
	default:
		m.note("%s", why)
		return ""
	}
	return p.refuseUnlessNamed(m.To[0], m, why, "Check --from")
}

// directionWarnings warns that the operator may have swapped the kubeconfig contexts of the two clusters, if the new
// cluster is older than the old one. The handover still goes ahead, because a rollback also moves resources to the
// older cluster.
func (p *planner) directionWarnings() []string {
	newCreated, oldCreated := p.New.creationTime(), p.Old.creationTime()
	if newCreated.IsZero() || !newCreated.Before(oldCreated) {
		return nil
	}
	const minutes = "2006-01-02 15:04"
	return []string{fmt.Sprintf("The destination cluster is older (created %s UTC) than the source cluster (%s). Unless you are rolling back, the contexts are swapped.",
		newCreated.Format(minutes), oldCreated.Format(minutes))}
}

// creationTime returns when the cluster's namespace kube-system was created. It returns the zero time if c is nil,
// which means that the cluster's API server is not available.
func (c *Cluster) creationTime() time.Time {
	if c == nil || c.Namespaces[metav1.NamespaceSystem] == nil {
		return time.Time{}
	}
	return c.Namespaces[metav1.NamespaceSystem].CreationTimestamp.UTC()
}
