package tree

// Claims describes how other Services limit the addresses that one Service may use. The zero value means that no other
// Service is involved.
type Claims struct {
	// To holds the claim to each floating IP and VIP, keyed by IP address, and to each user-created port, keyed by ID.
	To map[string]Claim
	// Leads is true if the Service attaches the floating IP of a shared load balancer that it does not own, because the
	// owning Service no longer uses that load balancer.
	Leads bool
	// Private explains why the load balancer must not get a floating IP, which would expose another Service's listener.
	// It is empty if a floating IP is allowed.
	Private string
}

// Claim describes whether a Service may use one address, and whether other Services compete for it.
type Claim struct {
	// Denied explains why the Service may not use the address. It is empty if the Service may use it.
	Denied string
	Title  Title
	// Contested is true if another Service requests the address, or is waiting to get it back.
	Contested bool
	// Stranded is true if the floating IP is attached to a port that the Service's load balancer no longer uses.
	Stranded bool
	// Pinned is true if the floating IP must be retained, because it was created for another Service that requests it
	// by address or has keep-floatingip. That Service may be undergoing cleanup at the same time.
	Pinned bool
	// InUse is a message that says which other Service or cluster has the address on its load balancer, and how to
	// obtain the address. It is empty if there is no such Service or cluster.
	InUse string
}

// Title is the reason why a floating IP belongs to a Service even if its description refers to another Service.
type Title int

const (
	// NoTitle means that only the description of the floating IP determines its owner.
	NoTitle Title = iota
	// Holder means that the floating IP is the published address of the Service, or of the Services that share its load
	// balancer.
	Holder
	// Heir is like Holder, but the Service in the description has been deleted. This Service inherits the floating IP,
	// and the description will be updated to refer to it.
	Heir
)
