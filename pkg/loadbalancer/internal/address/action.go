// Package address decides what becomes of an address: a floating IP, a VIP of either family, or a user's port. It is pure.
//
// Addresses are held by groups. A group is the Services of one load balancer, and a lone Service is a group of one.
// Package assign ranks the claims of all Services, the table here gives each address its fate, and package plan turns
// fates into steps.
package address

// Place is where an address leads, as one group sees it.
type Place int

const (
	// Idle leads nowhere.
	Idle Place = iota
	// Attached leads to the group's load balancer.
	Attached
	// Vacated leads to a load balancer or a port that its last Service is leaving.
	Vacated
	// Elsewhere leads to anything else.
	Elsewhere
)

// Facts are all that the fate of an address depends on.
type Facts struct {
	Place Place
	// Denied: another group has a better claim, or cloud.conf forbids the address.
	Denied bool
	// Chosen: the group is to be reached at the address. Early: its load balancer is not ready for that.
	Chosen, Early bool
	// Needed: the Service asks for the address, or the group has no replacement for it.
	Needed bool
	// Contested: another Service asks for the address, or waits to get it back.
	Contested bool
	// Created: this cluster created the address for the group.
	Created bool
	// Kept: the user wants the address to stay in the project.
	Kept bool
	// Leaving: the Service no longer wants a load balancer.
	Leaving bool
}

// Action is what becomes of an address.
type Action string

const (
	// Ignore never attaches, detaches or releases the address.
	Ignore Action = "ignore"
	// Attach leads the address to the group's load balancer. A VIP or a port is attached by creating the load balancer.
	Attach Action = "attach"
	// Hold leaves the address where it is.
	Hold Action = "hold"
	// Detach detaches the address.
	Detach Action = "return"
	// Keep detaches the address, and marks it so that no Service releases it.
	Keep Action = "keep"
	// Release deletes the address. No other fate is beyond repair.
	Release Action = "release"
)

// ActionFor returns the fate in the first row that matches. docs/developing/design-of-load-balancers.md has the same rows.
func ActionFor(f Facts) Action {
	switch {
	case f.Place == Elsewhere, f.Denied:
		return Ignore
	case f.Chosen && !f.Early:
		return Attach
	case f.Chosen, f.Needed:
		return Hold
	case !f.Created:
		return Detach
	case f.Contested && f.Place != Attached && !f.Leaving:
		return Hold
	case f.Contested, f.Kept:
		return Keep
	default:
		return Release
	}
}

// GivesUp reports whether the address is to stop leading to the group's load balancer.
func (f Action) GivesUp() bool { return f == Detach || f == Keep || f == Release }
