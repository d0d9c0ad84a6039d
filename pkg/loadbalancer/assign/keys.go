package assign

import (
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// key is an index key for Services and cloud resources. A key can also match unrelated objects, so callers check the
// results. A key with an empty text matches nothing.
type key struct {
	kind keyKind
	text string
}

type keyKind int

const (
	// byBalancer finds a load balancer by its ID, or the Services that refer to that ID.
	byBalancer keyKind = iota
	// byAddress finds objects by an IP address or a port ID.
	byAddress
	// byName finds a Service and its cloud resources by the Service's namespace/name, and other resources by their own
	// name.
	byName
	// byOwner finds the Services that share another Service's load balancer. They are found by the owner's
	// namespace/name, or by the load balancer's name if that is not a kube_service_* name.
	byOwner
	// byReplaced finds a load balancer by the ID of the load balancer that it was created to replace.
	byReplaced
	// byPredecessor is like byReplaced, but transitive: if C replaced B and B replaced A, the ID of A finds C.
	byPredecessor
)

func serviceKeys(s *v1.Service) []key {
	keys := keysForServiceResources(spec.ServiceOf(s))
	if !Wants(s) {
		return keys
	}
	mentions := spec.MentionsOf(s)
	for _, address := range mentions.Addresses {
		keys = append(keys, key{byAddress, address})
	}
	return append(keys, key{byBalancer, spec.BalancerID(s)}, key{byOwner, keyOfName(mentions.SharedWith).text})
}

func balancerKeys(b *tree.Balancer) []key {
	origin := b.Origin()
	keys := []key{{byBalancer, b.ID}, keyOfName(b.Name), {byReplaced, origin.Replaces}}
	for _, id := range origin.FormerIDs.Items() {
		keys = append(keys, key{byPredecessor, id})
	}
	for _, vip := range b.VIPs() {
		keys = append(keys, key{byAddress, vip.Address}, key{byAddress, vip.PortID})
	}
	for _, tag := range b.Tags {
		if tag != b.Name && strings.HasPrefix(tag, owner.ServicePrefix) {
			keys = append(keys, keyOfName(tag))
		}
	}
	return keys
}

func floatingIPKeys(f *tree.FloatingIP) []key {
	return []key{{byAddress, f.Address}, {byAddress, f.PortID}, keyOfDescription(f.Description)}
}

func securityGroupKeys(g *neutron.SecurityGroup) []key {
	return []key{{byName, g.Name}, keyOfDescription(g.Description)}
}

// namePrefixLength is how many bytes of a Service's namespace/name always survive when a description is truncated.
const namePrefixLength = 36

// keysForServiceResources returns the keys that find a Service's resources, including resources with a truncated
// description.
func keysForServiceResources(ref owner.Service) []key {
	name := ref.String()
	if len(name) <= namePrefixLength {
		return []key{{byName, name}}
	}
	return []key{{byName, name}, {byName, name[:namePrefixLength] + "~"}}
}

// keyOfDescription returns the key of the Service that a resource's description refers to. A truncated namespace/name,
// marked by "~", is cut to namePrefixLength so that it matches a key from keysForServiceResources.
func keyOfDescription(description string) key {
	service := owner.ServiceOfDescription(description)
	if strings.IndexByte(service, '~') >= namePrefixLength {
		service = service[:namePrefixLength] + "~"
	}
	return key{byName, service}
}

// keyOfName returns the key for a load balancer's name or a Service's tag. The key does not depend on the cluster name.
func keyOfName(name string) key {
	if !strings.HasPrefix(name, owner.ServicePrefix) {
		return key{byName, name}
	}
	last := strings.LastIndexByte(name, '_')
	namespace := name[strings.LastIndexByte(name[:last], '_')+1 : last]
	return key{byName, namespace + "/" + name[last+1:]}
}
