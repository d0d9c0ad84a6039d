package assign

import (
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// key finds objects in a list. It may find too many, so callers check what they get. An empty text finds nothing.
type key struct {
	kind keyKind
	text string
}

type keyKind int

const (
	// byBalancer is the id of a load balancer, or of the one that a Service names.
	byBalancer keyKind = iota
	// byAddress is an IP address or the id of a port.
	byAddress
	// byName is namespace/name of the Service that an object is or names, or else the object's own name.
	byName
	// byOwner is byName of the load balancer that a Service has shared.
	byOwner
	// byReplaced is the id of the load balancer that another was built to replace.
	byReplaced
	// byFormer is the id of any earlier load balancer in a series of replacements.
	byFormer
)

func serviceKeys(s *v1.Service) []key {
	keys := keysOfService(spec.ServiceOf(s))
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
		keys = append(keys, key{byFormer, id})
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

func groupKeys(g *tree.SecurityGroup) []key {
	return []key{{byName, g.Name}, keyOfDescription(g.Description)}
}

// headLength is how much of namespace/name every description has, even if package owner has truncated the rest.
const headLength = 36

// keysOfService returns the keys of the names and descriptions that can mean a Service.
func keysOfService(who owner.Service) []key {
	name := who.String()
	if len(name) <= headLength {
		return []key{{byName, name}}
	}
	return []key{{byName, name}, {byName, name[:headLength] + "~"}}
}

func keyOfDescription(description string) key {
	service := owner.ServiceOfDescription(description)
	if strings.IndexByte(service, '~') >= headLength {
		service = service[:headLength] + "~"
	}
	return key{byName, service}
}

// keyOfName returns the key of a load balancer's name or of a Service's tag, which is the same under every cluster name.
func keyOfName(name string) key {
	if !strings.HasPrefix(name, owner.ServicePrefix) {
		return key{byName, name}
	}
	last := strings.LastIndexByte(name, '_')
	namespace := name[strings.LastIndexByte(name[:last], '_')+1 : last]
	return key{byName, namespace + "/" + name[last+1:]}
}
