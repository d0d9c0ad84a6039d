package assign

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// claimTarget is a resource that several Services can compete for: a floating IP, a VIP, or a user-created port.
type claimTarget struct {
	// name is the IP address, or the ID of the port.
	name string
	// floatingIP is nil for a VIP or a port.
	floatingIP *tree.FloatingIP
	isPort     bool
}

// targetForIP returns the claimTarget for an IP address. The address counts as a VIP unless a floating IP has it.
func (l *lookup) targetForIP(ip string) claimTarget {
	return claimTarget{name: ip, floatingIP: l.floatingIP(ip)}
}

// claimPriority ranks the Services that compete for an unattached address. A lower value wins. In the names of the values,
// "published" means that the address is in the Service's status.
type claimPriority int

const (
	// publishedAndCreated means that the floating IP is in the Service's status and was created for the Service, which
	// requests no other address.
	publishedAndCreated claimPriority = iota
	// publishedAndRequested means that the address is in the Service's status, and the Service requests it.
	publishedAndRequested
	// publishedByOwner means that the address is in the status of a Service that had its own load balancer.
	publishedByOwner
	// publishedByGuest means that the address is in the Service's status, but came from elsewhere: the Service shared
	// another Service's load balancer, or the floating IP was created for another Service or cluster.
	publishedByGuest
	// publishedButCannotRestore means that the Service had the address on a shared load balancer, but cannot take it to
	// a load balancer of its own: the Service is invalid, requests another address, or would become public.
	publishedButCannotRestore
	// requestedByService means that the Service requests the address, but does not have it in its status.
	requestedByService
	// createdForService means that the Service's only right to the floating IP is that it was created for the Service.
	createdForService
	// noClaim means that the Service does not compete for the address.
	noClaim
)

// bestClaimant returns the Service that gets an unattached address, or nil. The best priority wins, and the oldest
// Service wins a tie. The result does not depend on which Service is being reconciled.
func (l *lookup) bestClaimant(target claimTarget, claimants []*claimant) *claimant {
	claimants = lists.Filter(claimants, func(c *claimant) bool { return l.priorityOf(c, target) != noClaim })
	if len(claimants) == 0 {
		return nil
	}
	return slices.MinFunc(claimants, func(a, b *claimant) int {
		return cmp.Or(cmp.Compare(l.priorityOf(a, target), l.priorityOf(b, target)), oldestFirst(a, b))
	})
}

// possibleClaimants returns the Services that might compete for an address. priorityOf decides whether they really do.
func (l *lookup) possibleClaimants(target claimTarget) []*claimant {
	keys := []key{{byAddress, target.name}}
	if target.floatingIP != nil && strings.HasPrefix(target.floatingIP.Description, owner.FloatingIPPrefix) {
		keys = append(keys, keyOfDescription(target.floatingIP.Description))
	}
	if target.isPort {
		for _, f := range l.findFloatingIPs(key{byAddress, target.name}) {
			keys = append(keys, key{byAddress, f.Address})
		}
	}
	return l.claimantsByKey(keys...)
}

// priorityOf returns the rank of Service c among the Services that compete for target.
func (l *lookup) priorityOf(c *claimant, target claimTarget) claimPriority {
	published, requested := l.hasTargetInStatus(c, target), c.requestedAddress(target)
	requestsNoOther := requested == "" || requested == target.name
	fallback := noClaim
	if l.isFloatingIPOf(c.serviceRef, target.floatingIP) {
		fallback = createdForService
	}
	switch {
	case target.floatingIP != nil && c.claim.Internal:
		return fallback
	case published && c.wasGuest():
		if c.claim.Valid && requestsNoOther && !c.wouldBecomePublic(target) {
			return publishedByGuest
		}
		return publishedButCannotRestore
	case l.isJoiningAsGuest(c):
		return fallback
	case !published && requested == target.name && l.canSatisfyRequest(c, target):
		return requestedByService
	case !published:
		return fallback
	case fallback == createdForService && requestsNoOther:
		return publishedAndCreated
	case requested == target.name:
		return publishedAndRequested
	case target.floatingIP != nil && l.Cluster.IsForeignFloatingIP(c.serviceRef, target.floatingIP.Description):
		return publishedByGuest
	default:
		return publishedByOwner
	}
}

// hasTargetInStatus reports whether the target address is in the status of Service c, and restrict=addresses lets c use
// it. If the target is a port, it reports whether the port still has the address of c's deleted load balancer.
func (l *lookup) hasTargetInStatus(c *claimant, target claimTarget) bool {
	if !target.isPort {
		return slices.Contains(spec.ShownAddresses(c.service), target.name) && l.mayUseFloatingIP(c, target.floatingIP)
	}
	if !c.hasIngressStatus() || l.balancer(c.balancerID) != nil {
		return false
	}
	if f := l.floatingIP(c.claim.Shown); f != nil && f.PortID == target.name {
		return true
	}
	return c.claim.HadPortID == target.name && c.claim.PortID == target.name
}

// requestedAddress returns the port ID, VIP or floating IP that the Service requests, depending on the kind of the
// target. It returns "" if the Service requests none of that kind.
func (c *claimant) requestedAddress(target claimTarget) string {
	switch {
	case target.isPort:
		return c.claim.PortID
	case isIPv6(target.name):
		return c.claim.VIP6
	case target.floatingIP == nil:
		return c.claim.VIP
	case c.claim.Ignored:
		return ""
	default:
		return c.claim.FloatingIP
	}
}

func isIPv6(ip string) bool { return strings.Contains(ip, ":") }

// wouldBecomePublic reports whether a Service that used a private VIP would get a floating IP if it created its own load
// balancer.
func (c *claimant) wouldBecomePublic(target claimTarget) bool {
	privateVIP := target.floatingIP == nil && !target.isPort && !isIPv6(target.name)
	return privateVIP && !c.claim.Internal
}

// isJoiningAsGuest reports whether a Service refers to a load balancer that it does not own, and has none of its own.
func (l *lookup) isJoiningAsGuest(c *claimant) bool {
	referenced := l.balancer(c.balancerID)
	return referenced != nil && !l.isBalancerOf(c, referenced) && !l.hasOwnBalancer(c)
}

// isBalancerOf reports whether b was created for Service c. It checks b's name, or b's description if b was renamed.
func (l *lookup) isBalancerOf(c *claimant, b *tree.Balancer) bool {
	if strings.HasPrefix(b.Name, owner.ServicePrefix) {
		return c.serviceRef.MatchesBalancerName(b.Name) || b.Name == l.Cluster.BalancerName(c.serviceRef)
	}
	renamed := l.hasClusterTag(b) && owner.ServiceOfDescription(b.Description) == c.serviceRef.String()
	return renamed || b.Name == owner.LegacyBalancerName(c.serviceRef)
}

// hasOwnBalancer reports whether this cluster created a load balancer for the Service, and the Service still uses it.
func (l *lookup) hasOwnBalancer(c *claimant) bool {
	return slices.ContainsFunc(l.balancers.find(key{byName, c.serviceRef.String()}), func(b *tree.Balancer) bool {
		usesBalancer := b.Tags == nil || slices.ContainsFunc(b.Tags, c.serviceRef.MatchesBalancerName)
		return l.hasClusterTag(b) && l.isBalancerOf(c, b) && usesBalancer
	})
}

// canSatisfyRequest reports whether a Service could be given the address that it requests. If not, its request is
// ignored, so that it does not keep other Services from getting the address.
func (l *lookup) canSatisfyRequest(c *claimant, target claimTarget) bool {
	switch {
	case !c.claim.Valid, !l.mayUseFloatingIP(c, target.floatingIP):
		return false
	case l.isOnIPv6OnlyBalancer(c):
		return false
	case l.balancer(c.balancerID) != nil, l.hasOwnBalancer(c):
		return target.floatingIP != nil // The VIP and port of an existing load balancer cannot be changed.
	case c.balancerID != "" && !Served(c.service):
		return false
	default:
		return !c.hasInvalidCondition() && l.balancerOnPort(c.claim.PortID) == nil
	}
}

func (l *lookup) isOnIPv6OnlyBalancer(c *claimant) bool {
	b := l.balancer(c.balancerID)
	return b != nil && c.hasIngressStatus() && strings.Contains(b.Public().Address, ":")
}

// hasInvalidCondition reports whether the Service's LoadBalancerReady condition has the reason Invalid. Unlike
// spec.Claim.Valid, the condition also detects settings that are well-formed, but that the cloud does not support.
func (c *claimant) hasInvalidCondition() bool {
	ready := meta.FindStatusCondition(c.service.Status.Conditions, conditionReady)
	return ready != nil && ready.Reason == "Invalid"
}

// mayUseFloatingIP reports whether restrict=addresses in cloud.conf lets a Service use a floating IP. A floating IP
// that the Service has had before is always allowed. The result is true if f is nil.
func (l *lookup) mayUseFloatingIP(c *claimant, f *tree.FloatingIP) bool {
	return l.mayAcquireFloatingIP(c, f) || spec.HadAddress(c.service, f.Address)
}

// mayAcquireFloatingIP reports whether restrict=addresses in cloud.conf lets a Service use a floating IP that it has
// never had.
func (l *lookup) mayAcquireFloatingIP(c *claimant, f *tree.FloatingIP) bool {
	if f == nil || !l.Config.Restricts(config.RestrictAddresses) || !hasServiceDescription(f) {
		return true
	}
	ours := l.Cluster.Marked(nil, f.Description)
	if !owner.HasClusterMark(f.Description) {
		cluster, _ := owner.ParseDescription(f.Description)
		ours = cluster == l.Cluster.Name
	}
	ofNamespace := ours && strings.HasPrefix(owner.ServiceOfDescription(f.Description), c.serviceRef.Namespace+"/")
	return ofNamespace || l.isFloatingIPOf(c.serviceRef, f)
}

// hasServiceDescription reports whether the description of f was written for a Service, by any cluster.
func hasServiceDescription(f *tree.FloatingIP) bool {
	return strings.HasPrefix(f.Description, owner.FloatingIPPrefix) || strings.HasPrefix(f.Description, owner.KeptPrefix)
}

// competesFor reports whether Service c requests f, or had f on a shared load balancer and waits to get it back. If so,
// f must not be deleted, even if c cannot attach it at the moment.
func (l *lookup) competesFor(c *claimant, f *tree.FloatingIP) bool {
	offBalancer := f.PortID == "" || l.balancer(c.balancerID) == nil
	waits := c.wasGuest() && c.claim.Shown == f.Address && offBalancer
	return (waits || c.claim.FloatingIP == f.Address) && l.mayUseFloatingIP(c, f)
}
