package address

import (
	"slices"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// Group is a Service with those that share its load balancer, and what becomes of its load balancers.
type Group struct {
	Desired *tree.Desired
	// Actual has its floating IPs sorted.
	Actual *tree.Actual
	// Others are the names of the other Services on Actual.Balancer.
	Others []string
	// Ends: Actual.Balancer is being deleted, or is to be.
	Ends bool
	// Abandoned are the former load balancers that end.
	Abandoned []Abandoned
}

// Abandoned is a load balancer that ends because its last Service has moved to another.
type Abandoned struct {
	*tree.Balancer
	// Owned: it was created for that Service. Listens: it has a listener of that Service.
	Owned, Listens bool
}

// FloatingIPState is a floating IP as it was observed, with its fate.
type FloatingIPState struct {
	*tree.FloatingIP
	Facts
	Action Action
	// From is the abandoned load balancer that has the floating IP, or nil.
	From *Abandoned
	// Mark is the description that the floating IP is to get; "" if it keeps its own.
	Mark string
}

// Decision has the fates of a group's floating IPs.
type Decision struct {
	Addresses []*FloatingIPState
	// Create: the group is to get a new floating IP.
	Create bool
	// Problem is why the group does not get what the Service asks for.
	Problem error
}

// Find returns the floating IP with this address, or nil.
func (d Decision) Find(address string) *FloatingIPState {
	return lists.Find(d.Addresses, func(a *FloatingIPState) bool { return a.Address == address })
}

// Chosen returns the floating IP at which the group is to be reached, or nil.
func (d Decision) Chosen() *FloatingIPState {
	return lists.Find(d.Addresses, func(a *FloatingIPState) bool { return a.Chosen })
}

// Decide gives each floating IP in Actual its fate.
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
	// Whoever gets the address next must find it marked as kept.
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

// pins reports whether the Service keeps a floating IP by naming its address.
func (g *Group) pins(f *tree.FloatingIP) bool {
	return f.Address != "" && f.Address == g.Desired.PinnedAddress
}

func (g *Group) floatingIPs() []*tree.FloatingIP { return lists.Pointers(g.Actual.FloatingIPs) }

func (g *Group) claim(f *tree.FloatingIP) tree.Claim { return g.Actual.Claims.To[f.Address] }

// balancer returns the load balancer that stays, or nil.
func (g *Group) balancer() *tree.Balancer {
	if g.Ends {
		return nil
	}
	return g.Actual.Balancer
}

// owns reports whether the load balancer is the Service's own, or will be.
func (g *Group) owns() bool { return g.Actual.Owned || g.balancer() == nil }

// alone reports whether the Service may take a floating IP off the load balancer.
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

// atVIP reports whether a floating IP leads to the load balancer that serves the Service, or will when that is created.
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

// vacates reports whether no Service will be left behind a floating IP.
func (g *Group) vacates(f *tree.FloatingIP) bool {
	if onPortOf(g.Actual.Balancer, f) {
		lastOnHandMade := g.Desired.Gone && len(g.Others) == 0 && g.createdForService(f)
		return g.Ends || lastOnHandMade
	}
	leavesPort := g.Desired.Gone && g.onUsersPort(f)
	return leavesPort || g.abandonedWith(f) != nil
}

// onUsersPort reports whether a floating IP is on the port that the Service names, and serves no other Service there.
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

// needs is Facts.Needed.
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
		// Neutron allows one floating IP of each external network. A further one that the user attached stays.
		ours := f == c.current || g.describesService(f) || f.Address == g.Desired.KnownAddress
		return !c.asAsked || !ours
	default:
		mayReturn := g.owns() || g.place(f) == Idle
		return g.known(f) && mayReturn && !c.serves()
	}
}

// replacedByHand reports whether the Service still shows a floating IP in whose place somebody has attached another. If
// both were created for the Service, one is a duplicate.
func (g *Group) replacedByHand(f *tree.FloatingIP, c choice) bool {
	if c.current == nil || g.Desired.FloatingIP == nil || g.Desired.FloatingIP.Address != "" {
		return false
	}
	return g.place(f) == Idle && g.known(f) && !g.createdForService(c.current)
}

// replacedByHandover reports whether an arriving load balancer replaces a floating IP. The handover has marked the
// floating IP as kept, but the list may be older than that mark.
func (g *Group) replacedByHandover(f *tree.FloatingIP) bool {
	b := g.Actual.Balancer
	return b != nil && g.Desired.Cluster.Awaits(b.Tags) && !b.Behind(*f)
}
