package leftovers

import (
	"cmp"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// Selector selects a cluster. At least one field must be set.
type Selector struct {
	// UID identifies the cluster. It is the UID of the kube-system namespace.
	UID string
	// Name is a --cluster-name value. If it is set, resources with this cluster name and no cluster UID are selected.
	Name string
}

// Key returns the selector as a key of the map that Lives returns. The key has only the UID or, if there is no UID,
// only the name.
func (s Selector) Key() Selector {
	if s.UID != "" {
		s.Name = ""
	}
	return s
}

// ownerInfo is the owner of a resource according to its tags, name and description: the cluster UIDs, the cluster name,
// and the Service as namespace/name.
type ownerInfo struct {
	uids                 []string
	clusterName, service string
}

// belongsTo reports whether the resource belongs to the cluster. The name is compared only if the resource has no UID.
func (info ownerInfo) belongsTo(cluster Selector) bool {
	if len(info.uids) > 0 {
		return cluster.UID != "" && slices.Contains(info.uids, cluster.UID)
	}
	return cluster.Name != "" && info.clusterName == cluster.Name
}

// clusterUIDsOf returns the cluster UIDs in the tags or, if there are none, the UID in the description.
func clusterUIDsOf(tags []string, description string) []string {
	uids := lists.Map(tags, func(tag string) string { return owner.TaggedCluster([]string{tag}) })
	uids = lists.Filter(uids, func(uid string) bool { return uid != "" })
	if uid := owner.DescribedCluster(description); uid != "" && len(uids) == 0 {
		uids = append(uids, uid)
	}
	return lists.Unique(uids)
}

func ownerOfBalancer(b *tree.Balancer) ownerInfo {
	return ownerInfo{uids: clusterUIDsOf(b.Tags, b.Description), clusterName: cmp.Or(owner.ClusterOfBalancerName(b.Name), ownerFromDescription(b.Description).clusterName)}
}

func ownerFromDescription(description string) ownerInfo {
	name, service := owner.ParseDescription(description)
	return ownerInfo{uids: clusterUIDsOf(nil, description), clusterName: name, service: service}
}

func ownerOfFloatingIP(f *tree.FloatingIP) ownerInfo {
	if !strings.HasPrefix(f.Description, owner.FloatingIPPrefix) {
		return ownerInfo{}
	}
	return ownerFromDescription(f.Description)
}

func ownerOfSecurityGroup(g *neutron.SecurityGroup) ownerInfo {
	if !strings.HasPrefix(g.Name, owner.SecurityGroupPrefix) {
		return ownerInfo{}
	}
	return ownerFromDescription(g.Description)
}

// serviceTagsOf returns the Service tags (kube_service_<cluster>_<namespace>_<name>) of a resource. If the resource has
// no such tag, the Service tag is derived from its name.
func serviceTagsOf(tags []string, name string) []string {
	return slices.DeleteFunc(owner.ServicesOfPart(tags, name), func(service string) bool { return !strings.HasPrefix(service, owner.ServicePrefix) })
}

// clusterUIDsByService finds the cluster of floating IPs and security groups that cloud-provider-openstack created
// without a cluster UID. It maps a Service's kube_service_* tag to the cluster UID on that Service's load balancer. The
// value is nil if the UID is ambiguous: several load balancers have the tag, or the load balancer has several UIDs.
type clusterUIDsByService map[string][]string

func indexClusterUIDs(balancers []tree.Balancer) clusterUIDsByService {
	result := clusterUIDsByService{}
	for _, b := range lists.Pointers(balancers) {
		if b.Provisioning == tree.Deleted {
			continue
		}
		uids := ownerOfBalancer(b).uids
		for _, name := range lists.Unique(append(serviceTagsOf(b.Tags, ""), b.Name)) {
			if _, twice := result[name]; twice || len(uids) > 1 {
				result[name] = nil
			} else {
				result[name] = uids
			}
		}
	}
	return result
}

// withClusterUID fills in a missing cluster UID from the load balancer of the same Service.
func (a clusterUIDsByService) withClusterUID(info ownerInfo) ownerInfo {
	if len(info.uids) == 0 && info.clusterName != "" && info.service != "" {
		info.uids = a[owner.Cluster{Name: info.clusterName}.BalancerName(parseServiceName(info.service))]
	}
	return info
}

func parseServiceName(text string) owner.Service {
	namespace, name, _ := strings.Cut(text, "/")
	return owner.Service{Namespace: namespace, Name: name}
}
