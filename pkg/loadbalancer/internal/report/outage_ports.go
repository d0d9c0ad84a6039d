package report

import (
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// confirmHealthyAfter is how long a port must look healthy before it counts as having served. New members are ONLINE
// until their first health checks have failed, and Cluster.unready may not have the Service yet.
const confirmHealthyAfter = podCheckPeriod + 10*time.Second

// portHistory records which ports of a Service have served since the Service last had no pods. Only these ports can have
// lost clients.
type portHistory map[tree.Key]*portState

type portState struct {
	served bool
	// wasDown is true if the port has been seen without a healthy member.
	wasDown bool
	// healthySince is when the port began to look healthy, or zero.
	healthySince time.Time
}

// portsOf returns the ports in the Service's spec. Unlike the desired listeners, they exist while the Service is invalid.
func portsOf(service *v1.Service) []tree.Key {
	return lists.Map(service.Spec.Ports, func(p v1.ServicePort) tree.Key {
		return tree.Key{Transport: tree.Protocol(cmp.Or(p.Protocol, v1.ProtocolTCP)), Port: int(p.Port)}
	})
}

// withPorts returns the history of exactly these ports. initial returns the state of a port that h does not have.
func (h portHistory) withPorts(ports []tree.Key, initial func(tree.Key) *portState) portHistory {
	updated := make(portHistory, len(ports))
	for _, port := range ports {
		if updated[port] = h[port]; h[port] == nil {
			updated[port] = initial(port)
		}
	}
	return updated
}

// record adds the result of one check. A port may be in neither list, for example if it has no listener.
func (h portHistory) record(healthy, down []tree.Key) {
	for port, state := range h {
		state.wasDown = state.wasDown || slices.Contains(down, port)
		switch {
		case !slices.Contains(healthy, port):
			state.healthySince = time.Time{}
		case state.healthySince.IsZero():
			state.healthySince = time.Now()
		case time.Since(state.healthySince) >= confirmHealthyAfter:
			state.served = true
		}
	}
}

// reset records that the Service has no pods, so that no port counts as having served.
func (h portHistory) reset() {
	for _, state := range h {
		*state = portState{wasDown: true}
	}
}

func (h portHistory) hasServed(port tree.Key) bool { return h[port] != nil && h[port].served }

// toStore returns the ports that must not count as having served after a restart. It leaves out the new ports that have
// always looked healthy, so that most Services need no write.
func (h portHistory) toStore() (ports []tree.Key) {
	for port, state := range h {
		if state.wasDown && !state.served {
			ports = append(ports, port)
		}
	}
	return ports
}
