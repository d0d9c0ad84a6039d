package explain

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/advice"
	"underlay/internal/nodestate"
)

// target returns what is known about the claim for a repair. The claim fails if it is Pending, or if a pod that needs
// its volume cannot use it.
func (f *claimFacts) target() advice.Target {
	pending := f.claim != nil && f.claim.Spec.VolumeName == "" || f.awaitsBinding()
	return advice.Target{Fails: pending || slices.ContainsFunc(f.pods.Value, func(p v1.Pod) bool { return f.lacksVolume(&p) })}
}

// lacksVolume reports whether a pod waits for the volume, or has lost it together with its attachment or its node.
func (f *claimFacts) lacksVolume(p *v1.Pod) bool {
	if p.Spec.NodeName == "" || p.Spec.NodeName != f.targetNodeName() {
		return p.DeletionTimestamp == nil && awaitsMount(p)
	}
	detached := f.volume.Value != nil && len(f.volume.Value.Attachments) == 0
	nodeIsDown := f.targetNode != nil && (!nodestate.Ready(f.targetNode) || f.server.Value != nil && !isRunning(f.server.Value))
	return awaitsMount(p) || detached || nodeIsDown
}
