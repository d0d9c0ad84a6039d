package tree

// An amphora reports all its listeners, pools and members to Octavia in one compressed UDP datagram. It drops a report that
// is too large, and Octavia then fails it over, and its successors too.
// Source: octavia/amphorae/backends/health_daemon/{health_daemon,health_sender}.py.

// maxDatagramBytes is the largest payload of a UDP datagram over IPv4.
const maxDatagramBytes = 65_507

// HeartbeatCapacity returns the number of members that an amphora with this many listeners can report, whatever their
// states and traffic counters are. It is negative if the listeners alone do not fit.
func HeartbeatCapacity(listeners int) int {
	const headerBytes, listenerAndPoolBytes, memberBytes = 400, 104, 24
	return (maxDatagramBytes - headerBytes - listeners*listenerAndPoolBytes) / memberBytes
}

// MayFitHeartbeat reports whether an amphora can report this many listeners and members while they compress best: all
// members are healthy, and there is no traffic.
func MayFitHeartbeat(listeners, members int) bool {
	const headerBytes, listenerAndPoolBytes, memberBytes = 250, 69, 22.3
	return float64(headerBytes+listeners*listenerAndPoolBytes)+float64(members)*memberBytes <= maxDatagramBytes
}
