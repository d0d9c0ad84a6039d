package assign

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// deletionTimeout is how long guests wait for their owner while Octavia deletes the owner's load balancer. A load
// balancer stays in PENDING_DELETE if the Octavia worker stops during the deletion.
const deletionTimeout = 5 * time.Minute

// chooseBalancer decides which load balancer the Service uses. That depends on the load balancer in the annotation
// load-balancer-id:
//
//	it belongs to the Service                 → use it
//	it was handed over to another cluster     → refuse the Service
//	it belongs to another Service or a user   → share it if allowed
//	it belongs to another cluster             → stay if already sharing it; else refuse the Service
//	it is missing, and the Service shared it  → use the load balancer that its owner has now
//	it is missing, and the Service is new     → refuse the Service
//	any other case, or no annotation          → use the load balancer with the Service's name, or create one
//
// A Service that has the annotation only because its manifest was copied gets its own load balancer.
// Any other load balancer on which the Service still has a tag or child resources is added to Grant.Former.
func (a *assigner) chooseBalancer() {
	g := &a.assigned
	a.recordUsedBalancers()
	a.recordUnprovenBalancers()
	if requested := a.balancerToShare(); requested != nil && requested != g.Balancer {
		if err := a.checkSharing(requested); err != nil {
			g.Refused = fmt.Errorf("load balancer %s cannot be shared: %w", text.Short(requested.Label()), err)
		} else {
			g.Balancer = requested
			g.Owned = false
		}
	}
	if g.Balancer == nil && g.Refused != nil {
		// The requested load balancer cannot be used, so the Service stays on its current one.
		g.Balancer = lists.Find(a.usedBalancers, func(b *tree.Balancer) bool { return a.hasListenerOrPoolOn(b) && a.checkSharing(b) == nil })
	}
	for _, b := range a.usedBalancers {
		if b != g.Balancer {
			g.Former = append(g.Former, *b)
		}
	}
}

// recordUsedBalancers stores the load balancers that the Service uses in a.usedBalancers, and the Service's tags on each
// load balancer in Grant.Aliases. If the Service still uses the load balancer that was created for it,
// recordUsedBalancers also sets Grant.Balancer to that load balancer.
func (a *assigner) recordUsedBalancers() {
	g := &a.assigned
	g.Aliases = map[string][]string{}
	sharesAnother := a.wasGuest() && a.claim.Recorded && a.balancerID != ""
	for _, b := range a.balancersByPreference() {
		names, _ := a.ownTagsOn(b)
		g.Aliases[b.ID] = names
		left := sharesAnother && len(names) == 0 && !a.hasAddress(b, a.claim.Shown)
		first := g.Balancer == nil && !left
		switch ownedBy := a.ownershipOfBalancer(b); {
		case ownedBy == ownedByService && first, ownedBy == ownedByService && b.ID == a.balancerID:
			g.Balancer = b
			g.Owned = true
			a.usedBalancers = slices.Insert(a.usedBalancers, 0, b)
		case ownedBy == ownedByService, ownedBy == unrelated && len(names) > 0, ownedBy == ownedByOtherCluster && a.sharesOtherClusterBalancer(b):
			a.usedBalancers = append(a.usedBalancers, b)
		}
	}
}

// balancersByPreference returns the load balancers in Input.Trees, in the order in which to choose one if the Service
// has several. Those in PENDING_CREATE, ERROR and PENDING_DELETE come last, in that order. Among equals, a load
// balancer whose address is in the Service's status comes first.
func (a *assigner) balancersByPreference() []*tree.Balancer {
	order := func(b *tree.Balancer) int {
		penalty := 2 * slices.Index([]tree.Provisioning{tree.PendingCreate, tree.Failed, tree.PendingDelete}, b.Provisioning)
		if a.hasAddress(b, a.claim.Shown) {
			return penalty
		}
		return penalty + 1
	}
	return slices.SortedFunc(maps.Values(a.Trees), func(x, y *tree.Balancer) int { return cmp.Or(order(x)-order(y), strings.Compare(x.ID, y.ID)) })
}

// recordUnprovenBalancers records the load balancers that are named after the Service but might belong to another
// cluster.
func (a *assigner) recordUnprovenBalancers() {
	for _, b := range a.balancersMatchingService() {
		referencedAndMatching := b.ID == a.balancerID && a.matchesServiceName(b.Name)
		if b.Name != a.generatedName && !referencedAndMatching {
			continue
		}
		ofOtherCluster := a.belongsToOtherCluster(b) && !a.Cluster.HandedOver(b.Tags)
		lacksProof := a.Trees[b.ID] != nil && a.ownershipOfBalancer(a.Trees[b.ID]) == unproven
		if ofOtherCluster || lacksProof {
			a.assigned.Unproven = append(a.assigned.Unproven, b)
		}
	}
}

// balancerToShare returns the load balancer that the Service requests to share, or nil. It sets Grant.Refused if the
// request is invalid.
func (a *assigner) balancerToShare() *tree.Balancer {
	g, b := &a.assigned, a.Trees[a.balancerID]
	switch {
	case a.balancerID == "":
		return nil
	case b == nil:
		g.MissingID = a.balancerID
		// A Service without a status might be a copy, so the checks below apply to it.
		if b = a.findRecreatedBalancer(); b == nil || a.hasIngressStatus() {
			return b
		}
	case a.Cluster.HandedOver(b.Tags):
		a.recordHandedOver(b)
		return nil
	}
	usesBalancer := slices.Contains(a.usedBalancers, b)
	switch ownedBy := a.ownershipOfBalancer(b); {
	case ownedBy == ownedByService, ownedBy == unproven, ownedBy == ownedByOtherCluster && a.matchesServiceName(b.Name):
		return nil
	case ownedBy == ownedByOtherCluster && !usesBalancer:
		if !a.cleaningUp {
			g.Refused = fmt.Errorf("annotation %s names load balancer %s (%s), which belongs to another cluster", spec.LoadBalancerID, b.ID, text.Short(b.Name))
		}
		return nil
	case a.hasCopiedAnnotations(b):
		g.Copied = !a.wasGuest()
		return nil
	case a.cleaningUp && !usesBalancer:
		// hasCopiedAnnotations can recognize a copied manifest by the ports that the original Service has on b. It can
		// miss a copy during cleanup, because the original might have been deleted at the same time.
		g.Copied = !a.wasGuest() && !a.hasIngressStatus()
		return nil
	}
	return b
}

// findRecreatedBalancer returns the load balancer that was created in place of the deleted one that the Service shared,
// or nil. One of the Services that shared the deleted load balancer recreates it, and the others wait and then join it.
// If this Service has to wait, or must not create its own load balancer, findRecreatedBalancer sets Grant.Refused.
func (a *assigner) findRecreatedBalancer() *tree.Balancer {
	g := &a.assigned
	if g.Balancer != nil {
		return nil
	}
	if b := lists.Find(a.balancersByPreference(), a.isRecreatedBalancer); b != nil || a.cleaningUp {
		return b
	}
	if !Served(a.service) {
		g.Refused = fmt.Errorf("annotation %s names load balancer %s, which does not exist; specify an existing one, or remove the annotation", spec.LoadBalancerID, text.Short(a.balancerID))
		return nil
	}
	if a.claim.Shown == "" || !a.wasGuestOnMissingBalancer() {
		return nil
	}
	if recreator := a.otherServiceThatRecreates(); recreator != nil {
		g.Role = Follower
		g.Refused = fmt.Errorf("the shared load balancer %s no longer exists; Service %s has to recreate it first", a.balancerID, recreator.serviceRef)
	} else if a.wouldBecomePublic(a.targetForIP(a.claim.Shown)) {
		g.Refused = fmt.Errorf("the shared load balancer %s no longer exists, and a new one would make the Service public; specify another one, or remove the annotation %s", a.balancerID, spec.LoadBalancerID)
	}
	return nil
}

// wasGuestOnMissingBalancer reports whether the Service shared the deleted load balancer without owning it. Normally
// the annotation load-balancer-settings records this. If that annotation was removed, the answer is inferred from the
// other Services on the load balancer.
func (a *assigner) wasGuestOnMissingBalancer() bool {
	holder := a.sharingServiceWithPriority()
	otherRecreates := holder != nil && holder.claim.Valid && !a.serviceRef.MatchesBalancerName(holder.claim.SharedWith)
	return a.wasGuest() || otherRecreates
}

// possibleRecreatedBalancers returns the load balancers that might have been created in place of the deleted one that the
// Service shared.
func (a *assigner) possibleRecreatedBalancers() []*tree.Balancer {
	keys := []key{keyOfName(a.claim.SharedWith), {byAddress, a.claim.Shown}}
	if f := a.floatingIP(a.claim.Shown); f != nil {
		keys = append(keys, key{byAddress, f.PortID})
	}
	return lists.Filter(a.balancers.find(keys...), a.mayBeRecreatedBalancer)
}

// mayBeRecreatedBalancer reports whether b could have been created in place of the deleted load balancer that the Service
// shared. It is a preliminary check; isRecreatedBalancer makes the decision.
func (a *assigner) mayBeRecreatedBalancer(b *tree.Balancer) bool {
	// A Service that was restored from a backup has its address only in an annotation.
	shared := a.wasGuest() && (a.hasIngressStatus() || a.hasAddress(b, a.service.Annotations[spec.LoadBalancerAddress]))
	if !shared || !a.hasClusterTag(b) || b.Provisioning == tree.PendingDelete {
		return false
	}
	sameAddress := a.claim.Recorded && a.hasAddress(b, a.claim.Shown)
	return sameAddress || a.isNamedForPreviousOwner(b)
}

// isRecreatedBalancer reports whether b was created in place of the deleted load balancer that the Service shared. Having
// the same VIP does not prove that, because Neutron might have given the address to an unrelated load balancer.
func (a *assigner) isRecreatedBalancer(b *tree.Balancer) bool {
	switch {
	case !a.mayBeRecreatedBalancer(b):
		return false
	case a.isNamedForPreviousOwner(b):
		return true
	}
	if previousOwner := a.otherServiceByName(a.claim.SharedWith); previousOwner != nil && previousOwner.sameService(a.otherServiceThatRecreates()) {
		return false
	}
	if !b.HasVIP(a.claim.Shown) {
		return true
	}
	creator := a.otherServiceByName(b.Name)
	if creator == nil || a.isPublic(b) {
		return false
	}
	return creator.balancerID == a.balancerID || creator.claim.Replaces == a.balancerID
}

// isNamedForPreviousOwner reports whether b is named after the Service whose load balancer this Service last shared.
func (a *assigner) isNamedForPreviousOwner(b *tree.Balancer) bool {
	service := owner.ServiceOfBalancerName(b.Name)
	if service == "" {
		return b.Name == a.claim.SharedWith
	}
	return service == owner.ServiceOfBalancerName(a.claim.SharedWith)
}

// otherServiceThatRecreates returns the other Service that has to recreate a deleted shared load balancer, preferably the
// previous owner. It returns nil if there is none; this Service then has to recreate the load balancer itself.
func (a *assigner) otherServiceThatRecreates() *claimant {
	if previousOwner := a.otherServiceByName(a.claim.SharedWith); previousOwner != nil && a.willRecreateBalancer(previousOwner) {
		return previousOwner
	}
	return a.sharingServiceWithPriority()
}

// willRecreateBalancer reports whether c, the owner of the deleted shared load balancer, is going to create a new one.
func (a *assigner) willRecreateBalancer(c *claimant) bool {
	if c.balancerID == "" {
		return c.claim.Valid
	}
	own := a.balancer(c.balancerID)
	lostItsOwn := !c.wasGuest() && (own == nil || a.deletionBeganRecently(own))
	lostOne := c.balancerID == a.balancerID || lostItsOwn
	return lostOne && Served(c.service)
}

// deletionBeganRecently reports whether b entered PENDING_DELETE less than deletionTimeout ago.
func (a *assigner) deletionBeganRecently(b *tree.Balancer) bool {
	return b.Provisioning == tree.PendingDelete && a.Now.Sub(cloud.ParseTime(b.UpdatedAt)) < deletionTimeout
}

// sharingServiceWithPriority returns the other Service on the load balancer that has priority for the address in this
// Service's status, or nil.
func (a *assigner) sharingServiceWithPriority() *claimant {
	if competitor := a.otherServiceWithPriority(a.targetForIP(a.claim.Shown)); competitor != nil && competitor.balancerID == a.balancerID {
		return competitor
	}
	return nil
}

// hasCopiedAnnotations reports whether the Service refers to b only because its manifest was copied from a Service on
// b. A copy has the annotations of the original Service, but not its status. It also has the same name as the original,
// or one of the same ports.
func (a *assigner) hasCopiedAnnotations(b *tree.Balancer) bool {
	names, hasChildren := a.ownTagsOn(b)
	joining := len(names) > 0 && !a.assigned.Owned
	if hasChildren || joining || !Served(a.service) {
		return false
	}
	recorded := a.service.Annotations[spec.LoadBalancerAddress]
	recordsOriginal := a.hasAddress(b, recorded)
	publishesOtherAddress := a.claim.Shown != "" && !a.hasAddress(b, a.claim.Shown)
	appliedOverStatus := recordsOriginal && publishesOtherAddress
	samePort := slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return slices.Contains(a.claim.Keys, l.Key()) })
	// The annotation load-balancer-address can be a copy even if the Service's own load balancer has that address. That
	// happens if the original Service released or lost the address, and this Service then received it.
	tookFromOriginal := !a.hasIngressStatus() && (a.claim.FloatingIP == recorded || samePort || a.ownerHadAddress(b, recorded))
	switch {
	case a.assigned.Owned && recordsOriginal:
		return true // An earlier reconcile treated the Service as a copy and gave it its own load balancer.
	case a.assigned.Owned && a.hasAddress(a.assigned.Balancer, recorded) && !tookFromOriginal:
		return false // The address annotation was not copied, so the user must have set the ID.
	case a.hasIngressStatus() && !appliedOverStatus:
		return false
	}
	sameName := strings.HasPrefix(b.Name, owner.ServicePrefix) && strings.HasSuffix(b.Name, "_"+a.serviceRef.Name)
	return sameName || samePort || len(a.reservedPorts(b)) > 0
}

// ownerHadAddress reports whether the Service that owns b still publishes the address, or has recently lost it.
func (a *assigner) ownerHadAddress(b *tree.Balancer, address string) bool {
	original := a.otherServiceByName(b.Name)
	if original == nil {
		return false
	}
	changes, _ := stored.AddressChangesOf(original.service)
	return original.claim.Shown == address || slices.ContainsFunc(changes, func(c stored.AddressChange) bool { return c.Old == address })
}
