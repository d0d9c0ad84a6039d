// Package address decides whether an address is attached, detached, kept or deleted. An address is a floating IP, a VIP,
// or a user-created port. The package makes no API calls.
//
// An address belongs jointly to all Services that share a load balancer. Package assign decides which Service can use
// it, this package selects an action for it, and package plan turns the action into API calls.
package address

// Attachment says what an address is attached to, from the point of view of one Service.
type Attachment int

const (
	// Unattached means that the address is not in use.
	Unattached Attachment = iota
	// Attached means that the address is attached to the Service's load balancer.
	Attached
	// Vacated means that the address is attached to something that no Service is going to use: a load balancer that is
	// going to be deleted, or a user-created load balancer or port whose last Service is leaving.
	Vacated
	// Elsewhere means that the address is attached to a port for which neither Attached nor Vacated applies, such as a
	// server's port.
	Elsewhere
)

// Facts are the inputs from which ActionFor selects the action for an address.
type Facts struct {
	Attachment Attachment
	// Denied is true if a Service on another load balancer has priority for the address, or cloud.conf forbids it.
	Denied bool
	// Chosen is true if the address is selected for the load balancer. NotReady is true if the load balancer is not ready
	// for the selected address yet.
	Chosen, NotReady bool
	// Needed is true if the address must stay where it is even if it is not selected, for example because the Service
	// requests it, or the load balancer has no other address to use yet.
	Needed bool
	// Contested is true if another Service requests the address, or waits to get it back.
	Contested bool
	// Created is true if this cluster created the address for one of the Services on the load balancer.
	Created bool
	// Retained is true if the user wants the address to stay in the project.
	Retained bool
	// CleaningUp is true if the Service no longer needs a load balancer.
	CleaningUp bool
}

// Action says what the controller does with an address.
type Action string

const (
	// Ignore never attaches, detaches or releases the address.
	Ignore Action = "ignore"
	// Attach attaches the address to the Service's load balancer. A VIP or port is attached by creating the load balancer
	// with it.
	Attach Action = "attach"
	// Hold leaves the address where it is for the moment, because this or another Service still needs it.
	Hold Action = "hold"
	// Detach detaches the address, and leaves it in the project.
	Detach Action = "detach"
	// Keep detaches the address, and changes its description so that no Service deletes it later.
	Keep Action = "keep"
	// Release deletes the address. It is the only action that cannot be undone.
	Release Action = "release"
)

// ActionFor returns the action for an address. The cases match the table in docs/developing/design-of-load-balancers.md.
func ActionFor(f Facts) Action {
	switch {
	case f.Attachment == Elsewhere, f.Denied:
		return Ignore
	case f.Chosen && !f.NotReady:
		return Attach
	case f.Chosen, f.Needed:
		return Hold
	case !f.Created:
		return Detach
	case f.Contested && f.Attachment != Attached && !f.CleaningUp:
		return Hold
	case f.Contested, f.Retained:
		return Keep
	default:
		return Release
	}
}

// RemovesAddress reports whether the action takes the address away from the load balancer.
func (a Action) RemovesAddress() bool { return a == Detach || a == Keep || a == Release }
