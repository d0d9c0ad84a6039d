package assign

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Objects are the cloud resources in which Orphans searches. Any list may be nil. Balancers may include their listeners
// and pools, which helps to identify a Service whose tag is missing from the load balancer.
type Objects struct {
	Balancers    []tree.Balancer
	FloatingIPs  []tree.FloatingIP
	Groups       []neutron.SecurityGroup
	Certificates []tree.Certificate
}

// These are the values of Orphan.Kind. They appear in metrics and JSON output.
const (
	OrphanBalancer = "load_balancer"
	// OrphanListeners stands for the tag, listeners and pools that a deleted Service left on a shared load balancer.
	OrphanListeners   = "listeners"
	OrphanFloatingIP  = "floating_ip"
	OrphanGroup       = "security_group"
	OrphanCertificate = "certificate"
)

// OrphanKinds are all kinds of Orphan.
var OrphanKinds = []string{OrphanBalancer, OrphanListeners, OrphanFloatingIP, OrphanGroup, OrphanCertificate}

// Orphan is a cloud resource of this cluster whose Service is deleted or no longer needs a load balancer.
type Orphan struct {
	Kind string
	// ID and Name identify the resource. Some kinds use them differently:
	//   - certificate: its reference, and the name of its Secret
	//   - listeners: the load balancer's ID, and the Service's tag
	//   - floating IP: its ID, and its address
	ID, Name string
	// Service is the namespace/name that is recorded on the resource. It may be truncated or empty.
	Service string
}

func (o Orphan) String() string {
	what := strings.NewReplacer("_ip", " IP", "_", " ").Replace(o.Kind) + " " + o.Name + " (" + o.ID + ")"
	if o.Kind == OrphanListeners {
		what = "listeners " + o.Name + " on load balancer " + o.ID
	}
	return what + " of Service " + cmp.Or(o.Service, "unknown")
}

// Orphans returns the resources of this cluster that certainly belong to no Service any more, sorted by kind, Service and
// ID.
//
// services must be all Services of the cluster, read after the resources. Otherwise the resources of a new Service would
// look like orphans.
func Orphans(cluster owner.Cluster, services []*v1.Service, in Objects) []Orphan {
	o := newOrphanSearch(cluster, services)
	for _, g := range in.Groups {
		service := owner.ServiceOfDescription(g.Description)
		if strings.HasPrefix(g.Name, owner.SecurityGroupPrefix) && cluster.Marked(nil, g.Description) && !o.services.Has(service) {
			o.add(OrphanGroup, g.ID, g.Name, service)
		}
	}
	for _, c := range in.Certificates {
		service := owner.ServiceOfCertificate(c.Name)
		used := o.services.Has(service) || o.requested[lastSegment(c.Ref)]
		if service != "" && cluster.IsTag(c.Owner) && !used {
			o.add(OrphanCertificate, c.Ref, c.Secret, service)
		}
	}
	publishedPorts := map[string]bool{}
	for _, f := range in.FloatingIPs {
		if f.PortID != "" && o.published[f.Address] {
			publishedPorts[f.PortID] = true
		}
	}
	usedPorts := map[string]bool{}
	for i := range in.Balancers {
		if b := &in.Balancers[i]; o.recordBalancerOrphans(b, publishedPorts[b.Public().PortID]) {
			usedPorts[b.Public().PortID] = b.Public().PortID != ""
		}
	}
	for _, f := range in.FloatingIPs {
		service := owner.ServiceOfDescription(f.Description)
		claimed := o.services.Has(service) || o.requested[f.Address] || o.published[f.Address]
		used := claimed || usedPorts[f.PortID]
		if strings.HasPrefix(f.Description, owner.FloatingIPPrefix) && cluster.Marked(nil, f.Description) && !used {
			o.add(OrphanFloatingIP, f.ID, f.Address, service)
		}
	}
	slices.SortFunc(o.found, func(a, b Orphan) int {
		return cmp.Or(slices.Index(OrphanKinds, a.Kind)-slices.Index(OrphanKinds, b.Kind), cmp.Compare(a.Service, b.Service), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Name, b.Name))
	})
	return o.found
}

// orphanSearch holds the state of one search: the resources that Services still use, and the orphans found so far.
type orphanSearch struct {
	cluster  owner.Cluster
	services owner.Services
	// requested has the load balancer IDs, certificate IDs and addresses that Services specify. published has the
	// addresses in their statuses.
	requested, published map[string]bool
	found                []Orphan
	// deletedServices has the namespace/name of each deleted Service that is known to have existed in this cluster.
	deletedServices map[string]bool
}

// Alive returns the Services whose cloud resources are not orphans: those that need a load balancer from this
// controller, or are still being cleaned up.
func Alive(cluster owner.Cluster, services []*v1.Service) owner.Services {
	return newOrphanSearch(cluster, services).services
}

func newOrphanSearch(cluster owner.Cluster, services []*v1.Service) *orphanSearch {
	o := &orphanSearch{cluster: cluster, requested: map[string]bool{}, published: map[string]bool{}, deletedServices: map[string]bool{}}
	var alive []owner.Service
	for _, s := range services {
		usesBalancer := s.Spec.Type == v1.ServiceTypeLoadBalancer || helpers.HasLBFinalizer(s)
		if s.Spec.LoadBalancerClass != nil || !usesBalancer {
			continue
		}
		alive = append(alive, spec.ServiceOf(s))
		o.requested[spec.BalancerID(s)] = true
		addAddressesOrCertificateIDs(o.requested, s.Spec.LoadBalancerIP)
		for key, value := range s.Annotations {
			refersToResources := strings.HasSuffix(key, "load-balancer-ip") || strings.Contains(key, "-container-ref")
			if strings.HasPrefix(key, spec.Prefix) && refersToResources {
				addAddressesOrCertificateIDs(o.requested, value)
			}
		}
		for _, ingress := range s.Status.LoadBalancer.Ingress {
			addAddressesOrCertificateIDs(o.published, cmp.Or(ingress.IP, s.Annotations[spec.LoadBalancerAddress]))
		}
	}
	o.services = cluster.NewServices(alive)
	return o
}

// addAddressesOrCertificateIDs adds comma-separated IP addresses or certificate references to a set. It converts an
// address to its canonical form, and a reference to its ID.
func addAddressesOrCertificateIDs(set map[string]bool, list string) {
	for value := range strings.SplitSeq(list, ",") {
		if address, err := netip.ParseAddr(strings.TrimSpace(value)); err == nil {
			value = address.Unmap().String()
		}
		set[lastSegment(value)] = true
	}
	delete(set, "")
}

func lastSegment(ref string) string {
	ref = strings.Trim(ref, "/ \t\n")
	return ref[strings.LastIndexByte(ref, '/')+1:]
}

func (o *orphanSearch) add(kind, id, name, service string) {
	o.found = append(o.found, Orphan{Kind: kind, ID: id, Name: name, Service: service})
	o.deletedServices[service] = true
}

// recordBalancerOrphans records a load balancer, or the listeners of deleted Services on it, as orphans. It reports
// whether the load balancer is still in use. published is true if a Service has the load balancer's floating IP in its
// status.
func (o *orphanSearch) recordBalancerOrphans(b *tree.Balancer, published bool) bool {
	if b.Provisioning == tree.Deleted || b.Provisioning == tree.PendingDelete {
		return false
	}
	hasClusterTag := o.cluster.Marked(b.Tags, b.Description)
	service := cmp.Or(owner.ServiceOfBalancerName(b.Name), owner.ServiceOfDescription(b.Description))
	ofAnotherCluster := !hasClusterTag && owner.MarkedCluster(b.Tags, b.Description) != ""
	if ofAnotherCluster || o.cluster.Awaits(b.Tags) {
		return true
	}
	staleTags, used := o.tagsOfDeletedServices(b, hasClusterTag)
	generated := service != "" || strings.HasPrefix(b.Name, owner.ServicePrefix) || owner.IsLegacyBalancerName(b.Name)
	// b's name or description identifies the Service for which b was created, even if other Services share b.
	ownerExists := o.services.HasBalancerName(b.Name) || o.services.Has(service)
	claimed := published || o.published[b.VIP.Address] || o.requested[b.ID]
	wanted := used || ownerExists || claimed
	if hasClusterTag && generated && !wanted {
		o.found = append(o.found, Orphan{Kind: OrphanBalancer, ID: b.ID, Name: b.Name, Service: service})
		return false
	}
	for _, tag := range staleTags {
		o.found = append(o.found, Orphan{Kind: OrphanListeners, ID: b.ID, Name: tag, Service: owner.ServiceOfBalancerName(tag)})
	}
	return true
}

// tagsOfDeletedServices returns the tags that deleted Services of this cluster left on b, and whether b is still in
// use.
//
// A Service's tag contains only the cluster name, which another cluster might share. So if b lacks the tag with this
// cluster's UID, a Service's tag is returned only if that Service is in o.deletedServices.
func (o *orphanSearch) tagsOfDeletedServices(b *tree.Balancer, hasClusterTag bool) (staleTags []string, used bool) {
	servicesOfChildren := b.ServicesOfParts()
	names := []string{o.cluster.Name}
	tags := lists.Unique(append(slices.Concat(servicesOfChildren...), b.Tags...))
	var repeated []string
	if hasClusterTag {
		described, _ := owner.ParseDescription(b.Description)
		names = append(names, owner.ClusterOfBalancerName(b.Name), described)
		repeated = owner.RepeatedTags(b.Name, tags, servicesOfChildren, names)
	}
	for _, tag := range tags {
		name := owner.ClusterOfBalancerName(tag)
		proven := hasClusterTag || o.deletedServices[owner.ServiceOfBalancerName(tag)]
		ours := name != "" && slices.Contains(names, name) && proven
		switch {
		case !strings.HasPrefix(tag, owner.ServicePrefix):
			marksAnotherCluster := owner.TaggedCluster([]string{tag}) != "" && !o.cluster.IsTag(tag)
			used = used || marksAnotherCluster
		case o.services.HasBalancerName(tag):
			used = true
		case ours || slices.Contains(repeated, tag):
			staleTags = append(staleTags, tag)
		default: // The tag belongs to another cluster, or is truncated.
			used = used || tag != b.Name
		}
	}
	return staleTags, used
}
