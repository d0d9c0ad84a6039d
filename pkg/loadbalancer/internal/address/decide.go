package address

import (
	"slices"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// Input is the state from which Decide selects actions: the desired and actual state of one Service, the other Services
// on its load balancer, and the load balancers that are going to be deleted.
type Input struct {
	Desired *tree.Desired
	// Actual is the observed state. Its floating IPs must be sorted.
	Actual *tree.Actual
	// OtherServices are the names of the other Services on Actual.Balancer.
	OtherServices []string
	// DeletesBalancer is true if Actual.Balancer is being deleted, or is going to be deleted.
	DeletesBalancer bool
	// Abandoned are the Service's previous load balancers that are going to be deleted.
	Abandoned []Abandoned
}

// Abandoned is a load balancer that is going to be deleted because its last Service has moved to another load balancer.
type Abandoned struct {
	*tree.Balancer
	// Owned is true if the load balancer was created for the Service that has moved. HasListener is true if it still has
	// a listener of that Service.
	Owned, HasListener bool
}

// FloatingIPState is an observed floating IP with the action that was selected for it.
type FloatingIPState struct {
	*tree.FloatingIP
	Facts
	Action Action
	// PreviousBalancer is set if the floating IP is still attached to a load balancer in Input.Abandoned.
	PreviousBalancer *Abandoned
	// NewDescription is the description to set on the floating IP, or "" to leave it unchanged.
	NewDescription string
	// KeepRequestUpdate is the description to set if only its record of a request to keep the floating IP is outdated,
	// and "" otherwise. Unlike NewDescription, no other change depends on it.
	KeepRequestUpdate string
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
func Decide(in Input) Decision {
	c := in.chooseFloatingIP()
	d := Decision{Create: c.create, Problem: in.explainUnmetRequest(c)}
	for _, f := range in.floatingIPs() {
		a := &FloatingIPState{FloatingIP: f, Facts: in.buildFacts(f, c), PreviousBalancer: in.abandonedBalancerOf(f)}
		a.Action = ActionFor(a.Facts)
		a.NewDescription = in.newDescription(a)
		if a.NewDescription == "" {
			a.KeepRequestUpdate = in.keepRequestUpdate(a)
		}
		d.Addresses = append(d.Addresses, a)
	}
	return d
}

// buildFacts collects the inputs from which ActionFor selects the action for f.
func (in *Input) buildFacts(f *tree.FloatingIP, c choice) Facts {
	retained := in.isRetainedByService(f)
	// A Service that is being cleaned up must mark a retained floating IP in its description, so that no Service
	// deletes it later. ActionFor ignores denied addresses, so do not set Denied even if another Service has priority
	// for f.
	mustMarkRetained := in.Desired.Gone && retained && in.createdForService(f)
	return Facts{
		Attachment: in.attachment(f),
		Denied:     in.claim(f).Denied != "" && !mustMarkRetained,
		Chosen:     f == c.chosen,
		NotReady:   c.notReady,
		Needed:     in.mustStayInPlace(f, c),
		Contested:  in.claim(f).Contested || in.replacedByHandover(f),
		Created:    in.createdByCluster(f),
		Retained:   retained || in.claim(f).Pinned || in.replacedManually(f, c),
		CleaningUp: in.Desired.Gone,
	}
}

// isRetainedByService reports whether f must not be deleted because the Service has keep-floatingip, or explicitly
// requests its address.
func (in *Input) isRetainedByService(f *tree.FloatingIP) bool {
	return in.Desired.KeepFloatingIP || f.Address != "" && f.Address == in.Desired.PinnedAddress
}

func (in *Input) floatingIPs() []*tree.FloatingIP { return lists.Pointers(in.Actual.FloatingIPs) }

// claim returns what package assign has determined about f: whether the Service is allowed to use it, and whether
// others need it.
func (in *Input) claim(f *tree.FloatingIP) tree.Claim { return in.Actual.Claims.To[f.Address] }

// balancer returns the Service's load balancer, or nil if there is none or it is going to be deleted.
func (in *Input) balancer() *tree.Balancer {
	if in.DeletesBalancer {
		return nil
	}
	return in.Actual.Balancer
}

// ownsBalancer reports whether the Service owns its load balancer, or is going to create its own.
func (in *Input) ownsBalancer() bool { return in.Actual.Owned || in.balancer() == nil }

// isSoleUser reports whether the Service owns the load balancer and shares it with no other Service. Only such a
// Service is allowed to detach a floating IP.
func (in *Input) isSoleUser() bool { return in.ownsBalancer() && len(in.OtherServices) == 0 }

func (in *Input) attachment(f *tree.FloatingIP) Attachment {
	switch {
	case f.PortID == "", in.claim(f).Stranded:
		return Unattached
	case in.attachedToVIP(f):
		return Attached
	case in.isOnVacatedPort(f):
		return Vacated
	default:
		return Elsewhere
	}
}

// attachedToVIP reports whether a floating IP is attached to the Service's load balancer, or to the port on which that
// load balancer is going to be created.
func (in *Input) attachedToVIP(f *tree.FloatingIP) bool {
	switch {
	case in.Desired.Gone:
		return false
	case in.balancer() != nil:
		return in.balancer().Behind(*f)
	default:
		return in.onRequestedPort(f)
	}
}

// isOnVacatedPort reports whether f is attached to a load balancer or port that no Service is going to use. See
// Vacated.
func (in *Input) isOnVacatedPort(f *tree.FloatingIP) bool {
	if isAttachedToBalancer(in.Actual.Balancer, f) {
		lastOnUserBalancer := in.Desired.Gone && len(in.OtherServices) == 0 && in.createdForService(f)
		return in.DeletesBalancer || lastOnUserBalancer
	}
	leavesPort := in.Desired.Gone && in.onRequestedPort(f)
	return leavesPort || in.abandonedBalancerOf(f) != nil
}

// onRequestedPort reports whether a floating IP is attached to the VIP port that the Service specifies, and no other
// Service uses it there.
func (in *Input) onRequestedPort(f *tree.FloatingIP) bool {
	onPrevious := slices.ContainsFunc(in.Actual.Former, func(b tree.Balancer) bool { return isAttachedToBalancer(&b, f) })
	servesOthers := onPrevious && in.abandonedBalancerOf(f) == nil
	return f.PortID != "" && f.PortID == in.Desired.Balancer.VIP.PortID && !servesOthers
}

func (in *Input) abandonedBalancerOf(f *tree.FloatingIP) *Abandoned {
	return lists.First(in.Abandoned, func(b Abandoned) bool { return isAttachedToBalancer(b.Balancer, f) })
}

func isAttachedToBalancer(b *tree.Balancer, f *tree.FloatingIP) bool {
	return b != nil && f.PortID != "" && f.PortID == b.Public().PortID
}

// mustStayInPlace reports whether f has to stay where it is, even if it is not the selected floating IP.
func (in *Input) mustStayInPlace(f *tree.FloatingIP, c choice) bool {
	attached := in.attachment(f) == Attached
	switch {
	case f.Address != "" && f.Address == in.Desired.ReservedAddress:
		return true
	case in.Desired.FloatingIP == nil, in.Desired.Gone:
		return attached && !in.isSoleUser()
	case f == c.requested:
		return true
	case attached:
		// A VIP can have one floating IP per external network. Do not detach an extra one that the user attached.
		ours := f == c.current || in.belongsToService(f) || f.Address == in.Desired.KnownAddress
		return !c.replacesOthers || !ours
	default:
		mayReattach := in.ownsBalancer() || in.attachment(f) == Unattached
		return in.isPublished(f) && mayReattach && !c.providesFloatingIP()
	}
}

// replacedManually reports whether a user has detached f, which is still in the Service's status, and attached another
// floating IP. The result is false if the controller created that other floating IP for the Service.
func (in *Input) replacedManually(f *tree.FloatingIP, c choice) bool {
	if c.current == nil || in.Desired.FloatingIP == nil || in.Desired.FloatingIP.Address != "" {
		return false
	}
	return in.attachment(f) == Unattached && in.isPublished(f) && !in.createdForService(c.current)
}

// replacedByHandover reports whether the Service is receiving a load balancer from another cluster, and f is not
// attached to that load balancer. f is then obsolete, but must not be deleted. Checking f's description is not enough:
// the handover marks f there as kept, but the cache might not have that change yet.
func (in *Input) replacedByHandover(f *tree.FloatingIP) bool {
	b := in.Actual.Balancer
	return b != nil && in.Desired.Cluster.Awaits(b.Tags) && !b.Behind(*f)
}
