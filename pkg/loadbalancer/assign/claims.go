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

// claimTarget is what Services can claim: a floating IP, a VIP of either family, or a user's port.
type claimTarget struct {
	// name is the IP address, or the id of the port.
	name string
	// floating is nil for a VIP or a port.
	floating *tree.FloatingIP
	port     bool
}

// addressAt returns the floating IP with this address, or else the VIP.
func (w *lookup) addressAt(ip string) claimTarget {
	return claimTarget{name: ip, floating: w.floatingIP(ip)}
}

// rank is the strength of a claim to an address that leads nowhere, the best first.
type rank int

const (
	// showsItsOwn: the Service shows a floating IP that was created for it, and asks for no other.
	showsItsOwn rank = iota
	showsAndAsks
	showsAsOwner
	showsAsGuest
	// showsAndCannotRestore: the Service is a guest that could not create a load balancer with the address.
	showsAndCannotRestore
	asks
	createdFor
	noClaim
)

// holder returns the Service that gets an address which leads nowhere, or nil: the claimant with the best rank, and of
// equals the oldest. The answer is the same whichever Service is being reconciled.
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

// shows reports whether a Service is known by an address. A port counts while it has the address of a lost load balancer.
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

// asked returns the address of the same kind that the Service asks for, or "".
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

// wouldBecomePublic reports whether a load balancer of the Service's own would have a floating IP in place of the address.
func (p *claimant) wouldBecomePublic(at claimTarget) bool {
	privateVIP := at.floating == nil && !at.port && !isIPv6(at.name)
	return privateVIP && !p.claim.Internal
}

// joins reports whether a Service names the load balancer of others, and has none of its own.
func (w *lookup) joins(p *claimant) bool {
	named := w.balancer(p.named)
	return named != nil && !w.createdFor(p, named) && !w.hasOwnBalancer(p)
}

// createdFor reports whether a load balancer has a generated name of a Service, or had one before somebody renamed it.
func (w *lookup) createdFor(p *claimant, b *tree.Balancer) bool {
	if strings.HasPrefix(b.Name, owner.ServicePrefix) {
		return p.who.MatchesBalancerName(b.Name) || b.Name == w.Cluster.BalancerName(p.who)
	}
	renamed := w.marked(b) && owner.ServiceOfDescription(b.Description) == p.who.String()
	return renamed || b.Name == owner.LegacyBalancerName(p.who)
}

// hasOwnBalancer reports whether this cluster created a load balancer for a Service, which has not left it to guests.
func (w *lookup) hasOwnBalancer(p *claimant) bool {
	return slices.ContainsFunc(w.balancers.find(key{byName, p.who.String()}), func(b *tree.Balancer) bool {
		onIt := b.Tags == nil || slices.ContainsFunc(b.Tags, p.who.MatchesBalancerName)
		return w.marked(b) && w.createdFor(p, b) && onIt
	})
}

// canAsk reports whether a Service could be given the address that it asks for. Otherwise it holds up no other Service.
func (w *lookup) canAsk(p *claimant, at claimTarget) bool {
	switch {
	case !p.claim.Valid, !w.mayTake(p, at.floating):
		return false
	case w.staysWithoutIPv4(p):
		return false
	case w.balancer(p.named) != nil, w.hasOwnBalancer(p):
		return at.floating != nil // VIPs and ports are chosen at creation
	case p.named != "" && !Served(p.service):
		return false
	default:
		return !p.reportedInvalid() && w.balancerOnPort(p.claim.PortID) == nil
	}
}

// staysWithoutIPv4 reports whether a Service is on a load balancer to which no floating IP can lead.
func (w *lookup) staysWithoutIPv4(p *claimant) bool {
	b := w.balancer(p.named)
	return b != nil && p.hasStatus() && strings.Contains(b.Public().Address, ":")
}

// reportedInvalid reports whether the Service's condition says that it is invalid. Unlike Claim.Valid, the condition
// covers settings that this cloud cannot serve.
func (p *claimant) reportedInvalid() bool {
	ready := meta.FindStatusCondition(p.service.Status.Conditions, "LoadBalancerReady")
	return ready != nil && ready.Reason == "Invalid"
}

// mayTake reports whether restrict=addresses lets a Service have a floating IP, whether it asks for it or shows it; true
// for nil.
func (w *lookup) mayTake(p *claimant, f *tree.FloatingIP) bool {
	return w.openTo(p, f) || spec.HadAddress(p.service, f.Address)
}

// openTo is mayTake for a Service that has never had the floating IP.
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

// describesService reports whether a floating IP was created or kept for any Service of any cluster.
func describesService(f *tree.FloatingIP) bool {
	return strings.HasPrefix(f.Description, owner.FloatingIPPrefix) || strings.HasPrefix(f.Description, owner.KeptPrefix)
}

// contests reports whether a Service asks for a floating IP, or shows it as a guest while it is off their load balancer.
// That keeps the floating IP from being released, even if the Service cannot attach it now.
func (w *lookup) contests(p *claimant, f *tree.FloatingIP) bool {
	offBalancer := f.PortID == "" || w.balancer(p.named) == nil
	waits := p.wasGuest() && p.claim.Shown == f.Address && offBalancer
	return (waits || p.claim.FloatingIP == f.Address) && w.mayTake(p, f)
}
