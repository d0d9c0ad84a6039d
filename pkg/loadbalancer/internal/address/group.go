package address

import (
	"slices"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// Input is the state from which Decide selects actions: the desired and actual state of one Service, the other Services
// on its load balancer, and the load balancers that are going to be deleted.
type Group struct {
	Desired *tree.Desired
	// Actual is the observed state. Its floating IPs must be sorted.
	Actual *tree.Actual
	// OtherServices are the names of the other Services on Actual.Balancer.
	Others []string
	// DeletesBalancer is true if Actual.Balancer is being deleted, or is going to be deleted.
	Ends bool
	// Abandoned are the Service's previous load balancers that are going to be deleted.
	Abandoned []Abandoned
}

// Abandoned is a load balancer that is going to be deleted because its last Service has moved to another load balancer.
type Abandoned struct {
	*tree.Balancer
	// Owned is true if the load balancer was created for the Service that has moved. HasListener is true if it still has
	// a listener of that Service.
	Owned, Listens bool
}

// FloatingIPState is an observed floating IP with the action that was selected for it.
type FloatingIPState struct {
	*tree.FloatingIP
	Facts
	Action Action
	// PreviousBalancer is the abandoned load balancer to which the floating IP is still attached, or nil.
	From *Abandoned
	// NewDescription is the description to set on the floating IP, or "" to leave it unchanged.
	Mark string
}

// Decision has the actions for all floating IPs of a Service.
type Decision struct {
	Addresses []*FloatingIPState
	// Create is true if a new floating IP has to be created.
	Create bool
	// Problem explains why the Service's request cannot be satisfied, or is nil.
	Problem error
}

// Find returns the floating IP with this address, or nil.
func (d Decision) Find(address string) *FloatingIPState {
	return lists.Find(d.Addresses, func(a *FloatingIPState) bool { return a.Address == address })
}

// Chosen returns the floating IP that is selected for the load balancer, or nil.
func (d Decision) Chosen() *FloatingIPState {
	return lists.Find(d.Addresses, func(a *FloatingIPState) bool { return a.Chosen })
}

// Decide selects an action for each floating IP in Input.Actual.
func Decide(g Group) Decision {
	c := g.choose()
	d := Decision{Create: c.create, Problem: g.problem(c)}
	for _, f := range g.floatingIPs() {
		a := &FloatingIPState{FloatingIP: f, Facts: g.facts(f, c), From: g.abandonedWith(f)}
		a.Action = ActionFor(a.Facts)
		a.Mark = g.mark(a)
		d.Addresses = append(d.Addresses, a)
	}
	return d
}

func (g *Group) facts(f *tree.FloatingIP, c choice) Facts {
	kept := g.Desired.KeepFloatingIP || g.pins(f)
	// The floating IP must be marked as retained before another Service gets it, even if that Service has the better
	// claim.
	bequeathed := g.Desired.Gone && kept && g.createdForService(f)
	return Facts{
		Place:     g.place(f),
		Denied:    g.claim(f).Denied != "" && !bequeathed,
		Chosen:    f == c.chosen,
		Early:     c.early,
		Needed:    g.needs(f, c),
		Contested: g.claim(f).Contested || g.replacedByHandover(f),
		Created:   g.created(f),
		Kept:      kept || g.claim(f).Pinned || g.replacedByHand(f, c),
		Leaving:   g.Desired.Gone,
	}
}

// isPinned reports whether a floating IP is retained because the Service explicitly requests its address.
func (g *Group) pins(f *tree.FloatingIP) bool {
	return f.Address != "" && f.Address == g.Desired.PinnedAddress
}

func (g *Group) floatingIPs() []*tree.FloatingIP { return lists.Pointers(g.Actual.FloatingIPs) }

func (g *Group) claim(f *tree.FloatingIP) tree.Claim { return g.Actual.Claims.To[f.Address] }

// balancer returns the Service's load balancer, or nil if there is none or it is going to be deleted.
func (g *Group) balancer() *tree.Balancer {
	if g.Ends {
		return nil
	}
	return g.Actual.Balancer
}

// ownsBalancer reports whether the Service owns its load balancer, or is going to create its own.
func (g *Group) owns() bool { return g.Actual.Owned || g.balancer() == nil }

// isSoleUser reports whether the Service owns the load balancer and shares it with no other Service. Only then may it
// detach a floating IP.
func (g *Group) alone() bool { return g.owns() && len(g.Others) == 0 }

func (g *Group) place(f *tree.FloatingIP) Place {
	switch {
	case f.PortID == "", g.claim(f).Stranded:
		return Idle
	case g.atVIP(f):
		return Attached
	case g.vacates(f):
		return Vacated
	default:
		return Elsewhere
	}
}

// attachedToVIP reports whether a floating IP is attached to the Service's load balancer, or to the port on which that
// load balancer is going to be created.
func (g *Group) atVIP(f *tree.FloatingIP) bool {
	switch {
	case g.Desired.Gone:
		return false
	case g.balancer() != nil:
		return g.balancer().Behind(*f)
	default:
		return g.onUsersPort(f)
	}
}

// isVacated reports whether a floating IP is attached to a load balancer or port that its last Service is leaving.
func (g *Group) vacates(f *tree.FloatingIP) bool {
	if onPortOf(g.Actual.Balancer, f) {
		lastOnHandMade := g.Desired.Gone && len(g.Others) == 0 && g.createdForService(f)
		return g.Ends || lastOnHandMade
	}
	leavesPort := g.Desired.Gone && g.onUsersPort(f)
	return leavesPort || g.abandonedWith(f) != nil
}

// onRequestedPort reports whether a floating IP is attached to the VIP port that the Service specifies, and no other
// Service uses it there.
func (g *Group) onUsersPort(f *tree.FloatingIP) bool {
	onFormer := slices.ContainsFunc(g.Actual.Former, func(b tree.Balancer) bool { return onPortOf(&b, f) })
	servesOthers := onFormer && g.abandonedWith(f) == nil
	return f.PortID != "" && f.PortID == g.Desired.Balancer.VIP.PortID && !servesOthers
}

func (g *Group) abandonedWith(f *tree.FloatingIP) *Abandoned {
	return lists.First(g.Abandoned, func(b Abandoned) bool { return onPortOf(b.Balancer, f) })
}

func onPortOf(b *tree.Balancer, f *tree.FloatingIP) bool {
	return b != nil && f.PortID != "" && f.PortID == b.Public().PortID
}

// isNeeded reports whether a floating IP has to stay where it is even if it is not selected, because the Service requests
// it, other Services use it, or it has no replacement yet.
func (g *Group) needs(f *tree.FloatingIP, c choice) bool {
	attached := g.place(f) == Attached
	switch {
	case f.Address != "" && f.Address == g.Desired.ReservedAddress:
		return true
	case g.Desired.FloatingIP == nil, g.Desired.Gone:
		return attached && !g.alone()
	case f == c.asked:
		return true
	case attached:
		// Neutron allows one floating IP per external network on a VIP. An additional one that the user attached stays.
		ours := f == c.current || g.describesService(f) || f.Address == g.Desired.KnownAddress
		return !c.asAsked || !ours
	default:
		mayReturn := g.owns() || g.place(f) == Idle
		return g.known(f) && mayReturn && !c.serves()
	}
}

// replacedManually reports whether f is still in the Service's status although somebody has attached another floating IP
// in its place. If the other floating IP was created for the Service, it is a duplicate and not a manual replacement.
func (g *Group) replacedByHand(f *tree.FloatingIP, c choice) bool {
	if c.current == nil || g.Desired.FloatingIP == nil || g.Desired.FloatingIP.Address != "" {
		return false
	}
	return g.place(f) == Idle && g.known(f) && !g.createdForService(c.current)
}

// replacedByHandover reports whether f is obsolete because another cluster is handing over a load balancer to which f is
// not attached. The handover has marked f as retained, but the cached list may not show that yet.
func (g *Group) replacedByHandover(f *tree.FloatingIP) bool {
	b := g.Actual.Balancer
	return b != nil && g.Desired.Cluster.Awaits(b.Tags) && !b.Behind(*f)
}
