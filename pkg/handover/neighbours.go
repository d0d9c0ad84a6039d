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
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/volumes/block"
)

// This file doubts that the request names the cluster that the operator means. Request.Revoked removes no such doubt:
// the credentials that were revoked are not a neighbour's.

// hasNode reports whether a server is a node of the cluster. A cluster that is lost (nil) has none.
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

// strangeServer returns a server with a matching port that is a node of neither cluster, or "".
func (p *planner) strangeServer(matches func(*tree.Port) bool) string {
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

// serverBehind returns a strange server that is a member of one of the load balancers, or "".
func (p *planner) serverBehind(balancers ...*tree.Balancer) string {
	members := map[tree.FixedIP]bool{}
	for _, b := range balancers {
		for _, pool := range b.AllPools() {
			for _, m := range pool.Members {
				members[tree.FixedIP{SubnetID: cmp.Or(ptr.Deref(m.SubnetID, ""), b.VIP.SubnetID), Address: m.Address}] = true
			}
		}
	}
	return p.strangeServer(func(port *tree.Port) bool {
		return slices.ContainsFunc(port.FixedIPs, func(ip tree.FixedIP) bool { return members[ip] })
	})
}

// serverWithVolume returns a strange server that has a volume of one of the named clusters, or "". Where no port can be
// listed, an attachment is taken as proof that its server exists.
func (p *planner) serverWithVolume(clusters ...string) string {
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
	return p.strangeServer(func(port *tree.Port) bool { return attached[port.DeviceID] })
}

// signOfLife returns why the old cluster may still reach the cloud: it answers, or one of its servers exists.
func (p *planner) signOfLife(transfers []*balancerTransfer) string {
	switch {
	case p.Revoked:
		return ""
	case p.Old != nil:
		return "the old cluster runs"
	}
	balancers := lists.Map(transfers, func(t *balancerTransfer) *tree.Balancer { return t.Balancer })
	if server := cmp.Or(p.serverBehind(balancers...), p.serverWithVolume(p.oldNames()...)); server != "" {
		return "server " + server + " of the old cluster, or of another with its name, still exists"
	}
	return ""
}

// thirdClusters returns the IDs of the clusters, beside the old and the new one, that have a matching load balancer.
func (p *planner) thirdClusters(matches func(*tree.Balancer) bool) (ids []string) {
	for _, b := range lists.Filter(p.Balancers, matches) {
		id := identityOf(b)
		if id != "" && !p.isOld(id) && !p.New.Marked(b.Tags, b.Description) {
			ids = append(ids, id)
		}
	}
	return lists.Unique(ids)
}

func isID(name string) bool {
	_, ok := config.ParseUUID(name)
	return ok
}

// isNamesake reports whether a load balancer has the old cluster's name, and the ID of neither cluster.
func (p *planner) isNamesake(b *tree.Balancer) bool {
	return p.isOld(clusterNameOf(b)) && !p.isOld(identityOf(b)) && !p.New.Marked(b.Tags, b.Description)
}

// namesake returns what shows that a cluster other than the lost one may have a name, or "".
func (p *planner) namesake(name string) string {
	if isID(name) {
		return ""
	}
	named := lists.Filter(p.Balancers, func(b *tree.Balancer) bool { return p.isNamesake(b) && clusterNameOf(b) == name })
	if server := cmp.Or(p.serverWithVolume(name), p.serverBehind(named...)); server != "" {
		return fmt.Sprintf("server %s of a cluster named %s still exists", server, text.Short(name))
	}
	ids := p.thirdClusters(func(b *tree.Balancer) bool { return clusterNameOf(b) == name })
	for _, v := range p.Volumes {
		id := v.ClusterID()
		third := id != "" && id != p.New.UID && !p.isOld(id)
		if third && v.Metadata[block.MetadataCluster] == name {
			ids = lists.Unique(append(ids, id))
		}
	}
	mayBeOld := len(ids) == 1 && !slices.ContainsFunc(p.From, isID)
	if len(ids) == 0 || mayBeOld {
		return ""
	}
	return fmt.Sprintf("more than one cluster is named %s, such as %s", text.Short(name), text.Short(ids[0]))
}

// judgeVolumeOwner notes that a volume may be a neighbour's. It returns a refusal unless the volume is named.
func (p *planner) judgeVolumeOwner(vol *volumeState, m *Move) string {
	sign, volume := p.namesakes[vol.Metadata[block.MetadataCluster]], Object{Kind: Volume, Name: vol.ID}
	if sign == "" || vol.oldPV != nil || p.isOld(vol.ClusterID()) {
		return ""
	}
	m.note("%s. Names are not unique, so this volume may be that of another cluster", sign)
	if p.names(vol.claim) || p.names(volume) {
		return ""
	}
	return fmt.Sprintf("its owner is known only by name. If it is the old cluster's, name %s", volume)
}

// judgeBalancerOwner notes that a load balancer serves servers which the request does not account for. It returns a
// refusal if the operator may have meant another cluster, unless a Service on the load balancer is named.
func (p *planner) judgeBalancerOwner(t *balancerTransfer, all []*balancerTransfer, m *Move) string {
	server, byName := p.serverBehind(t.Balancer), identityOf(t.Balancer) == ""
	proven := p.Old != nil && (!byName || p.Old.usesBalancer(t.ID))
	if server == "" || proven {
		return ""
	}
	rivals := p.thirdClusters(func(b *tree.Balancer) bool {
		return clusterNameOf(b) == clusterNameOf(t.Balancer) || t.services[0].MatchesBalancerName(b.Name)
	})
	isDead := func(other *balancerTransfer) bool { return p.serverBehind(other.Balancer) == "" }
	why := fmt.Sprintf("its member, server %s, still exists, so its cluster may not be lost", server)
	switch {
	case p.Old != nil:
		why = fmt.Sprintf("its owner is known only by name, and its member, server %s, is a node of neither cluster", server)
	case len(rivals) > 0:
		why += ". You may mean cluster " + text.Short(strings.Join(rivals, " or "))
	case byName && slices.ContainsFunc(all, isDead):
		why += ". Names are not unique, and other load balancers of the old cluster have no such member"
	default:
		m.note("%s", why)
		return ""
	}
	return p.unlessNamed(m.To[0], m, why, "Check --from")
}

// directionWarnings says that the contexts may be swapped. That is no refusal: the way back has the same direction.
func (p *planner) directionWarnings() []string {
	here, there := p.New.created(), p.Old.created()
	if here.IsZero() || !here.Before(there) {
		return nil
	}
	const minutes = "2006-01-02 15:04"
	return []string{fmt.Sprintf("The destination cluster is older (created %s UTC) than the source cluster (%s). Unless you are rolling back, the contexts are swapped.",
		here.Format(minutes), there.Format(minutes))}
}

// created is zero for a cluster that is lost (nil).
func (c *Cluster) created() time.Time {
	if c == nil || c.Namespaces[metav1.NamespaceSystem] == nil {
		return time.Time{}
	}
	return c.Namespaces[metav1.NamespaceSystem].CreationTimestamp.UTC()
}
