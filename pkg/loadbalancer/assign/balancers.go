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

// chooseBalancer decides which load balancer serves the Service:
//
//	its annotation names one that is
//	  its own                             → that
//	  handed over to another cluster      → it is refused
//	  unrelated                           → that, if it may share it; a copy of a Service there gets its own
//	  foreign                             → that, if it shares it already; else it is refused, or gets its own as a copy
//	  missing, and it shared that         → the one that its owner has now
//	  missing, and it never had an address → it is refused
//	otherwise
//	  its own by name, or a new one
//
// All others on which it has something are former ones.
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
	if g.Balancer == nil && g.Refused != nil { // the Service stays where it is
		g.Balancer = lists.Find(a.used, func(b *tree.Balancer) bool { return a.hasPartsOn(b) && a.admit(b) == nil })
	}
	for _, b := range a.used {
		if b != g.Balancer {
			g.Former = append(g.Former, *b)
		}
	}
}

// findUsed sets assigner.used, and notes the Service's names on each load balancer. It grants the Service its own load
// balancer, unless the Service has left that to its guests.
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

// preferredTrees sorts duplicates: a load balancer that works first, then the one whose address the Service shows, then by id.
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

// wantedBalancer returns the load balancer of others that the Service asks to share; nil for none. It refuses a Service
// that names a load balancer which it cannot have.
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
		g.Copied = !a.wasGuest() && !a.hasStatus() // the original may be going, too
		return nil
	}
	return b
}

// successor returns the load balancer that replaces a missing one which the Service shared, or nil. A group stays
// together: its leader creates the next load balancer, and the other Services follow.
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

// sharedMissing reports whether the Service was a guest on the missing load balancer. If its settings were removed, that
// shows only in another Service with the same ID and a better claim to the address, unless that is its own guest.
func (a *assigner) sharedMissing() bool {
	holder := a.holdingGuest()
	otherRecreates := holder != nil && holder.claim.Valid && !a.who.MatchesBalancerName(holder.claim.SharedWith)
	return a.wasGuest() || otherRecreates
}

// possibleSuccessors returns the load balancers for which maySucceed holds.
func (a *assigner) possibleSuccessors() []*tree.Balancer {
	keys := []key{keyOfName(a.claim.SharedWith), {byAddress, a.claim.Shown}}
	if f := a.floatingIP(a.claim.Shown); f != nil {
		keys = append(keys, key{byAddress, f.PortID})
	}
	return lists.Filter(a.balancers.find(keys...), a.maySucceed)
}

// maySucceed reports whether a load balancer has the owner or the address of one that the Service shared.
func (a *assigner) maySucceed(b *tree.Balancer) bool {
	shared := a.wasGuest() && a.hasStatus()
	if !shared || !a.marked(b) || b.Provisioning == tree.PendingDelete {
		return false
	}
	sameAddress := a.claim.Recorded && a.hasAddress(b, a.claim.Shown)
	return sameAddress || a.sameOwner(b)
}

// succeeds reports whether a load balancer replaces one that the Service shared. The address counts only while no owner
// is left to recreate the load balancer. A VIP may have gone to a stranger, so it counts only where another guest has it.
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

// sameOwner reports whether a load balancer was created for the same Service as the one that this Service shared.
func (a *assigner) sameOwner(b *tree.Balancer) bool {
	service := owner.ServiceOfBalancerName(b.Name)
	if service == "" {
		return b.Name == a.claim.SharedWith
	}
	return service == owner.ServiceOfBalancerName(a.claim.SharedWith)
}

// otherLeader returns the Service that is to recreate the missing load balancer of the Service's group: the owner, or
// else the guest that holds the address. It is nil if the Service itself is the leader.
func (a *assigner) otherLeader() *claimant {
	if formerOwner := a.otherNamed(a.claim.SharedWith); formerOwner != nil && a.recreates(formerOwner) {
		return formerOwner
	}
	return a.holdingGuest()
}

// recreates reports whether the owner of the missing load balancer is going to create another.
func (a *assigner) recreates(p *claimant) bool {
	if p.named == "" {
		return p.claim.Valid
	}
	lostItsOwn := !p.wasGuest() && a.balancer(p.named) == nil
	lostOne := p.named == a.named || lostItsOwn
	return lostOne && Served(p.service)
}

// holdingGuest returns the other Service of the group that holds the address which the Service shows, or nil.
func (a *assigner) holdingGuest() *claimant {
	if rival := a.rival(a.addressAt(a.claim.Shown)); rival != nil && rival.named == a.named {
		return rival
	}
	return nil
}

// isCopy reports whether the Service is a copy of one on the load balancer. A copy has the annotations that the
// controller wrote for the original, without the status, and the original's name or one of its ports.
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
	// A copy gets the address that its original gives up by asking for it, or by chance.
	tookFromOriginal := !a.hasStatus() && (a.claim.FloatingIP == recorded || samePort)
	switch {
	case a.grant.Owned && recordsOriginal:
		return true // the Service was taken for a copy before
	case a.grant.Owned && a.hasAddress(a.grant.Balancer, recorded) && !tookFromOriginal:
		return false // only the user can have written the id
	case a.hasStatus() && !appliedOverStatus:
		return false
	}
	sameName := strings.HasPrefix(b.Name, owner.ServicePrefix) && strings.HasSuffix(b.Name, "_"+a.who.Name)
	return sameName || samePort || len(a.reserved(b)) > 0
}
