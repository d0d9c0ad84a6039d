// Package owner determines who owns a cloud object. It builds and parses the names, tags and descriptions with which a
// cluster marks the objects that it creates.
//
// A cluster is identified by the UID of its kube-system namespace: it is unique, never changes, and survives a new
// --cluster-name. Names are for people, and match those of kubernetes/cloud-provider-openstack, so that a cluster can
// migrate in either direction; names alone never prove ownership.
//
// A process that may not read that UID marks its objects with the UID of the Service default/kubernetes instead. That
// mark only ever proves that an object is ours. A process that does not recognize the UID treats the object as
// unmarked, because that Service can be deleted and Kubernetes then recreates it with a new UID.
package owner

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	// MaxName is the maximum length of a name, description or tag in Octavia and Neutron.
	MaxName = 255
	// ServicePrefix is the prefix of the name of every load balancer created for a Service, and of the tag of every
	// Service on a load balancer.
	ServicePrefix = "kube_service_"
	// FloatingIPPrefix is the prefix of the description of every floating IP created for a Service. A floating IP
	// without it is never deleted.
	FloatingIPPrefix = "Floating IP for Kubernetes external service "
	// KeptPrefix is the prefix of the description of a floating IP that was kept when its Service was deleted. It
	// belongs to the project: the next Service with the same name reuses it, and it is never deleted.
	KeptPrefix = "Floating IP kept for Kubernetes external service "
	// SecurityGroupPrefix is the prefix of the name of every managed security group.
	SecurityGroupPrefix = "lb-sg-"
	// groupPrefix and groupEnd frame the Service in the description of a security group.
	groupPrefix = "Security Group for "
	groupEnd    = " Service LoadBalancer in cluster "

	// UnwatchedTag marks a load balancer whose untagged pools come from another controller, even if its description has
	// a cluster's mark. The controller only reads the tag. Releases up to 0.8.0 wrote it, and the advice of the event
	// LoadBalancerNameTaken tells operators to set it.
	UnwatchedTag = "underlay_unwatched"
	// FollowsPodsTag marks a pool of the provider ovn whose members are only the nodes with a pod, while its Service has
	// externalTrafficPolicy=Local.
	FollowsPodsTag = "underlay_follows_pods"

	clusterTagPrefix = "underlay_cluster_"
	aliasTagPrefix   = "underlay_kubernetes_"
)

// Cluster is the identity of one Kubernetes cluster.
type Cluster struct {
	// Name is --cluster-name: a part of names, not of identity.
	Name string
	// UID is the UID of the kube-system namespace, "" where it is not known.
	UID string
	// Alias is the UID of the Service default/kubernetes. It marks objects that are created while UID is unknown.
	Alias string
}

// Service has the fields of a Service that names are built from.
type Service struct{ Namespace, Name, UID string }

// String is namespace/name.
func (s Service) String() string { return s.Namespace + "/" + s.Name }

// Tag marks an object as this cluster's, where the API has tags.
func (c Cluster) Tag() string {
	if c.UID == "" && c.Alias != "" {
		return aliasTagPrefix + c.Alias
	}
	return clusterTagPrefix + c.UID
}

// IsTag reports whether the tag is one that this cluster writes, or wrote before it knew its UID.
func (c Cluster) IsTag(tag string) bool {
	return c.UID != "" && tag == clusterTagPrefix+c.UID || c.Alias != "" && tag == aliasTagPrefix+c.Alias
}

// Marked reports whether tags or description mark an object as this cluster's.
func (c Cluster) Marked(tags []string, description string) bool {
	if uid := MarkedCluster(tags, description); uid != "" {
		return uid == c.UID || c.Awaits(tags)
	}
	return slices.ContainsFunc(tags, c.IsTag) || c.Alias != "" && strings.Contains(description, "["+aliasTagPrefix+c.Alias+"]")
}

// TaggedCluster returns the cluster UID in an object's tags, or "" if there is none.
func TaggedCluster(tags []string) string {
	for _, tag := range tags {
		if uid, ok := strings.CutPrefix(tag, clusterTagPrefix); ok {
			return uid
		}
	}
	return ""
}

// MarkedCluster returns the cluster UID in an object's tags or, failing that, in its description; "" if neither has
// one.
func MarkedCluster(tags []string, description string) string {
	return cmp.Or(TaggedCluster(tags), DescribedCluster(description))
}

// BalancerName names the load balancer of a Service; the same text is the tag
// of that Service on a load balancer that it uses.
func (c Cluster) BalancerName(s Service) string {
	return TruncateName(fmt.Sprintf("%s%s_%s_%s", ServicePrefix, c.Name, s.Namespace, s.Name))
}

// MatchesBalancerName reports whether a name is one that BalancerName gives in this cluster.
// Neither a namespace nor a Service has an underscore in its name.
func (c Cluster) MatchesBalancerName(name string) bool {
	rest, ok := strings.CutPrefix(name, ServicePrefix+c.Name+"_")
	return ok && strings.Count(rest, "_") == 1
}

// MatchesBalancerName reports whether a name is one that BalancerName returns for the Service, under any cluster name.
func (s Service) MatchesBalancerName(name string) bool {
	return strings.HasPrefix(name, ServicePrefix) && strings.HasSuffix(name, "_"+s.Namespace+"_"+s.Name)
}

var balancerName = regexp.MustCompile(`^` + ServicePrefix + `(.+)_[^_]+_[^_]+$`)

// ClusterOfBalancerName returns the cluster name in a load balancer's name; "" if it has none or was truncated.
func ClusterOfBalancerName(balancer string) string {
	match := balancerName.FindStringSubmatch(balancer)
	if match == nil || len(balancer) >= MaxName {
		return ""
	}
	return match[1]
}

// LegacyBalancerName is the name that Kubernetes gave before names carried the
// cluster: "a" and the Service's UID without dashes, 32 characters in all.
func LegacyBalancerName(s Service) string {
	name := "a" + strings.ReplaceAll(s.UID, "-", "")
	return name[:min(len(name), 32)]
}

var legacyBalancerName = regexp.MustCompile(`^a[0-9a-f]{31}$`)

// IsLegacyBalancerName reports whether the name has the format of LegacyBalancerName.
func IsLegacyBalancerName(name string) bool { return legacyBalancerName.MatchString(name) }

// PartName names the part of a load balancer that serves one port: kind is
// "listener", "pool" or "monitor", index the port's place in the Service.
func PartName(kind string, index int, balancer string) string {
	return TruncateName(fmt.Sprintf("%s_%d_%s", kind, index, balancer))
}

// The name of a part in this project and in kubernetes/cloud-provider-openstack: kind, index, and the name of the load
// balancer. The former in-tree provider swapped the last two (legacy-cloud-providers, openstack_loadbalancer.go).
var (
	partName    = regexp.MustCompile(`^(?:listener|pool|monitor)_\d+_(.+)$`)
	oldPartName = regexp.MustCompile(`^(?:listener|pool|monitor)_(a[0-9a-f]{31})_\d+$`)
)

// BalancerOfPartName returns the load balancer name in a part's name; "" if it has none or was truncated.
func BalancerOfPartName(name string) string {
	if len(name) >= MaxName {
		return ""
	}
	for _, notation := range []*regexp.Regexp{oldPartName, partName} {
		if match := notation.FindStringSubmatch(name); match != nil {
			return match[1]
		}
	}
	return ""
}

// ServicesOfPart returns the load balancer names of the Services that a listener or pool serves: those
// in its tags or, without such tags, the one in its name. A tag counts if it begins with ServicePrefix or
// is one of otherNames.
func ServicesOfPart(tags []string, name string, otherNames ...string) []string {
	var services []string
	for _, tag := range tags {
		if strings.HasPrefix(tag, ServicePrefix) || slices.Contains(otherNames, tag) {
			services = append(services, tag)
		}
	}
	if len(services) > 0 {
		return services
	}
	if balancer := BalancerOfPartName(name); balancer != "" {
		return []string{balancer}
	}
	return nil
}

var oldPoolName = regexp.MustCompile(`^(?:TCP|UDP|SCTP|HTTP|HTTPS|TERMINATED_HTTPS)_\d+_pool$`)

// IsLegacyPoolName reports whether the name is one that older releases of kubernetes/cloud-provider-openstack gave
// pools. Such a name does not identify the owner.
func IsLegacyPoolName(name string) bool { return oldPoolName.MatchString(name) }

// SecurityGroupName names the managed security group of a Service.
func SecurityGroupName(s Service) string {
	return TruncateName(fmt.Sprintf("%s%s-%s-%s", SecurityGroupPrefix, s.UID, s.Namespace, s.Name))
}

// BalancerDescription describes a load balancer to people, and carries the
// identity where the API has no tags.
func (c Cluster) BalancerDescription(s Service) string {
	return c.describe(createdPrefix, s)
}

// FloatingIPDescription describes a floating IP and carries its owner: Neutron accepts a description when a floating IP
// is created, but no tags.
func (c Cluster) FloatingIPDescription(s Service) string {
	return c.describe(FloatingIPPrefix, s)
}

// CreatedFloatingIP reports whether a floating IP with this description was created for the Service of this cluster,
// whatever the cluster's name was then.
func (c Cluster) CreatedFloatingIP(s Service, description string) bool {
	return c.described(FloatingIPPrefix, s, description)
}

// KeptFloatingIPDescription describes a floating IP that the Service keeps.
func (c Cluster) KeptFloatingIPDescription(s Service) string {
	return c.describe(KeptPrefix, s)
}

// KeptFloatingIP reports whether a floating IP with this description was kept for the
// Service of this cluster, whatever the cluster's name was then.
func (c Cluster) KeptFloatingIP(s Service, description string) bool {
	return c.described(KeptPrefix, s, description)
}

// IsForeignFloatingIP reports whether the description shows that the floating IP was created or kept for another
// Service or by another cluster. A cluster with the same name that writes no marks, such as one that runs
// kubernetes/cloud-provider-openstack, cannot be distinguished from this one.
func (c Cluster) IsForeignFloatingIP(s Service, description string) bool {
	for _, prefix := range []string{FloatingIPPrefix, KeptPrefix} {
		if rest, ok := strings.CutPrefix(description, prefix); ok {
			uid := DescribedCluster(rest)
			return !s.isPrefixOf(rest) || uid != "" && uid != c.UID
		}
	}
	return false
}

func (c Cluster) described(prefix string, s Service, description string) bool {
	rest, ok := strings.CutPrefix(description, prefix)
	return ok && s.isPrefixOf(rest) && c.Marked(nil, rest)
}

// SecurityGroupDescription describes a security group and carries its owner.
func (c Cluster) SecurityGroupDescription(s Service) string {
	return c.mark(groupPrefix, s, groupEnd)
}

// CreatedSecurityGroup reports whether a security group with this description was created for the Service of this
// cluster, whatever the cluster's name was then.
func (c Cluster) CreatedSecurityGroup(s Service, description string) bool {
	return c.described(groupPrefix, s, description) || c.described(firstGroupPrefix, s, description)
}

func (c Cluster) describe(prefix string, s Service) string {
	return c.mark(prefix, s, " from cluster ")
}

// mark puts Service and identity between prefix and end, and the cluster's name last. Tools that delete a cluster find
// its floating IPs and security groups by how their descriptions begin and end (OpenStack Magnum,
// magnum/common/neutron.py, delete_floatingip; cluster-api-janitor-openstack, capi_janitor/openstack/operator.py).
// Release 0.1 wrote the identity last. So the Service's name is truncated first, and the cluster's only if that is not
// enough.
func (c Cluster) mark(prefix string, s Service, end string) string {
	end = " [" + c.Tag() + "]" + end
	text := prefix + s.truncatedKey(MaxName-len(prefix)-len(end)-len(c.Name)) + end
	return text + cut(c.Name, max(MaxName-len(text), 0))
}

// minService is the minimum length reserved for namespace/name in a description. It leaves room for the cluster names
// of Magnum, which are UUIDs.
const minService = 48

// truncatedKey returns namespace/name, truncated to the given length, with a hash in place of the rest.
func (s Service) truncatedKey(most int) string {
	name, hash := s.String(), s.hash()
	if most = max(most, minService); len(name) <= most {
		return name
	}
	return name[:most-len(hash)] + hash
}

// hash replaces the end of a truncated name. It begins with a character that is invalid in names.
func (s Service) hash() string {
	sum := sha256.Sum256([]byte(s.String()))
	return fmt.Sprintf("~%x", sum[:5])
}

// isPrefixOf reports whether the text begins with the Service's namespace/name, in full or as truncatedKey shortens it.
func (s Service) isPrefixOf(text string) bool {
	word, _, more := strings.Cut(text, " ")
	head, _, cut := strings.Cut(word, "~")
	if !more || !cut {
		return more && word == s.String()
	}
	return strings.HasPrefix(s.String(), head) && word == head+s.hash()
}

// HasClusterMark reports whether the description has the mark of any Underlay cluster.
func HasClusterMark(description string) bool {
	return strings.Contains(description, "["+clusterTagPrefix) || strings.Contains(description, "["+aliasTagPrefix)
}

// DescribedCluster returns the cluster UID in a description written by Underlay, or "" if it has none.
func DescribedCluster(description string) string {
	_, rest, ok := strings.Cut(description, "["+clusterTagPrefix)
	if !ok {
		return ""
	}
	uid, _, ok := strings.Cut(rest, "]")
	if !ok {
		return ""
	}
	return uid
}

// optionalMark is the mark in a description: before the cluster's name or, as release 0.1 wrote it,
// after it. openstack-cloud-controller-manager writes none.
const optionalMark = `(?: \[underlay_[^\]]*\])?`

// descriptions are those that this project and kubernetes/cloud-provider-openstack write
// (pkg/openstack/loadbalancer.go and loadbalancer_service.go there).
var descriptions = []*regexp.Regexp{
	regexp.MustCompile(`^(?:Kubernetes|Floating IP for Kubernetes|` + firstGroupSubject + `) (?:external|adopted) service ([^ /]+/[^ /]+)` + optionalMark + ` from cluster (.+?)` + optionalMark + `$`),
	regexp.MustCompile(`^` + groupPrefix + `([^ /]+/[^ /]+)` + optionalMark + groupEnd + `(.+)$`),
}

// ParseDescription returns the cluster's name and the Service's namespace/name in the description of a
// load balancer, floating IP or security group; both are "" for any other text.
func ParseDescription(description string) (cluster, service string) {
	for _, form := range descriptions {
		if match := form.FindStringSubmatch(description); match != nil {
			return match[2], match[1]
		}
	}
	return "", ""
}

// TruncateName shortens a name to MaxName, without splitting a character.
func TruncateName(name string) string { return cut(name, MaxName) }

func cut(name string, most int) string {
	if len(name) <= most {
		return name
	}
	return strings.ToValidUTF8(name[:most], "")
}
