package explain

import (
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/text"
)

// sizeHop checks whether a volume that works has the size that its claim asks for.
func (f *claimFacts) sizeHop(evidence string) Hop {
	if !f.grows() {
		return ok(hopVolume, evidence)
	}
	evidence += ", but the PVC requests " + f.claim.Spec.Resources.Requests.Storage().String()
	controllerLog, nodeLog := f.driver.log(f.volume.Value.ID), f.nodePlugin.log(f.volume.Value.ID)
	stuck := func(why string, fix ...text.Command) Hop {
		return broken(hopVolume, evidence, why, slices.Concat(quotaFix(why), []text.Command{f.describe()}, fix)...).asWarning()
	}
	if why := cmp.Or(f.refusal(v1.PersistentVolumeClaimControllerResizeError), latestMessage(f.claimEvents.Value, "VolumeResizeFailed")); why != "" && f.awaitsNode() == nil {
		return stuck(why, controllerLog)
	}
	if why := cmp.Or(f.refusal(v1.PersistentVolumeClaimNodeResizeError), f.filesystemFailure()); why != "" {
		return stuck(why, nodeLog)
	}
	mounted := first(f.pods.Value, hasMounted) != nil
	switch onNode, inCinder := f.awaitsNode(), f.condition(v1.PersistentVolumeClaimResizing); {
	case onNode != nil && !mounted:
		return ok(hopVolume, evidence+": the filesystem will be resized when a pod mounts it")
	case onNode != nil && f.now.Sub(onNode.LastTransitionTime.Time) > stuckAfter:
		return stuck("The volume was resized more than ten minutes ago, but its filesystem was not: the CSI node plugin is not running or is failing.", f.nodePlugin.pods(), nodeLog)
	case onNode == nil && inCinder != nil && f.now.Sub(inCinder.LastTransitionTime.Time) > stuckAfter:
		return stuck("The resize has been in progress for more than ten minutes: the CSI controller has stopped, or Cinder rejects the request.", f.driver.pods(), controllerLog)
	case onNode == nil && inCinder == nil && f.now.Sub(f.lastEdit()) > time.Minute:
		return stuck("The resize has not started: csi-resizer, a container of the CSI controller, is not running.", f.driver.pods())
	}
	return waiting(hopVolume, evidence+": the resize is in progress")
}

// filesystemFailure returns why a kubelet could not resize the filesystem of this volume, or "".
func (f *claimFacts) filesystemFailure() string {
	return cmp.Or(lists.Map(f.pods.Value, func(p v1.Pod) string { return f.volumeFailure(&p, "FileSystemResizeFailed") })...)
}

// grows reports whether the claim has its volume, and asks for more.
func (f *claimFacts) grows() bool {
	return f.claim != nil && !f.awaitsBinding() && f.claim.Spec.Resources.Requests.Storage().Cmp(*f.claim.Status.Capacity.Storage()) > 0
}

// condition returns a condition of the claim if it is true; else nil.
func (f *claimFacts) condition(kind v1.PersistentVolumeClaimConditionType) *v1.PersistentVolumeClaimCondition {
	return first(f.claim.Status.Conditions, func(c *v1.PersistentVolumeClaimCondition) bool { return c.Type == kind && c.Status == v1.ConditionTrue })
}

// awaitsNode returns the condition which says that only the filesystem has yet to grow, or nil.
func (f *claimFacts) awaitsNode() *v1.PersistentVolumeClaimCondition {
	return f.condition(v1.PersistentVolumeClaimFileSystemResizePending)
}

// refusal returns the message of a condition that is true, or "". Unlike an event, a condition does not expire.
func (f *claimFacts) refusal(kind v1.PersistentVolumeClaimConditionType) string {
	c := f.condition(kind)
	if c == nil {
		return ""
	}
	return string(kind) + ": " + oneLine(c.Message)
}

// lastEdit is when the claim was last written, apart from its status. The size was asked for no later.
func (f *claimFacts) lastEdit() time.Time {
	last := f.claim.CreationTimestamp.Time
	for _, entry := range Pointers(f.claim.ManagedFields) {
		if entry.Subresource == "" && entry.Time != nil && entry.Time.After(last) {
			last = entry.Time.Time
		}
	}
	return last
}
