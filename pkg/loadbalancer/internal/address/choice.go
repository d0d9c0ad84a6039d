package address

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

// choice describes the floating IP selected for the Services that share a load balancer. Each pointer can be nil.
type choice struct {
	// current is the floating IP on the VIP, requested is the one that the Service specifies, and chosen is the one
	// that the VIP should have.
	current, requested, chosen *tree.FloatingIP
	// create is true if a new floating IP has to be created.
	create bool
	// replacesOthers is true if the requested floating IP takes the place of the ones now attached to the VIP.
	replacesOthers bool
	// notReady is true if the load balancer is not ready for the selected floating IP yet.
	notReady bool
}

// providesFloatingIP reports whether the load balancer keeps or gets a floating IP now, either an existing or a new
// one.
func (c choice) providesFloatingIP() bool {
	attaches := c.chosen != nil && !c.notReady
	return attaches || c.create
}

// chooseFloatingIP selects the floating IP for the load balancer. It takes the first of these that is available:
//
//	the floating IP that the Service requests, unless that would change the address of other Services
//	the floating IP that is attached to the VIP
//	the floating IP in the status of the Service, or of the Services that share its load balancer
//	if no address is requested, an unattached floating IP of the Service, or a new one
//
// A Service that does not own the load balancer can only reattach the floating IP in its status. Attaching a different
// one would expose the ports of the other Services at a new public address.
func (in *Input) chooseFloatingIP() choice {
	all, desired := in.floatingIPs(), in.Desired.FloatingIP
	attached := lists.Filter(all, func(f *tree.FloatingIP) bool { return in.attachment(f) == Attached })
	if desired == nil || in.Desired.Gone {
		return choice{current: cmp.Or(attached...)}
	}
	isRequested := func(f *tree.FloatingIP) bool { return f.Address == desired.Address }
	isPublished := func(f *tree.FloatingIP) bool { return f.Address == in.Desired.KnownAddress }
	c := choice{
		requested: lists.Find(all, isRequested),
		current:   cmp.Or(lists.Find(attached, isRequested), lists.Find(attached, isPublished), cmp.Or(attached...)),
	}
	if c.current != nil {
		return in.keepOrReplaceCurrent(c)
	}
	return in.chooseForVIPWithoutFloatingIP(c)
}

// keepOrReplaceCurrent chooses between the floating IP on the VIP and the one that the Service requests.
func (in *Input) keepOrReplaceCurrent(c choice) choice {
	mayReplace := in.Desired.FloatingIP.Address != "" && in.isSoleUser()
	switch {
	case mayReplace && in.canAttach(c.requested) && !in.tooEarlyToMove(c.requested):
		c.chosen = c.requested
		c.replacesOthers = true
	case mayReplace && c.requested == nil && in.canCreateFloatingIP():
		c.create = true
		c.replacesOthers = true
	default:
		c.chosen = c.current
	}
	return c
}

// chooseForVIPWithoutFloatingIP selects a floating IP for a VIP that has none.
func (in *Input) chooseForVIPWithoutFloatingIP(c choice) choice {
	desired := in.Desired.FloatingIP
	usable := lists.Filter(in.floatingIPs(), func(f *tree.FloatingIP) bool {
		return in.canAttach(f) && !slices.Contains(desired.Unreachable, f.NetworkID)
	})
	published := lists.Find(usable, in.isPublished)
	// If Neutron has rejected the network of the requested floating IP as unreachable, prefer the floating IP in the
	// Service's status. Try the requested one again only if the status has no usable one.
	worthTrying := published == nil || slices.Contains(usable, c.requested)
	switch {
	case !in.ownsBalancer() && !in.Actual.Claims.Leads:
		return c
	case in.ownsBalancer() && in.canAttach(c.requested) && worthTrying:
		c.chosen = c.requested
	case !in.ownsBalancer(), desired.Address != "":
		c.chosen = published
	default:
		c.chosen = cmp.Or(lists.Find(usable, in.onReplacedBalancer), published, lists.Find(usable, in.isReusable))
	}
	c.notReady = desired.Unusable || in.Actual.Claims.Private != "" || in.tooEarlyToMove(c.chosen)
	if c.chosen == nil && c.requested == nil {
		c.create = in.ownsBalancer() && in.canCreateFloatingIP() && !c.notReady
	}
	return c
}

func (in *Input) canAttach(f *tree.FloatingIP) bool {
	return f != nil && ActionFor(Facts{Attachment: in.attachment(f), Denied: in.claim(f).Denied != "", Chosen: true}) == Attach
}

// canCreateFloatingIP reports whether a new floating IP can be created: its network is known, and nothing blocks the
// creation.
func (in *Input) canCreateFloatingIP() bool {
	return in.Desired.FloatingIP.NetworkID != "" && in.Desired.FloatingIP.BlockedReason == ""
}

// onReplacedBalancer reports whether a floating IP is attached to a load balancer that is being deleted and recreated.
func (in *Input) onReplacedBalancer(f *tree.FloatingIP) bool {
	return in.DeletesBalancer && in.Actual.Balancer.Behind(*f)
}

// isReusable reports whether a floating IP belongs to the Service, and is in the network and subnet from which a new
// floating IP would be allocated.
func (in *Input) isReusable(f *tree.FloatingIP) bool {
	desired := in.Desired.FloatingIP
	inNetwork := desired.NetworkID == "" || f.NetworkID == "" || desired.NetworkID == f.NetworkID
	inSubnet := len(desired.CIDRs) == 0 || slices.ContainsFunc(desired.CIDRs, func(cidr string) bool {
		return (&neutron.Subnet{CIDR: cidr}).Contains(f.Address)
	})
	fits := inNetwork && inSubnet && desired.BlockedReason == ""
	return fits && in.belongsToService(f)
}

// tooEarlyToMove reports whether f should stay on the Service's previous load balancer for the moment, because that
// load balancer still works and the new one is not ready. f may be nil.
func (in *Input) tooEarlyToMove(f *tree.FloatingIP) bool {
	if f == nil || in.attachment(f) != Vacated {
		return false
	}
	from, to := in.abandonedBalancerOf(f), in.balancer()
	if from == nil || !from.HasListener {
		return false
	}
	// Some providers never report ONLINE. The previous load balancer therefore also counts as working if it is not in
	// ERROR, and f is in the Service's status.
	inUse := f.Address == in.Desired.KnownAddress && from.Provisioning != tree.Failed
	works := inUse || from.Serves()
	ready := to != nil && to.Provisioning == tree.Active && !in.Actual.Unresponsive
	return works && !ready
}

// explainUnmetRequest returns why a floating IP cannot be attached or detached as the Service requests, or nil.
func (in *Input) explainUnmetRequest(c choice) error {
	desired := in.Desired.FloatingIP
	switch {
	case desired == nil && c.current != nil:
		if in.Actual.Owned && !in.isSoleUser() {
			return addressError(c.current.Address, "it stays attached although the Service is internal: "+in.cannotDetachReason())
		}
		return nil
	case desired == nil, in.Desired.Gone:
		return nil
	case c.current != nil:
		if desired.Address == "" || c.current == c.requested {
			return nil
		}
		if !in.isSoleUser() {
			return addressError(desired.Address, c.current.Address+" stays attached: "+in.cannotDetachReason())
		}
	case in.Actual.Claims.Private != "" && !desired.Unusable:
		return addressError(desired.Address, "it is not attached: "+in.Actual.Claims.Private)
	case !in.ownsBalancer() && desired.Address != "":
		return addressError(desired.Address, "it is not attached: "+notOwnerMessage)
	case !in.ownsBalancer():
		return nil
	}
	return in.checkFloatingIPAvailable(c)
}

// checkFloatingIPAvailable returns an error that explains why the requested or selected floating IP cannot be used now,
// or nil.
func (in *Input) checkFloatingIPAvailable(c choice) error {
	desired, wanted := in.Desired.FloatingIP, c.chosen
	if desired.Address != "" {
		wanted = c.requested
	}
	switch {
	case wanted == nil && desired.BlockedReason != "":
		return addressError(desired.Address, desired.BlockedReason)
	case wanted == nil:
		return nil
	case in.claim(wanted).Denied != "":
		return addressError(wanted.Address, in.claim(wanted).Denied)
	case in.attachment(wanted) == Elsewhere:
		return addressError(wanted.Address, cmp.Or(in.claim(wanted).InUse, "it is in use on port "+wanted.PortID))
	case in.balancer() != nil && in.tooEarlyToMove(wanted):
		return addressError(wanted.Address, fmt.Sprintf("it stays on load balancer %s until load balancer %s works", in.abandonedBalancerOf(wanted).ID, in.balancer().ID))
	default:
		return nil
	}
}

const notOwnerMessage = "this Service does not own the load balancer"

func (in *Input) cannotDetachReason() string {
	if len(in.OtherServices) == 0 {
		return notOwnerMessage
	}
	return "the load balancer also serves other Services: " + strings.Join(in.OtherServices, ", ")
}

// addressError formats an error about a floating IP. address may be empty.
func addressError(address, why string) error {
	return fmt.Errorf("%s: %s", strings.TrimSpace("floating IP "+address), why)
}
