package address

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// choice describes the floating IP selected for the Services that share a load balancer. Each pointer may be nil.
type choice struct {
	// current is attached to the VIP now, requested has the address that the Service specifies, and chosen is the
	// selected floating IP.
	current, asked, chosen *tree.FloatingIP
	// create is true if a new floating IP has to be created.
	create bool
	// replacesOthers is true if the selected floating IP has the requested address, and replaces any other on the VIP.
	asAsked bool
	// notReady is true if the load balancer is not ready for the selected floating IP yet.
	early bool
}

// providesFloatingIP reports whether the load balancer will have a floating IP after this choice is applied.
func (c choice) serves() bool {
	attaches := c.chosen != nil && !c.early
	return attaches || c.create
}

// choose selects the floating IP for the load balancer. It takes the first of these that is available:
//
//	the floating IP that the Service requests, unless that would change the address of other Services
//	the floating IP that is attached to the VIP
//	the floating IP that is published in the status of the Service or its guests
//	if no address is requested, an unattached floating IP of the Service, or a new one
//
// A guest Service attaches only the published floating IP, because any other would make the ports of other Services
// public.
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

// chooseReplacement decides whether the floating IP on the VIP stays, or is replaced by the one that the Service
// requests.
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

// chooseInitial selects a floating IP for a VIP that has none.
func (g *Group) chooseFirst(c choice) choice {
	want := g.Desired.FloatingIP
	usable := lists.Filter(g.floatingIPs(), func(f *tree.FloatingIP) bool {
		return g.available(f) && !slices.Contains(want.Unreachable, f.NetworkID)
	})
	known := lists.Find(usable, g.known)
	// A requested address that Neutron has rejected is tried again only if there is no published address to fall back on.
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

// available reports whether ActionFor would allow a floating IP to be attached. It returns false if f is nil.
func (g *Group) available(f *tree.FloatingIP) bool {
	return f != nil && ActionFor(Facts{Place: g.place(f), Denied: g.claim(f).Denied != "", Chosen: true}) == Attach
}

func (g *Group) canCreate() bool {
	return g.Desired.FloatingIP.NetworkID != "" && g.Desired.FloatingIP.BlockedReason == ""
}

// onReplacedBalancer reports whether a floating IP is attached to a load balancer that is being deleted and recreated.
func (g *Group) onReplaced(f *tree.FloatingIP) bool { return g.Ends && g.Actual.Balancer.Behind(*f) }

// reusable reports whether a floating IP belongs to the Service, and is in the network and subnet from which a new
// floating IP would be allocated.
func (g *Group) reusable(f *tree.FloatingIP) bool {
	want := g.Desired.FloatingIP
	inNetwork := want.NetworkID == "" || f.NetworkID == "" || want.NetworkID == f.NetworkID
	inSubnet := len(want.CIDRs) == 0 || slices.ContainsFunc(want.CIDRs, func(cidr string) bool {
		return (&tree.Subnet{CIDR: cidr}).Contains(f.Address)
	})
	fits := inNetwork && inSubnet && want.BlockedReason == ""
	return fits && g.describesService(f)
}

// tooEarlyToMove reports whether a floating IP is attached to a previous load balancer that still works, while the new
// load balancer is not ready.
func (g *Group) tooEarlyToMove(f *tree.FloatingIP) bool {
	if f == nil || g.place(f) != Vacated {
		return false
	}
	from, to := g.abandonedWith(f), g.balancer()
	if from == nil || !from.Listens {
		return false
	}
	// Some providers never report a load balancer as ONLINE, so a published address also counts as a sign that it works.
	inUse := f.Address == g.Desired.KnownAddress && from.Provisioning != tree.Failed
	works := inUse || from.Serves()
	ready := to != nil && to.Provisioning == tree.Active && !g.Actual.Unresponsive
	return works && !ready
}

// problem returns an error that explains why a floating IP cannot be attached or detached as the Service requests, or
// nil.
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

// checkAvailable returns an error that explains why the requested or selected floating IP cannot be used now, or nil.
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

// addressError returns an error that explains why a floating IP is not attached or not removed. address is empty if the
// Service requests no particular address.
func addressError(address, why string) error {
	return fmt.Errorf("%s: %s", strings.TrimSpace("floating IP "+address), why)
}
