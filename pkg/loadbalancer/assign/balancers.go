package assign

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// chooseBalancer decides which load balancer the Service uses. That depends on the load balancer in the annotation
// load-balancer-id:
//
//	it belongs to the Service                 → use it
//	it was handed over to another cluster     → refuse the Service
//	it belongs to another Service or a user   → share it if allowed; a copied Service gets its own load balancer
//	it belongs to another cluster             → stay if already sharing it; else refuse, but a copy gets its own
//	it is missing, and the Service shared it  → use the load balancer that its owner has now
//	it is missing, and the Service is new     → refuse the Service
//	any other case, or no annotation          → use the load balancer with the Service's name, or create one
//
// Any other load balancer on which the Service still has a tag or child resources is added to Grant.Former.
func (a *assigner) chooseBalancer() {
	g := &a.grant
	a.findUsed()
	a.findUnproven()
	if wanted := a.wantedBalancer(); wanted != nil && wanted != g.Balancer {
		if err := a.admit(wanted); err != nil {
			g.Refused = fmt.Errorf("load balancer %s cannot be shared: %w", text.Short(wanted.Label()), err)
		} else {
			g.Balancer = wanted
			g.Owned = false
		}
	}
	if g.Balancer == nil && g.Refused != nil {
		// A refused Service stays on the load balancer that it already uses.
		g.Balancer = lists.Find(a.used, func(b *tree.Balancer) bool { return a.hasPartsOn(b) && a.admit(b) == nil })
	}
	for _, b := range a.used {
		if b != g.Balancer {
			g.Former = append(g.Former, *b)
		}
	}
}

// findUsedBalancers sets a.usedBalancers, and records the names that the Service has on each load balancer. It assigns
// the Service its own load balancer, unless the Service has moved away and left that load balancer to guest Services.
func (a *assigner) findUsed() {
	g := &a.grant
	g.Aliases = map[string][]string{}
	sharesAnother := a.wasGuest() && a.claim.Recorded && a.named != ""
	for _, b := range a.preferredTrees() {
		names, _ := a.namesOn(b)
		g.Aliases[b.ID] = names
		left := sharesAnother && len(names) == 0 && !a.hasAddress(b, a.claim.Shown)
		first := g.Balancer == nil && !left
		switch who := a.ownerOf(b); {
		case who == own && first, who == own && b.ID == a.named:
			g.Balancer = b
			g.Owned = true
			a.used = slices.Insert(a.used, 0, b)
		case who == own, who == unrelated && len(names) > 0, who == foreign && a.alreadyShares(b):
			a.used = append(a.used, b)
		}
	}
}

// balancersByPreference returns the load balancers in the order in which duplicates are preferred. Working load balancers
// come first. Ties are broken in favor of the one with the Service's published address, and then by ID.
func (a *assigner) preferredTrees() []*tree.Balancer {
	order := func(b *tree.Balancer) int {
		unfit := 2 * slices.Index([]tree.Provisioning{tree.PendingCreate, tree.Failed, tree.PendingDelete}, b.Provisioning)
		if a.hasAddress(b, a.claim.Shown) {
			return unfit
		}
		return unfit + 1
	}
	return slices.SortedFunc(maps.Values(a.Trees), func(x, y *tree.Balancer) int { return cmp.Or(order(x)-order(y), strings.Compare(x.ID, y.ID)) })
}

// findUnproven records the load balancers that have the Service's generated name, but may belong to another cluster.
func (a *assigner) findUnproven() {
	for _, b := range a.namesakes() {
		namedNamesake := b.ID == a.named && a.mayBeName(b.Name)
		if b.Name != a.name && !namedNamesake {
			continue
		}
		ofStrangers := a.foreign(b) && !a.Cluster.HandedOver(b.Tags)
		lacksProof := a.Trees[b.ID] != nil && a.ownerOf(a.Trees[b.ID]) == unproven
		if ofStrangers || lacksProof {
			a.grant.Unproven = append(a.grant.Unproven, b)
		}
	}
}

// balancerToShare returns the load balancer that the Service requests to share as a guest, or nil. It sets Grant.Refused
// if the Service refers to a load balancer that it cannot use.
func (a *assigner) wantedBalancer() *tree.Balancer {
	g, b := &a.grant, a.Trees[a.named]
	switch {
	case a.named == "":
		return nil
	case b == nil:
		g.MissingID = a.named
		return a.successor()
	case a.Cluster.HandedOver(b.Tags):
		a.giveUp(b)
		return nil
	}
	onIt := slices.Contains(a.used, b)
	switch who := a.ownerOf(b); {
	case who == own, who == unproven, who == foreign && a.mayBeName(b.Name):
		return nil
	case who == foreign && !onIt:
		if !a.leaving {
			g.Refused = fmt.Errorf("annotation %s names load balancer %s (%s), which belongs to another cluster", spec.LoadBalancerID, b.ID, text.Short(b.Name))
		}
		return nil
	case a.isCopy(b):
		g.Copied = !a.wasGuest()
		return nil
	case a.leaving && !onIt:
		// isCopy can miss a copied Service here, because the original may be in cleanup too.
		g.Copied = !a.wasGuest() && !a.hasStatus()
		return nil
	}
	return b
}

// findRecreatedBalancer returns the load balancer that replaces the missing one which the Service shared, or nil.
// Services that shared a load balancer stay together: one of them recreates it, and the others wait and then join it.
func (a *assigner) successor() *tree.Balancer {
	g := &a.grant
	if g.Balancer != nil {
		return nil
	}
	if b := lists.Find(a.preferredTrees(), a.succeeds); b != nil || a.leaving {
		return b
	}
	if !Served(a.service) {
		g.Refused = fmt.Errorf("annotation %s names load balancer %s, which does not exist; specify an existing one, or remove the annotation", spec.LoadBalancerID, text.Short(a.named))
		return nil
	}
	if a.claim.Shown == "" || !a.sharedMissing() {
		return nil
	}
	if leader := a.otherLeader(); leader != nil {
		g.Role = Follower
		g.Refused = fmt.Errorf("the shared load balancer %s no longer exists; Service %s has to recreate it first", a.named, leader.who)
	} else if a.wouldBecomePublic(a.addressAt(a.claim.Shown)) {
		g.Refused = fmt.Errorf("the shared load balancer %s no longer exists, and a new one would make the Service public; specify another one, or remove the annotation %s", a.named, spec.LoadBalancerID)
	}
	return nil
}

// wasGuestOnMissingBalancer reports whether the Service was a guest on the missing load balancer. If its settings
// annotation was removed, the only evidence is another Service that refers to the same load balancer, has a better claim
// to the address, and is not a guest of this Service.
func (a *assigner) sharedMissing() bool {
	holder := a.holdingGuest()
	otherRecreates := holder != nil && holder.claim.Valid && !a.who.MatchesBalancerName(holder.claim.SharedWith)
	return a.wasGuest() || otherRecreates
}

// possibleReplacements returns the load balancers that may have replaced the missing one which the Service shared.
func (a *assigner) possibleSuccessors() []*tree.Balancer {
	keys := []key{keyOfName(a.claim.SharedWith), {byAddress, a.claim.Shown}}
	if f := a.floatingIP(a.claim.Shown); f != nil {
		keys = append(keys, key{byAddress, f.PortID})
	}
	return lists.Filter(a.balancers.find(keys...), a.maySucceed)
}

// mayReplaceShared reports whether b has the same owner or the same address as the load balancer that the Service shared.
func (a *assigner) maySucceed(b *tree.Balancer) bool {
	shared := a.wasGuest() && a.hasStatus()
	if !shared || !a.marked(b) || b.Provisioning == tree.PendingDelete {
		return false
	}
	sameAddress := a.claim.Recorded && a.hasAddress(b, a.claim.Shown)
	return sameAddress || a.sameOwner(b)
}

// replacesShared reports whether b replaces the missing load balancer that the Service shared. It does if it has the same
// owner. Having the same address is enough only if the owner is not going to recreate the load balancer. Neutron may have
// given a VIP to an unrelated load balancer, so a matching VIP counts only if another of the guest Services created b.
func (a *assigner) succeeds(b *tree.Balancer) bool {
	switch {
	case !a.maySucceed(b):
		return false
	case a.sameOwner(b):
		return true
	}
	if formerOwner := a.otherNamed(a.claim.SharedWith); formerOwner != nil && formerOwner.is(a.otherLeader()) {
		return false
	}
	if !b.HasVIP(a.claim.Shown) {
		return true
	}
	creator := a.otherNamed(b.Name)
	if creator == nil || a.public(b) {
		return false
	}
	return creator.named == a.named || creator.claim.Replaces == a.named
}

// hasSameOwner reports whether b has the same owner as the load balancer that this Service shared at its last reconcile.
func (a *assigner) sameOwner(b *tree.Balancer) bool {
	service := owner.ServiceOfBalancerName(b.Name)
	if service == "" {
		return b.Name == a.claim.SharedWith
	}
	return service == owner.ServiceOfBalancerName(a.claim.SharedWith)
}

// otherRecreator returns the other Service that has to recreate the missing shared load balancer: the owner, or else the
// guest with the best claim to the address. It returns nil if this Service has to recreate it.
func (a *assigner) otherLeader() *claimant {
	if formerOwner := a.otherNamed(a.claim.SharedWith); formerOwner != nil && a.recreates(formerOwner) {
		return formerOwner
	}
	return a.holdingGuest()
}

// willRecreate reports whether the owner of the missing load balancer is going to create a new one.
func (a *assigner) recreates(p *claimant) bool {
	if p.named == "" {
		return p.claim.Valid
	}
	lostItsOwn := !p.wasGuest() && a.balancer(p.named) == nil
	lostOne := p.named == a.named || lostItsOwn
	return lostOne && Served(p.service)
}

// guestWithBestClaim returns the other Service that has the best claim to this Service's published address, provided that
// both refer to the same load balancer. Otherwise it returns nil.
func (a *assigner) holdingGuest() *claimant {
	if rival := a.rival(a.addressAt(a.claim.Shown)); rival != nil && rival.named == a.named {
		return rival
	}
	return nil
}

// isCopy reports whether the Service's manifest was copied from another Service on the load balancer. A copy has the
// annotations that the controller wrote for the original, but not its status. It also has the original's name or one of
// its ports.
func (a *assigner) isCopy(b *tree.Balancer) bool {
	names, hasParts := a.namesOn(b)
	joining := len(names) > 0 && !a.grant.Owned
	if hasParts || joining || !Served(a.service) {
		return false
	}
	recorded := a.service.Annotations[spec.LoadBalancerAddress]
	recordsOriginal := a.hasAddress(b, recorded)
	showsAnother := a.claim.Shown != "" && !a.hasAddress(b, a.claim.Shown)
	appliedOverStatus := recordsOriginal && showsAnother
	samePort := slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return slices.Contains(a.claim.Keys, l.Key()) })
	// A copy can get an address that the original has given up, either because it requests the address or by chance.
	tookFromOriginal := !a.hasStatus() && (a.claim.FloatingIP == recorded || samePort)
	switch {
	case a.grant.Owned && recordsOriginal:
		return true // An earlier reconcile treated the Service as a copy and gave it its own load balancer.
	case a.grant.Owned && a.hasAddress(a.grant.Balancer, recorded) && !tookFromOriginal:
		return false // The address annotation was not copied, so the user must have set the ID.
	case a.hasStatus() && !appliedOverStatus:
		return false
	}
	sameName := strings.HasPrefix(b.Name, owner.ServicePrefix) && strings.HasSuffix(b.Name, "_"+a.who.Name)
	return sameName || samePort || len(a.reserved(b)) > 0
}
