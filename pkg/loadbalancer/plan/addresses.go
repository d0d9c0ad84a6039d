package plan

import (
	"cmp"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// planFloatingIP attaches the wanted floating IP to the VIP port, or removes that of an internal Service. On a load
// balancer with other Services on it, the existing address stays. On one that the Service does not own none is
// attached, since it would make the ports of other Services public.
func (v *view) planFloatingIP() []step.Step {
	intent, current := v.desired.FloatingIP, v.currentAddress()
	switch {
	case intent == nil && current == nil:
		return v.dropIdleAddresses()
	case intent == nil:
		return slices.Concat(v.removeFloatingIP(current), v.dropIdleAddresses(current))
	}
	steps, used := v.attachWanted(intent, current)
	if old := v.manuallyReplacedIP(intent, current); old != nil {
		steps, used = append(steps, v.keepAddress(old)...), append(used, old)
	}
	return slices.Concat(steps, v.dropIdleAddresses(used...))
}

// attachWanted returns the steps to the wanted floating IP, and those that they use.
func (v *view) attachWanted(intent *tree.DesiredFloatingIP, current *tree.FloatingIP) ([]step.Step, []*tree.FloatingIP) {
	found := v.candidate(intent)
	used := []*tree.FloatingIP{current, found}
	switch {
	case current == nil && (intent.Unusable || intent.Withheld != ""), found == nil && (intent.NetworkID == "" || intent.BlockedReason != ""):
		return nil, used
	case current == nil && !v.ownsBalancer() && (found == nil || !v.knownAddress(found)):
		return nil, nil
	case current == nil && !v.ownsBalancer() && !intent.Restores:
		return nil, used // the owner attaches it
	case current == nil:
		return v.attachFloatingIP(intent, found), used
	case intent.Address == "" || !v.mayRemoveFloatingIP():
		return nil, used[:1]
	case intent.Address == current.Address:
		return v.dropReplaced(current), used[:1]
	default:
		return v.replaceFloatingIP(intent, current, found), used
	}
}

// currentAddress is the floating IP at the VIP; the wanted one of several.
func (v *view) currentAddress() *tree.FloatingIP {
	all := v.currentAddresses()
	return cmp.Or(lists.Find(all, v.asksFor), cmp.Or(all...))
}

// currentAddresses are the floating IPs at the VIP: Neutron allows one of each external network.
func (v *view) currentAddresses() []*tree.FloatingIP {
	port := v.vipPort()
	return lists.Filter(v.addresses, func(f *tree.FloatingIP) bool {
		return port != "" && f.PortID == port && (v.needsCreate() || v.balancer.Behind(*f))
	})
}

// mayRemoveFloatingIP reports whether this Service may change the load balancer's floating IP: it owns the load
// balancer, and no other Service uses the address.
func (v *view) mayRemoveFloatingIP() bool { return len(v.others) == 0 && v.ownsBalancer() }

// ownsBalancer reports whether the load balancer is the Service's own, or will be.
func (v *view) ownsBalancer() bool { return v.actual.Owned || v.balancer == nil }

// removeFloatingIP makes the load balancer internal.
func (v *view) removeFloatingIP(current *tree.FloatingIP) []step.Step {
	const why = "the Service is internal"
	switch {
	case !v.mayRemoveFloatingIP():
		return nil
	case v.deletable(current) && !v.keeps(current):
		return []step.Step{DeleteFloatingIP{ID: current.ID, Address: current.Address, Why: why}}
	default:
		return append(v.keepAddress(current), DetachFloatingIP{ID: current.ID, Address: current.Address, Why: why})
	}
}

// attachFloatingIP attaches a floating IP to a VIP without one: the floating IP at
// the wanted address, one of this Service that is idle, or a new one.
func (v *view) attachFloatingIP(intent *tree.DesiredFloatingIP, found *tree.FloatingIP) []step.Step {
	switch {
	case found == nil:
		return []step.Step{CreateFloatingIP{Intent: *intent}}
	case !v.movable(found):
		return nil // in use elsewhere: Check reports it
	default:
		return []step.Step{AttachFloatingIP{ID: found.ID, Address: found.Address, NetworkID: found.NetworkID}}
	}
}

// replaceFloatingIP attaches another floating IP to the VIP. The old one is removed only when the new one is secured:
// one from another external network is attached first, since Neutron refuses it if the VIP's router is not connected
// there. One without our mark, from before the migration, stays in the project: openstack-cloud-controller-manager
// ignores a change of the wanted address, so clients may still use the old one.
func (v *view) replaceFloatingIP(intent *tree.DesiredFloatingIP, current, found *tree.FloatingIP) []step.Step {
	var steps []step.Step
	switch {
	case found == nil:
		found = &tree.FloatingIP{Address: intent.Address, NetworkID: intent.NetworkID}
		steps = append(steps, CreateFloatingIP{Intent: *intent, Unattached: true})
	case !v.movable(found):
		return nil
	}
	drop := v.madeForService(current) && !v.keeps(current)
	if !drop {
		steps = append(steps, v.keepAddress(current)...)
	}
	why := "the Service wants " + intent.Address
	attach, detach := AttachFloatingIP{ID: found.ID, Address: found.Address, NetworkID: found.NetworkID}, DetachFloatingIP{ID: current.ID, Address: current.Address, Why: why}
	if cmp.Or(found.NetworkID, current.NetworkID) != current.NetworkID {
		steps = append(steps, attach, detach)
	} else {
		steps = append(steps, detach, attach)
	}
	if drop {
		steps = append(steps, DeleteFloatingIP{ID: current.ID, Address: current.Address, Why: why})
	}
	return steps
}

// dropReplaced removes the old floating IP after an interrupted replacement: one that this Service created, kept or
// showed.
func (v *view) dropReplaced(current *tree.FloatingIP) []step.Step {
	var steps []step.Step
	for _, f := range v.currentAddresses() {
		why := "the Service wants " + current.Address
		switch {
		case f.ID == current.ID:
		case v.madeForService(f) && !v.keeps(f):
			steps = append(steps, DeleteFloatingIP{ID: f.ID, Address: f.Address, Why: why})
		case v.madeForService(f), v.keptForService(f), f.Address == v.desired.KnownAddress:
			steps = append(steps, v.keepAddress(f)...)
			steps = append(steps, DetachFloatingIP{ID: f.ID, Address: f.Address, Why: why})
		}
	}
	return steps
}

// candidate is the floating IP at the wanted address. Where any will do, it is
// the one on the load balancer that is being replaced, else the one by which the
// Service is known, else an idle one of this Service.
func (v *view) candidate(intent *tree.DesiredFloatingIP) *tree.FloatingIP {
	idle := func(f *tree.FloatingIP) bool {
		network := intent.NetworkID == "" || f.NetworkID == "" || intent.NetworkID == f.NetworkID
		return network && (v.madeForService(f) || v.keptForService(f)) && v.movable(f)
	}
	if intent.Address != "" {
		return lists.Find(v.addresses, v.asksFor)
	}
	reachable := lists.Filter(v.addresses, func(f *tree.FloatingIP) bool { return !slices.Contains(intent.Unreachable, f.NetworkID) })
	return cmp.Or(lists.Find(reachable, v.onReplaced), lists.Find(reachable, v.knownAddress), lists.Find(reachable, idle))
}

// knownAddress reports whether the floating IP is the one by which the Service is known, and idle.
func (v *view) knownAddress(f *tree.FloatingIP) bool {
	return f.Address != "" && f.Address == v.desired.KnownAddress && v.movable(f) &&
		!v.desired.Cluster.IsForeignFloatingIP(v.desired.Service, f.Description)
}

// onReplaced reports whether the floating IP is on the VIP of a load balancer that is recreated.
func (v *view) onReplaced(f *tree.FloatingIP) bool {
	old := cmp.Or(v.balancer, v.deleting)
	return v.needsCreate() && old != nil && old.Behind(*f)
}

// dropIdleAddresses deletes floating IPs of this Service that it neither uses nor asks for. Those of a former load
// balancer go with that.
func (v *view) dropIdleAddresses(used ...*tree.FloatingIP) []step.Step {
	var steps []step.Step
	for _, f := range v.addresses {
		onFormer := slices.ContainsFunc(v.actual.Former, func(b tree.Balancer) bool { return f.PortID != "" && f.PortID == b.Public().PortID })
		if !slices.Contains(used, f) && v.deletable(f) && v.movable(f) && !onFormer && !v.asksFor(f) && !v.keeps(f) {
			steps = append(steps, DeleteFloatingIP{ID: f.ID, Address: f.Address, Why: "the Service does not use it"})
		}
	}
	return steps
}

func (v *view) asksFor(f *tree.FloatingIP) bool {
	return v.desired.FloatingIP != nil && v.desired.FloatingIP.Address == f.Address
}

// markAddresses marks floating IPs before their load balancer is deleted, if they could not be identified as this
// Service's once detached. A user-created VIP port outlives its load balancer, so our floating IP has to be detached
// from it.
func (v *view) markAddresses() []step.Step {
	var steps []step.Step
	for _, f := range v.addresses {
		if !v.deletable(f) || v.keeps(f) && v.desired.Gone {
			continue
		}
		steps = append(steps, v.markAddress(f)...)
		if v.desired.Gone && f.PortID != "" && f.PortID == v.balancer.Public().PortID && v.usersPort(f.PortID) {
			steps = append(steps, DetachFloatingIP{ID: f.ID, Address: f.Address, Why: "its port is not deleted"})
		}
	}
	return steps
}

// usersPort reports whether the VIP port was created by a user. Octavia names the ports that it creates and deletes
// "octavia-lb-" or "ovn-lb-vip-" and the load balancer's id.
// Source: octavia/network/drivers/neutron/allowed_address_pairs.py, allocate_vip;
// ovn_octavia_provider/helper.py, create_vip_port.
func (v *view) usersPort(id string) bool {
	return id == v.desired.Balancer.VIP.PortID || slices.ContainsFunc(v.actual.Ports, func(p tree.Port) bool {
		return p.ID == id && !strings.HasPrefix(p.Name, "octavia-lb-") && !strings.HasPrefix(p.Name, tree.OVNPort)
	})
}

func (v *view) markAddress(f *tree.FloatingIP) []step.Step {
	if v.madeForService(f) {
		return nil
	}
	return []step.Step{DescribeFloatingIP{ID: f.ID, Address: f.Address,
		Description: v.desired.Cluster.FloatingIPDescription(v.desired.Service)}}
}

// dropAddresses releases the floating IPs of a deleted Service, or hands those that it keeps over to the project.
// One on a load balancer that is kept stays for the
// remaining Services.
func (v *view) dropAddresses() []step.Step {
	var steps []step.Step
	for _, f := range v.addresses {
		left := v.balancer != nil && f.PortID == v.balancer.Public().PortID && !v.deletesBalancer() && len(v.others) == 0
		switch {
		case v.keeps(f) && v.movable(f):
			steps = append(steps, v.keepAddress(f)...)
		case !v.keeps(f) && (v.deletable(f) && v.movable(f) || v.madeForService(f) && left):
			steps = append(steps, DeleteFloatingIP{ID: f.ID, Address: f.Address, Why: "the Service is gone"})
		}
	}
	return steps
}

// madeForService reports whether the floating IP was created for this Service of this cluster, wherever it is.
func (v *view) madeForService(f *tree.FloatingIP) bool {
	return v.desired.Cluster.CreatedFloatingIP(v.desired.Service, f.Description)
}

// deletable reports whether the floating IP was created for a Service, and is this one's by its mark, by being on its
// load balancer or, once the Service is gone, by being the address that it had.
func (v *view) deletable(f *tree.FloatingIP) bool {
	if !strings.HasPrefix(f.Description, owner.FloatingIPPrefix) {
		return false
	}
	port := v.desired.Balancer.VIP.PortID
	if b := cmp.Or(v.balancer, v.deleting); b != nil {
		port = b.Public().PortID
	}
	return v.madeForService(f) || v.madeInCluster(f) && (v.desired.Gone && v.knownAddress(f) || f.PortID != "" && f.PortID == port)
}

// madeInCluster reports whether the description of a floating IP names no other cluster: by its mark or, without one,
// by a name that is neither today's nor that in the load balancer's.
func (v *view) madeInCluster(f *tree.FloatingIP) bool {
	if uid := owner.DescribedCluster(f.Description); uid != "" {
		return uid == v.desired.Cluster.UID
	}
	name, _ := owner.ParseDescription(f.Description)
	b := cmp.Or(v.balancer, v.deleting)
	return name == "" || name == v.desired.Cluster.Name || b != nil && name == owner.ClusterOfBalancerName(b.Name)
}

// movable reports whether the floating IP may be moved or deleted: it is detached, or on the VIP port of a load
// balancer that is being deleted.
func (v *view) movable(f *tree.FloatingIP) bool {
	return f.PortID == "" || slices.Contains(v.deletedVIPPorts(), f.PortID)
}

// deletedVIPPorts are the VIP ports of the load balancers that are being deleted.
func (v *view) deletedVIPPorts() []string {
	var ports []string
	users := v.desired.Balancer.VIP.PortID
	onFormer := slices.ContainsFunc(v.actual.Former, func(b tree.Balancer) bool { return b.Public().PortID == users })
	if v.desired.Gone && !onFormer && (v.balancer == nil || v.balancer.Public().PortID != users) {
		ports = append(ports, users)
	}
	if v.deleting != nil {
		ports = append(ports, v.deleting.Public().PortID)
	}
	if v.recreate() || v.desired.Gone && v.deletesBalancer() {
		ports = append(ports, v.balancer.Public().PortID)
	}
	for i := range v.actual.Former {
		if former := v.formerView(i); former.deleting != nil || former.deletesBalancer() {
			ports = append(ports, v.actual.Former[i].Public().PortID)
		}
	}
	return ports
}

// describePort writes the wanted description on the VIP port. On a shared load balancer only the owner does so, since
// two Services would overwrite each other.
func (v *view) describePort() []step.Step {
	text := v.desired.PortDescription
	if text == nil || !v.actual.Owned && len(v.others) > 0 {
		return nil
	}
	id := v.vipPort()
	differs := func(p tree.Port) bool { return p.ID == id && p.Description != *text }
	if id == "" && *text != "" || slices.ContainsFunc(v.actual.Ports, differs) { // a new port has none
		return []step.Step{DescribePort{PortID: id, Description: *text}}
	}
	return nil
}
