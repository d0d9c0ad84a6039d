package leftovers

import (
	"cmp"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// Selector selects a cluster. Either field may be empty, not both.
type Selector struct {
	// UID identifies the cluster. It is the UID of the kube-system namespace.
	UID string
	// Name additionally selects the resources that have no cluster UID but have this --cluster-name.
	Name string
}

// Key returns the cluster's key in the map that Lives returns: the UID alone if there is one, or else the name.
func (s Selector) Key() Selector {
	if s.UID != "" {
		s.Name = ""
	}
	return s
}

// ownerInfo is the owner of a resource according to its tags, name and description: the cluster UIDs, the cluster name,
// and the Service as namespace/name.
type mark struct {
	uids          []string
	name, service string
}

// belongsTo reports whether the resource belongs to the cluster. The name is compared only if the resource has no UID.
func (m mark) belongsTo(cluster Selector) bool {
	if len(m.uids) > 0 {
		return cluster.UID != "" && slices.Contains(m.uids, cluster.UID)
	}
	return cluster.Name != "" && m.name == cluster.Name
}

// clusterUIDs returns the cluster UIDs in the tags or, if there are none, the UID in the description.
func identities(tags []string, description string) []string {
	uids := lists.Map(tags, func(tag string) string { return owner.TaggedCluster([]string{tag}) })
	uids = lists.Filter(uids, func(uid string) bool { return uid != "" })
	if uid := owner.DescribedCluster(description); uid != "" && len(uids) == 0 {
		uids = append(uids, uid)
	}
	return lists.Unique(uids)
}

func markOfBalancer(b *tree.Balancer) mark {
	return mark{uids: identities(b.Tags, b.Description), name: cmp.Or(owner.ClusterOfBalancerName(b.Name), describedMark(b.Description).name)}
}

// ownerFromDescription parses the owner of a resource from its description.
func describedMark(description string) mark {
	name, service := owner.ParseDescription(description)
	return mark{uids: identities(nil, description), name: name, service: service}
}

func markOfFloatingIP(f *tree.FloatingIP) mark {
	if !strings.HasPrefix(f.Description, owner.FloatingIPPrefix) {
		return mark{}
	}
	return describedMark(f.Description)
}

func markOfGroup(g *tree.SecurityGroup) mark {
	if !strings.HasPrefix(g.Name, owner.SecurityGroupPrefix) {
		return mark{}
	}
	return describedMark(g.Description)
}

// servicesOf returns the generated Service names in the tags or name of a resource. It omits legacy names, which contain
// no cluster name.
func servicesOf(tags []string, name string) []string {
	return slices.DeleteFunc(owner.ServicesOfPart(tags, name), func(service string) bool { return !strings.HasPrefix(service, owner.ServicePrefix) })
}

// adopters maps the generated name of a Service to the UID of the cluster that has adopted its load balancer. A name that
// occurs on two load balancers or in two clusters maps to nil. The floating IPs and security groups that
// kubernetes/cloud-provider-openstack created have no cluster UID, and belong to the adopting cluster.
type adopters map[string][]string

func findAdopters(balancers []tree.Balancer) adopters {
	h := adopters{}
	for _, b := range lists.Pointers(balancers) {
		if b.Provisioning == tree.Deleted {
			continue
		}
		uids := markOfBalancer(b).uids
		for _, name := range lists.Unique(append(servicesOf(b.Tags, ""), b.Name)) {
			if _, twice := h[name]; twice || len(uids) > 1 {
				h[name] = nil
			} else {
				h[name] = uids
			}
		}
	}
	return h
}

// withAdopter fills in a missing cluster UID with the UID of the cluster that owns the Service's load balancer.
func (a adopters) withAdopter(m mark) mark {
	if len(m.uids) == 0 && m.name != "" && m.service != "" {
		m.uids = a[owner.Cluster{Name: m.name}.BalancerName(serviceOf(m.service))]
	}
	return m
}

func serviceOf(text string) owner.Service {
	namespace, name, _ := strings.Cut(text, "/")
	return owner.Service{Namespace: namespace, Name: name}
}
