package address

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// choice is the floating IP at which a group is to be reached. Each pointer may be nil.
type choice struct {
	// current is at the VIP now, and asked has the address that the Service names.
	current, asked, chosen *tree.FloatingIP
	// create: a new floating IP is chosen.
	create bool
	// asAsked: the choice has the address that the Service names, and replaces any other.
	asAsked bool
	// early: the load balancer is not ready for the choice.
	early bool
}

// serves reports whether the group will have a floating IP.
func (c choice) serves() bool {
	attaches := c.chosen != nil && !c.early
	return attaches || c.create
}

// choose takes the first floating IP that the group can have:
//
//	the one that the Service asks for, unless that would change the address of other Services
//	the one at the VIP
//	the one by which the group is known
//	where any will do, an idle one of the Service, or a new one
//
// A guest attaches no other than the known one, which would make the ports of other Services public.
func (g *Group) choose() choice {
	all, want := g.floatingIPs(), g.Desired.FloatingIP
	attached := lists.Filter(all, func(f *tree.FloatingIP) bool { return g.place(f) == Attached })
	if want == nil || g.Desired.Gone {
		return choice{current: cmp.Or(attached...)}
	}
	isAsked := func(f *tree.FloatingIP) bool { return f.Address == want.Address }
	isShown := func(f *tree.FloatingIP) bool { return f.Address == g.Desired.KnownAddress }
	c := choice{
		asked:   lists.Find(all, isAsked),
		current: cmp.Or(lists.Find(attached, isAsked), lists.Find(attached, isShown), cmp.Or(attached...)),
	}
	if c.current != nil {
		return g.chooseReplacement(c)
	}
	return g.chooseFirst(c)
}

// chooseReplacement is choose for a VIP that has a floating IP.
func (g *Group) chooseReplacement(c choice) choice {
	mayReplace := g.Desired.FloatingIP.Address != "" && g.alone()
	switch {
	case mayReplace && g.available(c.asked) && !g.tooEarlyToMove(c.asked):
		c.chosen = c.asked
		c.asAsked = true
	case mayReplace && c.asked == nil && g.canCreate():
		c.create = true
		c.asAsked = true
	default:
		c.chosen = c.current
	}
	return c
}

// chooseFirst is choose for a VIP without a floating IP.
func (g *Group) chooseFirst(c choice) choice {
	want := g.Desired.FloatingIP
	usable := lists.Filter(g.floatingIPs(), func(f *tree.FloatingIP) bool {
		return g.available(f) && !slices.Contains(want.Unreachable, f.NetworkID)
	})
	known := lists.Find(usable, g.known)
	// An address that Neutron has refused is tried again only if the group has no other.
	worthTrying := known == nil || slices.Contains(usable, c.asked)
	switch {
	case !g.owns() && !g.Actual.Claims.Leads:
		return c
	case g.owns() && g.available(c.asked) && worthTrying:
		c.chosen = c.asked
	case !g.owns(), want.Address != "":
		c.chosen = known
	default:
		c.chosen = cmp.Or(lists.Find(usable, g.onReplaced), known, lists.Find(usable, g.reusable))
	}
	c.early = want.Unusable || g.Actual.Claims.Private != "" || g.tooEarlyToMove(c.chosen)
	if c.chosen == nil && c.asked == nil {
		c.create = g.owns() && g.canCreate() && !c.early
	}
	return c
}

// available reports whether the table lets the group choose a floating IP; false for nil.
func (g *Group) available(f *tree.FloatingIP) bool {
	return f != nil && ActionFor(Facts{Place: g.place(f), Denied: g.claim(f).Denied != "", Chosen: true}) == Attach
}

func (g *Group) canCreate() bool {
	return g.Desired.FloatingIP.NetworkID != "" && g.Desired.FloatingIP.BlockedReason == ""
}

// onReplaced reports whether a floating IP leads to a load balancer that is recreated.
func (g *Group) onReplaced(f *tree.FloatingIP) bool { return g.Ends && g.Actual.Balancer.Behind(*f) }

// reusable reports whether a floating IP is the Service's, and from where a new one would come.
func (g *Group) reusable(f *tree.FloatingIP) bool {
	want := g.Desired.FloatingIP
	inNetwork := want.NetworkID == "" || f.NetworkID == "" || want.NetworkID == f.NetworkID
	inSubnet := len(want.CIDRs) == 0 || slices.ContainsFunc(want.CIDRs, func(cidr string) bool {
		return (&tree.Subnet{CIDR: cidr}).Contains(f.Address)
	})
	fits := inNetwork && inSubnet && want.BlockedReason == ""
	return fits && g.describesService(f)
}

// tooEarlyToMove reports whether a floating IP leads to a load balancer that works, while the next one does not yet.
func (g *Group) tooEarlyToMove(f *tree.FloatingIP) bool {
	if f == nil || g.place(f) != Vacated {
		return false
	}
	from, to := g.abandonedWith(f), g.balancer()
	if from == nil || !from.Listens {
		return false
	}
	// Some providers never report a load balancer as ONLINE.
	inUse := f.Address == g.Desired.KnownAddress && from.Provisioning != tree.Failed
	works := inUse || from.Serves()
	ready := to != nil && to.Provisioning == tree.Active && !g.Actual.Unresponsive
	return works && !ready
}

// problem is Decision.Problem.
func (g *Group) problem(c choice) error {
	want := g.Desired.FloatingIP
	switch {
	case want == nil && c.current != nil:
		if g.Actual.Owned && !g.alone() {
			return addressError(c.current.Address, "it stays attached although the Service is internal: "+g.whyNotAlone())
		}
		return nil
	case want == nil, g.Desired.Gone:
		return nil
	case c.current != nil:
		if want.Address == "" || c.current == c.asked {
			return nil
		}
		if !g.alone() {
			return addressError(want.Address, c.current.Address+" stays attached: "+g.whyNotAlone())
		}
	case g.Actual.Claims.Private != "":
		return addressError(want.Address, "it is not attached: "+g.Actual.Claims.Private)
	case !g.owns() && want.Address != "":
		return addressError(want.Address, "it is not attached: "+notOwner)
	case !g.owns():
		return nil
	}
	return g.unavailable(c)
}

// unavailable returns why a Service that may choose its floating IP does not get its choice.
func (g *Group) unavailable(c choice) error {
	want, wanted := g.Desired.FloatingIP, c.chosen
	if want.Address != "" {
		wanted = c.asked
	}
	switch {
	case wanted == nil && want.BlockedReason != "":
		return addressError(want.Address, want.BlockedReason)
	case wanted == nil:
		return nil
	case g.claim(wanted).Denied != "":
		return addressError(wanted.Address, g.claim(wanted).Denied)
	case g.place(wanted) == Elsewhere:
		return addressError(wanted.Address, cmp.Or(g.claim(wanted).InUse, "it is in use on port "+wanted.PortID))
	case g.balancer() != nil && g.tooEarlyToMove(wanted):
		return addressError(wanted.Address, fmt.Sprintf("it stays on load balancer %s until load balancer %s works", g.abandonedWith(wanted).ID, g.balancer().ID))
	default:
		return nil
	}
}

const notOwner = "this Service does not own the load balancer"

func (g *Group) whyNotAlone() string {
	if len(g.Others) == 0 {
		return notOwner
	}
	return "the load balancer also serves other Services: " + strings.Join(g.Others, ", ")
}

// addressError says why a floating IP ("": any) is not attached, or not removed.
func addressError(address, why string) error {
	return fmt.Errorf("%s: %s", strings.TrimSpace("floating IP "+address), why)
}
