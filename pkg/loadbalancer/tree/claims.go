package tree

// Claims tells one Service which addresses it is allowed to use, given what other Services use or request. The zero
// value means that no other Service is involved.
type Claims struct {
	// To has a Claim for each floating IP and VIP, keyed by IP address, and for each user-created port, keyed by port
	// ID.
	To map[string]Claim
	// Leads is true if this Service must attach the floating IP of a shared load balancer that it does not own. A
	// Service takes on that task after the load balancer's owner has stopped using the load balancer.
	Leads bool
	// Private is a message that explains why the load balancer must not get a floating IP, which would expose another
	// Service's listener. It is empty if a floating IP is allowed.
	Private string
	// StaysInternal is true if the Service is treated as internal although its settings do not say so: an unknown key may
	// request that, and its record of the last reconcile has been erased.
	StaysInternal bool
}

// Claim describes whether a Service is allowed to use one address, and whether other Services compete for it.
type Claim struct {
	// Denied explains why the Service is not allowed to use the address. It is empty if the use is allowed.
	Denied string
	Title  Title
	// Contested is true if another Service requests the address, or is waiting to get it back.
	Contested bool
	// Stranded is true if the floating IP is attached to a port that the Service's load balancer no longer uses.
	Stranded bool
	// Pinned is true if the floating IP must not be released, because it was created for another Service that still
	// requests its address or sets keep-floatingip. This holds even while that other Service is being deleted.
	Pinned bool
	// KeptByOthers is true if the floating IP's description records a request to keep it, and another Service that has
	// or shares the floating IP makes that request.
	KeptByOthers bool
	// InUse is a message for the user if another Service or cluster is using the address, and "" otherwise. It says who
	// that is and how to obtain the address.
	InUse string
}

// Title is a Service's right to a floating IP that comes from using it. It applies even if the floating IP's
// description names a different Service.
type Title int

const (
	// NoTitle means that only the description of the floating IP determines its owner.
	NoTitle Title = iota
	// Holder means that this Service uses the floating IP: the address is in the status of this Service, or of the
	// Services that share its load balancer.
	Holder
	// Heir means that this Service uses a floating IP that was created for another, deleted Service. This Service
	// becomes the owner, and the floating IP's description is updated to name it.
	Heir
)
