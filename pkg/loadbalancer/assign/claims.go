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

// claimTarget is a resource that Services can claim: a floating IP, a VIP of either IP family, or a user-created port.
type claimTarget struct {
	// name is the IP address, or the ID of the port.
	name string
	// floatingIP is nil for a VIP or a port.
	floating *tree.FloatingIP
	port     bool
}

// targetForIP returns the claimTarget for an IP address. The address counts as a VIP unless a floating IP has it.
func (w *lookup) addressAt(ip string) claimTarget {
	return claimTarget{name: ip, floating: w.floatingIP(ip)}
}

// claimPriority is the strength of a Service's claim to an unattached address. A lower value wins.
type rank int

const (
	// publishedAndCreated means that the floating IP is in the Service's status and was created for the Service, which
	// requests no other address.
	showsItsOwn rank = iota
	showsAndAsks
	showsAsOwner
	showsAsGuest
	// publishedButCannotRestore means that the address is in the status of a guest Service that could not create a load
	// balancer with it.
	showsAndCannotRestore
	asks
	createdFor
	noClaim
)

// bestClaimant returns the Service that gets an unattached address, or nil. The best priority wins, and the oldest
// Service wins a tie. The result does not depend on which Service is being reconciled.
func (w *lookup) holder(at claimTarget, claimants []*claimant) *claimant {
	claimants = lists.Filter(claimants, func(p *claimant) bool { return w.rank(p, at) != noClaim })
	if len(claimants) == 0 {
		return nil
	}
	return slices.MinFunc(claimants, func(a, b *claimant) int { return cmp.Or(cmp.Compare(w.rank(a, at), w.rank(b, at)), byAge(a, b)) })
}

// claimants returns the Services that may have a claim to an address.
func (w *lookup) claimants(at claimTarget) []*claimant {
	keys := []key{{byAddress, at.name}}
	if at.floating != nil && strings.HasPrefix(at.floating.Description, owner.FloatingIPPrefix) {
		keys = append(keys, keyOfDescription(at.floating.Description))
	}
	if at.port {
		for _, f := range w.findFloatingIPs(key{byAddress, at.name}) {
			keys = append(keys, key{byAddress, f.Address})
		}
	}
	return w.claimantsByKey(keys...)
}

func (w *lookup) rank(p *claimant, at claimTarget) rank {
	shows, asked := w.shows(p, at), p.asked(at)
	asksForNoOther := asked == "" || asked == at.name
	otherwise := noClaim
	if w.described(p.who, at.floating) {
		otherwise = createdFor
	}
	switch {
	case at.floating != nil && p.claim.Internal:
		return otherwise
	case shows && p.wasGuest():
		if p.claim.Valid && asksForNoOther && !p.wouldBecomePublic(at) {
			return showsAsGuest
		}
		return showsAndCannotRestore
	case w.joins(p):
		return otherwise
	case !shows && asked == at.name && w.canAsk(p, at):
		return asks
	case !shows:
		return otherwise
	case otherwise == createdFor && asksForNoOther:
		return showsItsOwn
	case asked == at.name:
		return showsAndAsks
	case at.floating != nil && w.Cluster.IsForeignFloatingIP(p.who, at.floating.Description):
		return showsAsGuest
	default:
		return showsAsOwner
	}
}

// publishes reports whether a Service has the target address in its status. A port counts as published if the Service's
// load balancer is missing and the port still has the Service's address.
func (w *lookup) shows(p *claimant, at claimTarget) bool {
	if !at.port {
		return slices.Contains(spec.ShownAddresses(p.service), at.name) && w.mayTake(p, at.floating)
	}
	if !p.hasStatus() || w.balancer(p.named) != nil {
		return false
	}
	if f := w.floatingIP(p.claim.Shown); f != nil && f.PortID == at.name {
		return true
	}
	return p.claim.HadPortID == at.name && p.claim.PortID == at.name
}

// requestedAddress returns the port ID, VIP or floating IP that the Service requests, depending on the kind of the
// target. It returns "" if the Service requests none of that kind.
func (p *claimant) asked(at claimTarget) string {
	switch {
	case at.port:
		return p.claim.PortID
	case isIPv6(at.name):
		return p.claim.VIP6
	case at.floating == nil:
		return p.claim.VIP
	case p.claim.Ignored:
		return ""
	default:
		return p.claim.FloatingIP
	}
}

func isIPv6(ip string) bool { return strings.Contains(ip, ":") }

// wouldBecomePublic reports whether the target is a private IPv4 VIP and the Service is not internal. If such a Service
// created its own load balancer, it would get a floating IP in place of the private address.
func (p *claimant) wouldBecomePublic(at claimTarget) bool {
	privateVIP := at.floating == nil && !at.port && !isIPv6(at.name)
	return privateVIP && !p.claim.Internal
}

// isJoiningAsGuest reports whether a Service refers to a load balancer that it does not own, and has none of its own.
func (w *lookup) joins(p *claimant) bool {
	named := w.balancer(p.named)
	return named != nil && !w.createdFor(p, named) && !w.hasOwnBalancer(p)
}

// isBalancerOf reports whether a load balancer has a generated name of the Service, or had one before it was renamed.
func (w *lookup) createdFor(p *claimant, b *tree.Balancer) bool {
	if strings.HasPrefix(b.Name, owner.ServicePrefix) {
		return p.who.MatchesBalancerName(b.Name) || b.Name == w.Cluster.BalancerName(p.who)
	}
	renamed := w.marked(b) && owner.ServiceOfDescription(b.Description) == p.who.String()
	return renamed || b.Name == owner.LegacyBalancerName(p.who)
}

// hasOwnBalancer reports whether this cluster created a load balancer for the Service, and the Service still uses it.
func (w *lookup) hasOwnBalancer(p *claimant) bool {
	return slices.ContainsFunc(w.balancers.find(key{byName, p.who.String()}), func(b *tree.Balancer) bool {
		onIt := b.Tags == nil || slices.ContainsFunc(b.Tags, p.who.MatchesBalancerName)
		return w.marked(b) && w.createdFor(p, b) && onIt
	})
}

// canSatisfyRequest reports whether a Service could be given the address that it requests. A request that cannot be
// satisfied must not block other Services.
func (w *lookup) canAsk(p *claimant, at claimTarget) bool {
	switch {
	case !p.claim.Valid, !w.mayTake(p, at.floating):
		return false
	case w.staysWithoutIPv4(p):
		return false
	case w.balancer(p.named) != nil, w.hasOwnBalancer(p):
		return at.floating != nil // The VIP and port of an existing load balancer cannot be changed.
	case p.named != "" && !Served(p.service):
		return false
	default:
		return !p.reportedInvalid() && w.balancerOnPort(p.claim.PortID) == nil
	}
}

// isOnIPv6OnlyBalancer reports whether a Service uses a load balancer that has no IPv4 VIP for a floating IP.
func (w *lookup) staysWithoutIPv4(p *claimant) bool {
	b := w.balancer(p.named)
	return b != nil && p.hasStatus() && strings.Contains(b.Public().Address, ":")
}

// reportedInvalid reports whether the Service's condition says that it is invalid. Unlike Claim.Valid, the condition also
// covers settings that this cloud does not support.
func (p *claimant) reportedInvalid() bool {
	ready := meta.FindStatusCondition(p.service.Status.Conditions, "LoadBalancerReady")
	return ready != nil && ready.Reason == "Invalid"
}

// mayUseFloatingIP reports whether restrict=addresses in cloud.conf lets a Service use a floating IP. A Service may
// always use a floating IP that it has had before. The result is true if f is nil.
func (w *lookup) mayTake(p *claimant, f *tree.FloatingIP) bool {
	return w.openTo(p, f) || spec.HadAddress(p.service, f.Address)
}

// mayAcquireFloatingIP reports whether restrict=addresses in cloud.conf lets a Service use a floating IP that it has
// never had.
func (w *lookup) openTo(p *claimant, f *tree.FloatingIP) bool {
	if f == nil || !w.Config.Restricts(config.RestrictAddresses) || !describesService(f) {
		return true
	}
	ours := w.Cluster.Marked(nil, f.Description)
	if !owner.HasClusterMark(f.Description) {
		cluster, _ := owner.ParseDescription(f.Description)
		ours = cluster == w.Cluster.Name
	}
	ofNamespace := ours && strings.HasPrefix(owner.ServiceOfDescription(f.Description), p.who.Namespace+"/")
	return ofNamespace || w.described(p.who, f)
}

// hasServiceDescription reports whether a floating IP was created or retained for any Service of any cluster.
func describesService(f *tree.FloatingIP) bool {
	return strings.HasPrefix(f.Description, owner.FloatingIPPrefix) || strings.HasPrefix(f.Description, owner.KeptPrefix)
}

// competesFor reports whether a Service requests a floating IP, or is a guest that has the floating IP in its status and
// waits to get it back. Such a floating IP is not released, even if the Service cannot attach it now.
func (w *lookup) contests(p *claimant, f *tree.FloatingIP) bool {
	offBalancer := f.PortID == "" || w.balancer(p.named) == nil
	waits := p.wasGuest() && p.claim.Shown == f.Address && offBalancer
	return (waits || p.claim.FloatingIP == f.Address) && w.mayTake(p, f)
}
