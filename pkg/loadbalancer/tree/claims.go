package tree

// Claims tells one Service which addresses it may use, given what other Services use or request. The zero value means
// that no other Service is involved.
type Claims struct {
	// To has a Claim for each floating IP and VIP, keyed by IP address, and for each user-created port, keyed by port
	// ID.
	To map[string]Claim
	// Leads is true if this Service is responsible for attaching the floating IP of a load balancer that it only
	// shares. That happens after the Service that the load balancer was created for has left it.
	Leads bool
	// Private is the reason why the load balancer must not get a floating IP: one would expose another Service's
	// listener. It is empty if a floating IP is allowed.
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
	// Pinned is true if the floating IP must not be released, because the Service that it was created for still
	// requests its address or sets keep-floatingip. That is another Service, and it counts even while it is being
	// deleted.
	Pinned bool
	// InUse is a message for the user if another Service or cluster is using the address, and "" otherwise. It says who
	// that is and how to obtain the address.
	InUse string
}

// Title says whether a floating IP belongs to a Service even though its description may identify a different Service.
type Title int

const (
	// NoTitle means that only the description of the floating IP determines its owner.
	NoTitle Title = iota
	// Holder means that this Service uses the floating IP: the address is in its status, or in that of the Services
	// that share its load balancer.
	Holder
	// Heir means that this Service uses a floating IP whose original Service has been deleted. This Service becomes the
	// owner, and is written into the floating IP's description.
	Heir
)
