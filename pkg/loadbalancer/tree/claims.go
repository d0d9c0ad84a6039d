package tree

// Claims tells one Service which addresses it may use, given what other Services use or request. The zero value means
// that no other Service is involved.
type Claims struct {
	// To has an entry for each floating IP and VIP, keyed by IP address, and for each user-created port, keyed by ID.
	To map[string]Claim
	// Leads is true if this Service manages the floating IP of a shared load balancer, because the owning Service has
	// left.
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
	// Pinned is true if the floating IP must not be released. It was created for another Service, which protects it by
	// requesting its address or with keep-floatingip. This holds even while that Service is being deleted.
	Pinned bool
	// InUse is a message for the user if another Service or cluster is using the address, and "" otherwise. It says who
	// that is and how to obtain the address.
	InUse string
}

// Title is a Service's right to a floating IP. It overrides the owner that is written in the floating IP's description.
type Title int

const (
	// NoTitle means that only the description of the floating IP determines its owner.
	NoTitle Title = iota
	// Holder means that the floating IP is in the status of this Service, or of the Services that share its load
	// balancer.
	Holder
	// Heir means that this Service uses a floating IP whose original Service has been deleted. This Service becomes the
	// owner, and is written into the floating IP's description.
	Heir
)
