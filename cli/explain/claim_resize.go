package explain

import (
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/text"
)

// sizeHop checks whether a healthy volume has the size that its claim requests.
func (f *claimFacts) sizeHop(evidence string) Hop {
	if !f.needsResize() {
		return ok(hopVolume, evidence)
	}
	evidence += ", but the PVC requests " + f.claim.Spec.Resources.Requests.Storage().String()
	controllerLog, nodeLog := f.driver.grepLogsCommand(f.volume.Value.ID), f.nodePlugin.grepLogsCommand(f.volume.Value.ID)
	stuck := func(why string, fix ...text.Command) Hop {
		return broken(hopVolume, evidence, why, slices.Concat(quotaFix(why), []text.Command{f.describeCommand()}, fix)...).asWarning()
	}
	if why := cmp.Or(f.conditionMessage(v1.PersistentVolumeClaimControllerResizeError), latestMessage(f.claimEvents.Value, "VolumeResizeFailed")); why != "" && f.filesystemResizePending() == nil {
		return stuck(why, controllerLog)
	}
	if why := cmp.Or(f.conditionMessage(v1.PersistentVolumeClaimNodeResizeError), f.filesystemFailure()); why != "" {
		return stuck(why, nodeLog)
	}
	mounted := first(f.pods.Value, hasMounted) != nil
	switch onNode, inCinder := f.filesystemResizePending(), f.condition(v1.PersistentVolumeClaimResizing); {
	case onNode != nil && !mounted:
		return ok(hopVolume, evidence+": the filesystem will be resized when a pod mounts it")
	case onNode != nil && f.now.Sub(onNode.LastTransitionTime.Time) > stuckAfter:
		return stuck("The volume was resized more than ten minutes ago, but its filesystem was not: the CSI node plugin is not running or is failing.", f.nodePlugin.listPodsCommand(), nodeLog)
	case onNode == nil && inCinder != nil && f.now.Sub(inCinder.LastTransitionTime.Time) > stuckAfter:
		return stuck("The resize has been in progress for more than ten minutes: the CSI controller has stopped, or Cinder rejects the request.", f.driver.listPodsCommand(), controllerLog)
	case onNode == nil && inCinder == nil && f.now.Sub(f.lastEdit()) > time.Minute:
		return stuck("The resize has not started: csi-resizer, a container of the CSI controller, is not running.", f.driver.listPodsCommand())
	}
	return waiting(hopVolume, evidence+": the resize is in progress")
}

// filesystemFailure returns why a kubelet could not resize the filesystem of this volume, or "".
func (f *claimFacts) filesystemFailure() string {
	return cmp.Or(lists.Map(f.pods.Value, func(p v1.Pod) string { return f.volumeFailure(&p, "FileSystemResizeFailed") })...)
}

// needsResize reports whether the claim is bound, and requests more storage than it has.
func (f *claimFacts) needsResize() bool {
	return f.claim != nil && !f.awaitsBinding() && f.claim.Spec.Resources.Requests.Storage().Cmp(*f.claim.Status.Capacity.Storage()) > 0
}

// condition returns the claim's condition of the given type, or nil unless its status is True.
func (f *claimFacts) condition(kind v1.PersistentVolumeClaimConditionType) *v1.PersistentVolumeClaimCondition {
	return first(f.claim.Status.Conditions, func(c *v1.PersistentVolumeClaimCondition) bool { return c.Type == kind && c.Status == v1.ConditionTrue })
}

// filesystemResizePending returns the FileSystemResizePending condition, or nil. It means that the volume has been resized, but not
// its filesystem.
func (f *claimFacts) filesystemResizePending() *v1.PersistentVolumeClaimCondition {
	return f.condition(v1.PersistentVolumeClaimFileSystemResizePending)
}

// conditionMessage returns the type and the message of a condition whose status is True, or "". Unlike an event, a condition
// does not expire.
func (f *claimFacts) conditionMessage(kind v1.PersistentVolumeClaimConditionType) string {
	c := f.condition(kind)
	if c == nil {
		return ""
	}
	return string(kind) + ": " + oneLine(c.Message)
}

// lastEdit returns when the claim was last changed, ignoring its status. The resize was requested at that time or
// earlier.
func (f *claimFacts) lastEdit() time.Time {
	last := f.claim.CreationTimestamp.Time
	for _, entry := range lists.Pointers(f.claim.ManagedFields) {
		if entry.Subresource == "" && entry.Time != nil && entry.Time.After(last) {
			last = entry.Time.Time
		}
	}
	return last
}
