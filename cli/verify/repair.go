package verify

import "underlay/internal/advice"

// These are the sections of the manual that describe the repairs which a finding may suggest.
const (
	manualEgress       advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#pods-cannot-reach-external-addresses"
	manualRouteNotUsed advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#routecreated-but-pods-cannot-communicate"
	manualMasquerading advice.Section = "docs/how-to/run-without-a-cni-plugin.md#masquerading"
)

// causeLocation says what a failed probe shows about the cluster.
type causeLocation int

const (
	// causeMayBeOutside: the probe may have failed because the host that it contacts is down.
	causeMayBeOutside causeLocation = iota
	// causeInCluster: the cluster or its cloud has lost the probe's traffic.
	causeInCluster
)

// probeTarget returns what a failed probe shows about the pods of its node. The controller manager repairs none of the
// faults that only probes reveal.
func probeTarget(location causeLocation) advice.Target {
	return advice.Target{Fails: location == causeInCluster}
}
