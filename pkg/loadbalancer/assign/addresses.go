package assign

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// grantAddresses gives the Service the floating IPs on its load balancers and, of those that it created, shows or asks
// for, all but the idle ones to which another Service has a better claim.
func (a *assigner) grantAddresses() {
	g, ports := &a.grant, a.vipPorts()
	g.GuestAddress = a.guestAddress()
	for _, f := range a.FloatingIPs {
		attached := f.PortID != "" && slices.Contains(ports, f.PortID)
		switch {
		case attached:
			g.FloatingIPs = append(g.FloatingIPs, a.inherit(f, !a.leaving && g.Balancer != nil && f.PortID == ports[0] && a.ofDeletedService(f)))
			a.noteAskers(f)
		case g.Balancer == nil && g.Refused != nil:
		case a.leaving && a.balancerOnPort(f.PortID) != nil: // it serves others, even if the Service names that port
		case f.Address == g.GuestAddress && f.PortID == "" && a.isOwnGuest(cmp.Or(a.holder(f.Address, f), a.service)):
			g.FloatingIPs, g.Spared = append(g.FloatingIPs, a.inherit(f, true)), append(g.Spared, f.ID)
		case f.Address == a.claim.FloatingIP || f.Address == a.claim.Shown || a.described(a.who, f):
			a.grantFloatingIP(f)
		}
	}
	a.spareReplaced()
	slices.SortFunc(g.FloatingIPs, func(x, y tree.FloatingIP) int { return strings.Compare(x.ID, y.ID) })
	if g.Lost = a.lost(ports); !g.Lost {
		g.Shown = a.claim.Shown
	}
}

// recallAddress takes the address from the annotation where somebody has cleared the status: clients still use it.
func (a *assigner) recallAddress() {
	if b, recorded := a.Trees[a.named], a.service.Annotations[spec.LoadBalancerAddress]; a.claim.Shown == "" && b != nil {
		f := a.floatingIP(recorded)
		idle := f != nil && f.PortID == "" && !a.claim.Internal && (a.described(a.who, f) || a.ofDeletedService(f))
		if _, hasParts := a.namesOn(b); hasParts && (idle || b.HasVIP(recorded)) {
			a.claim.Shown, a.claim.Recorded = recorded, true
		}
	}
}

// freeAddress counts the Service's floating IP as detached if a lost load balancer has left it on a port that the Service
// no longer names, or if the successor of that load balancer is being deleted before this guest has joined it.
func (a *assigner) freeAddress() {
	f := a.floatingIP(a.claim.Shown)
	if f == nil || f.PortID == a.claim.PortID {
		return
	}
	b := a.balancerOnPort(f.PortID)
	ending := b != nil && b.Provisioning == tree.PendingDelete && a.marked(b) && a.sameOwner(b) && a.grant.MissingID != "" && !a.leaving
	if ending || b == nil && f.PortID == a.claim.HadPortID {
		in, idle := *a.Input, *f
		idle.PortID, in.FloatingIPs, a.Input = "", slices.Clone(a.FloatingIPs), &in
		in.FloatingIPs[slices.Index(in.FloatingIPs, f)] = &idle
	}
}

// vipPorts returns the VIP ports of the Service's load balancers, the current one first.
func (a *assigner) vipPorts() (ports []string) {
	g := &a.grant
	if g.Balancer != nil {
		ports = append(ports, g.Balancer.Public().PortID)
	} else if a.claim.PortID != "" && g.Refused == nil && a.balancerOnPort(a.claim.PortID) == nil {
		ports = append(ports, a.claim.PortID)
	}
	for i := range g.Former {
		ports = append(ports, g.Former[i].Public().PortID)
	}
	return ports
}

// guestAddress returns the floating IP that the guests of an owner show, unless that shows another; or "".
func (a *assigner) guestAddress() (address string) {
	if (a.grant.Owned || a.grant.Balancer == nil) && !a.leaving && !a.claim.Internal {
		for _, s := range a.others(a.isOwnGuest) {
			if a.floatingIP(a.claim.Shown) == nil || a.claim.Shown == spec.ShownAddress(s) {
				address = spec.ShownAddress(s)
			}
		}
	}
	return address
}

// isOwnGuest reports whether another Service shows a floating IP as a guest of this one's load balancer, or of a lost one.
func (a *assigner) isOwnGuest(s *v1.Service) bool {
	if !strings.Contains(s.Annotations[spec.LoadBalancerSettings], a.suffix) || a.floatingIP(spec.ShownAddress(s)) == nil {
		return false
	}
	named := a.balancer(spec.BalancerID(s))
	return a.mayBeName(a.claimOf(s).SharedWith) && spec.BalancerID(s) != "" && (named == nil || a.hasName(named))
}

// grantFloatingIP decides about one that is on none of the Service's load balancers.
func (a *assigner) grantFloatingIP(f *tree.FloatingIP) {
	g := &a.grant
	if f.PortID == "" {
		why := ""
		if holder := a.holder(f.Address, f); holder != nil && holder != a.service {
			why = fmt.Sprintf("it belongs to Service %s", spec.ServiceOf(holder))
			g.Others = append(g.Others, holder)
			g.Awaited = g.Awaited || g.Restores && f.Address == a.claim.Shown && spec.BalancerID(holder) == a.named
		} else if f.Address != a.claim.Shown && !a.mayTake(a.service, f) {
			why = "it was created for a Service of another namespace or cluster, and cloud.conf has restrict=addresses"
		}
		if why != "" {
			if f.Address == a.claim.FloatingIP {
				g.Taken = why
			}
			return
		}
		if a.leaving || f.Address != cmp.Or(a.claim.FloatingIP, a.claim.Shown) {
			a.noteAskers(f)
		}
	}
	g.FloatingIPs = append(g.FloatingIPs, a.inherit(f, f.PortID == "" && f.Address == a.claim.Shown && (g.Guest || a.claim.Recorded)))
}

// inherit returns a floating IP as the Service's own, if it is entitled and that was created or kept for a Service of
// this cluster. The description is written where that Service no longer wants a load balancer.
func (a *assigner) inherit(f *tree.FloatingIP, entitled bool) tree.FloatingIP {
	granted := *f
	switch {
	case !entitled || owner.ServiceOfDescription(f.Description) == "" || !a.Cluster.Marked(nil, f.Description):
	case strings.HasPrefix(f.Description, owner.KeptPrefix):
		granted.Description = a.Cluster.KeptFloatingIPDescription(a.who)
	default:
		if granted.Description = a.Cluster.FloatingIPDescription(a.who); a.ofDeletedService(f) {
			a.grant.Inherited = f.ID
		}
	}
	return granted
}

// ofDeletedService reports whether a floating IP was created for another Service, which wants no load balancer any more.
func (a *assigner) ofDeletedService(f *tree.FloatingIP) bool {
	return strings.HasPrefix(f.Description, owner.FloatingIPPrefix) && !a.described(a.who, f) && !slices.ContainsFunc(a.Services, func(s *v1.Service) bool {
		return (Wants(s) || helpers.HasLBFinalizer(s)) && a.described(spec.ServiceOf(s), f)
	})
}

// described reports whether a floating IP was created or kept for a Service.
func (a *assigner) described(who owner.Service, f *tree.FloatingIP) bool {
	return a.Cluster.CreatedFloatingIP(who, f.Description) || a.Cluster.KeptFloatingIP(who, f.Description)
}

// mayTake reports whether restrict=addresses lets a Service have a floating IP.
func (a *assigner) mayTake(s *v1.Service, f *tree.FloatingIP) bool {
	for _, prefix := range []string{owner.FloatingIPPrefix, owner.KeptPrefix} {
		if rest, ok := strings.CutPrefix(f.Description, prefix); ok && a.Config.Restricts(config.RestrictAddresses) {
			cluster, _ := owner.ParseDescription(f.Description)
			ours := a.Cluster.Marked(nil, rest) || !owner.HasClusterMark(rest) && cluster == a.Cluster.Name
			return a.described(spec.ServiceOf(s), f) || ours && strings.HasPrefix(rest, s.Namespace+"/")
		}
	}
	return true
}

// mentions reports quickly whether a Service may ask for an address.
func mentions(s *v1.Service, ip string) bool { return strings.Contains(spec.AskedAddress(s), ip) }

// noteAskers keeps a floating IP for the other Services that ask for it, or show it as guests while it is off their load balancer, even
// if they cannot attach it now.
func (a *assigner) noteAskers(f *tree.FloatingIP) {
	askers := lists.Filter(a.Services, func(s *v1.Service) bool {
		if !Wants(s) || spec.ServiceOf(s) == a.who { // by UID: a successor of the same name may ask
			return false
		}
		guest := len(s.Status.LoadBalancer.Ingress) > 0 && spec.ShownAddress(s) == f.Address && a.claimOf(s).SharedWith != ""
		return guest && (f.PortID == "" || a.balancer(spec.BalancerID(s)) == nil) || mentions(s, f.Address) && a.claimOf(s).FloatingIP == f.Address && a.mayTake(s, f)
	})
	if len(askers) > 0 && strings.HasPrefix(f.Description, owner.FloatingIPPrefix) {
		a.grant.Spared = append(a.grant.Spared, f.ID)
	}
	a.grant.Others = append(a.grant.Others, askers...)
}

// The claims to an address that leads nowhere, the best first.
const (
	showsItsOwn = iota
	showsAndAsks
	showsAsOwner
	showsAsGuest
	showsAndCannotRestore
	asks
	createdFor
	noClaim
)

// rank returns the claim of a Service to an address. f is its floating IP; nil for an internal address.
func (a *assigner) rank(s *v1.Service, address string, f *tree.FloatingIP) int {
	claim := a.claimOf(s)
	asked := claim.VIP
	if f != nil {
		asked = claim.FloatingIP
	}
	shows := claim.Shown == address
	switch {
	case f != nil && claim.Internal:
	case claim.SharedWith != "" && shows:
		if !claim.Valid || f == nil && !claim.Internal || cmp.Or(asked, address) != address {
			return showsAndCannotRestore
		}
		return showsAsGuest
	case isGuest(spec.ServiceOf(s), a.balancer(spec.BalancerID(s))) && (s != a.service || !a.grant.Owned):
	case shows:
		return a.rankShown(spec.ServiceOf(s), address, asked, f)
	case asked == address && a.canAsk(s, f):
		return asks
	}
	if f != nil && a.described(spec.ServiceOf(s), f) {
		return createdFor
	}
	return noClaim
}

// rankShown is rank for a Service that shows the address and is no guest.
func (a *assigner) rankShown(who owner.Service, address, asked string, f *tree.FloatingIP) int {
	switch {
	case f != nil && a.described(who, f) && cmp.Or(asked, address) == address:
		return showsItsOwn
	case asked == address:
		return showsAndAsks
	case f != nil && a.Cluster.IsForeignFloatingIP(who, f.Description):
		return showsAsGuest
	}
	return showsAsOwner
}

// canAsk reports whether a Service could be given the address that it asks for.
func (a *assigner) canAsk(s *v1.Service, f *tree.FloatingIP) bool {
	id := spec.BalancerID(s)
	return a.claimOf(s).Valid && (s == a.service || a.Unserved == nil || !a.Unserved(s)) && (id == "" || a.balancer(id) != nil || Served(s)) && (f == nil || a.mayTake(s, f))
}

// isGuest reports whether the load balancer that a Service names (nil: none) was created for another.
func isGuest(who owner.Service, named *tree.Balancer) bool {
	return named != nil && named.Name != owner.LegacyBalancerName(who) && !who.MatchesBalancerName(named.Name)
}

// holder returns the Service with the best claim to an address that leads nowhere, or nil.
func (a *assigner) holder(address string, f *tree.FloatingIP) *v1.Service {
	rivals := a.others(func(s *v1.Service) bool {
		return mentions(s, address) || spec.ShownAddress(s) == address || f != nil && a.Cluster.CreatedFloatingIP(spec.ServiceOf(s), f.Description)
	})
	if !a.leaving {
		rivals = append(rivals, a.service)
	}
	var best *v1.Service
	bestRank := noClaim
	for _, s := range rivals {
		if rank := a.rank(s, address, f); rank < bestRank || rank == bestRank && best != nil && older(s, best) {
			best, bestRank = s, rank
		}
	}
	return best
}

// lost reports whether the address that the Service shows leads elsewhere, or never will to it again. ports are the VIP
// ports of its load balancers.
func (a *assigner) lost(ports []string) bool {
	g, shown := &a.grant, a.claim.Shown
	f := a.floatingIP(shown)
	switch {
	case shown == "" || g.Balancer != nil && g.Balancer.HasVIP(shown):
		return false
	case f != nil && f.PortID != "":
		return !slices.Contains(ports, f.PortID)
	case g.Awaited:
		return f == nil && g.Balancer != nil || g.handedOver // a floating IP that was released may be anybody's
	case f != nil:
		return a.claim.Internal || g.Refused == nil && !slices.ContainsFunc(g.FloatingIPs, func(granted tree.FloatingIP) bool { return granted.ID == f.ID })
	case g.Balancer != nil, slices.ContainsFunc(a.Balancers, func(b *tree.Balancer) bool { return b.HasVIP(shown) && a.inUse(b) }):
		return !slices.ContainsFunc(g.Former, func(b tree.Balancer) bool { return b.HasVIP(shown) })
	}
	holder := a.holder(shown, nil)
	return holder != nil && holder != a.service
}

// inUse reports whether a load balancer is this cluster's, or one of its Services names it.
func (a *assigner) inUse(b *tree.Balancer) bool {
	return a.marked(b) || b.ID == a.named || len(a.others(func(s *v1.Service) bool { return spec.BalancerID(s) == b.ID })) > 0
}

// floatingIP returns the one with this address, or nil.
func (a *assigner) floatingIP(address string) *tree.FloatingIP {
	return lists.Find(a.FloatingIPs, func(f *tree.FloatingIP) bool { return f.Address == address })
}

// floatingIPsOf returns those that lead to a load balancer.
func (a *assigner) floatingIPsOf(b *tree.Balancer) []*tree.FloatingIP {
	return lists.Filter(a.FloatingIPs, func(f *tree.FloatingIP) bool { return b.Behind(*f) })
}

// hasAddress reports whether an address leads to a load balancer.
func (a *assigner) hasAddress(b *tree.Balancer, address string) bool {
	return b.HasVIP(address) || slices.ContainsFunc(a.floatingIPsOf(b), func(f *tree.FloatingIP) bool { return f.Address == address })
}
