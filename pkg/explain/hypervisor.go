package explain

import (
	"underlay/internal/hypervisor"
	"underlay/internal/text"
	"underlay/pkg/instances"
)

// hypervisorDownHop is the hop of a server whose host_status shows that its hypervisor is down.
func hypervisorDownHop(evidence string, s *instances.Server) Hop {
	return broken(hopServer, evidence+", but its hypervisor is down",
		"Nova cannot reach the hypervisor, so it cannot stop the server, or attach or detach volumes. The server may still be running. To recover, "+hypervisor.Advice(s.ID)+".",
		"# your OpenStack administrator can run this after the host is powered off:", text.Commandf("openstack server evacuate %s", s.ID),
		"# that rebuilds a local root disk from the image. Since OpenStack 2023.1 it leaves the server stopped, so run explain again")
}

// hiddenHypervisorNote returns a sentence, after a space, for a silent node whose server Nova shows as running. It returns
// "" if the cloud shows the state of the hypervisor.
func hiddenHypervisorNote(s *instances.Server) string {
	if s == nil || !running(s) || s.HostStatus != "" {
		return ""
	}
	return " If the server does not respond and does not stop, its hypervisor may be down: " + hypervisor.Advice(s.ID) + "."
}
