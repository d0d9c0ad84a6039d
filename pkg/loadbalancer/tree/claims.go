package tree

// Claims is what the other Services mean for the addresses of one Service. The zero value is that of a Service which is
// alone in its cluster.
type Claims struct {
	// To has floating IPs and VIPs by their address, and users' ports by their id.
	To map[string]Claim
	// Leads: the Service is a guest, and attaches the group's floating IP in place of an owner that has left.
	Leads bool
	// Private says why a listener of another Service must not get a floating IP; "" if all may.
	Private string
}

// Claim is the standing of a Service towards one address.
type Claim struct {
	// Denied says why the Service may not have the address; "" if it may.
	Denied string
	Title  Title
	// Contested: another Service asks for the address, or waits to get it back.
	Contested bool
	// Stranded: the floating IP is on a port that the group's load balancer has left.
	Stranded bool
	// Pinned: the floating IP was created for another Service, which names it or has keep-floatingip, and may be
	// leaving at the same time.
	Pinned bool
	// InUse names the other Service or cluster whose load balancer has the address, and says how to get it; "" if there is none.
	InUse string
}

// Title says why a floating IP counts as a Service's own although its description may name another Service.
type Title int

const (
	// NoTitle leaves the decision to the description.
	NoTitle Title = iota
	// Holder means that the Service's group is known by the floating IP.
	Holder
	// Heir means that the Service in the description is gone, too. The description is to name the heir.
	Heir
)
