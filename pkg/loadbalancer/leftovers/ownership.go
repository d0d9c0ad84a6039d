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
	// UID is the identity: the UID of the kube-system namespace.
	UID string
	// Name also selects objects without an identity that are named after this --cluster-name.
	Name string
}

// Key returns the selector by which Lives knows the cluster: the ID alone, if there is one.
func (s Selector) Key() Selector {
	if s.UID != "" {
		s.Name = ""
	}
	return s
}

// mark is the owner of an object by its tags, name and description: cluster UIDs, the
// cluster's name, and the Service as namespace/name.
type mark struct {
	uids          []string
	name, service string
}

// belongsTo reports whether the object is that cluster's.
func (m mark) belongsTo(cluster Selector) bool {
	if len(m.uids) > 0 {
		return cluster.UID != "" && slices.Contains(m.uids, cluster.UID)
	}
	return cluster.Name != "" && m.name == cluster.Name
}

// identities are the clusters in tags, else in the description.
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

// describedMark returns the mark in a description.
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

// servicesOf is owner.ServicesOfPart without legacy names, which name no cluster.
func servicesOf(tags []string, name string) []string {
	return slices.DeleteFunc(owner.ServicesOfPart(tags, name), func(service string) bool { return !strings.HasPrefix(service, owner.ServicePrefix) })
}

// adopters are the clusters that adopted load balancers, by Service name; a name that two load balancers or two
// clusters have maps to none. The related objects that kubernetes/cloud-provider-openstack created carry no identity,
// and belong to the adopter.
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

// withAdopter adds to a mark without identity the identity of the cluster that owns the Service's load balancer.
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
