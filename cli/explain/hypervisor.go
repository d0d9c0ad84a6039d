package explain

import (
	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/pkg/instances"
)

// hypervisorDownHop returns the hop for a server whose host_status shows that its hypervisor is down. evacuation has the
// lines of cloud.Evacuation.
func hypervisorDownHop(evidence string, evacuation []text.Command) Hop {
	return broken(hopServer, evidence+", but its hypervisor is down",
		"Nova cannot reach the hypervisor, so it cannot stop the server, or attach or detach volumes. The server may still be running. To recover, "+cloud.HypervisorAdvice+".",
		evacuation...)
}

// hiddenHypervisorNote returns a hint that the hypervisor may be down, for an unresponsive node whose server Nova shows
// as running. The text begins with a space. It is "" if the cloud shows the state of the hypervisor.
func hiddenHypervisorNote(s *instances.Server) string {
	if s == nil || !isRunning(s) || s.HostStatus != "" {
		return ""
	}
	return " If the server does not respond and does not stop, " + cloud.HypervisorMayBeDown + "."
}
