package explain

import (
	"encoding/json"
	"fmt"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// awaitsBinding reports whether the claim names an existing PersistentVolume, but is still Pending.
func (f *claimFacts) awaitsBinding() bool {
	return f.claim != nil && f.claim.Status.Phase == v1.ClaimPending && f.pv.Value != nil
}

// bindingHop checks why a claim is not yet bound to the PersistentVolume that it names.
func (f *claimFacts) bindingHop() Hop {
	pv := f.pv.Value
	ref, describe := pv.Spec.ClaimRef, text.Commandf("kubectl describe pv %s", pv.Name)
	if ref == nil || f.isClaim(ref) {
		if why := latestMessage(f.claimEvents.Value, "VolumeMismatch", "FailedBinding"); why != "" && ref == nil {
			return broken(hopClaim, "the PVC is Pending, because "+pv.Name+" does not match it", why, describe, "# delete the PVC, and create it with the StorageClass, size and access modes of the volume")
		}
		return waiting(hopClaim, "the PVC is being bound to "+pv.Name)
	}
	evidence := fmt.Sprintf("the PVC is Pending, and %s is %s", pv.Name, pv.Status.Phase)
	switch {
	case pv.Status.Phase != v1.VolumeReleased:
		return broken(hopClaim, evidence, "The PersistentVolume belongs to another PVC, "+ref.Namespace+"/"+ref.Name+".", describe)
	case pv.Spec.PersistentVolumeReclaimPolicy != v1.PersistentVolumeReclaimRetain:
		return broken(hopClaim, evidence, "The PersistentVolume is being deleted, since its PVC was deleted.", describe)
	}
	return broken(hopClaim, evidence, "The PersistentVolume is Released: its claimRef still refers to a deleted PVC, so no other PVC can bind to it.",
		f.rebind(ref).Lines(f.target())...)
}

func (f *claimFacts) isClaim(ref *v1.ObjectReference) bool {
	hasName := ref.Namespace == f.namespace && ref.Name == f.name
	return hasName && (ref.UID == "" || ref.UID == f.claim.UID)
}

// rebind returns the repair that points the PersistentVolume's claimRef at the claim. It does not simply remove
// the claimRef, because any pending claim could then bind to the volume.
func (f *claimFacts) rebind(former *v1.ObjectReference) advice.Repair {
	ref := map[string]*string{"uid": nil}
	if former.Namespace != f.namespace {
		ref["namespace"] = &f.namespace
	}
	if former.Name != f.name {
		ref["name"] = &f.name
	}
	patch, _ := json.Marshal(ref) // strings always marshal
	return advice.NewRepair("point the claimRef of PersistentVolume "+f.pv.Value.Name+" to this PVC",
		text.Commandf("kubectl patch pv %s -p %s", f.pv.Value.Name, `{"spec":{"claimRef":`+string(patch)+`}}`),
		"the pods of this PVC can read and change the data of the deleted PVC "+former.Namespace+"/"+former.Name, "docs/how-to/use-volumes.md#reuse-a-released-persistentvolume")
}

// deletionHop checks a claim that is being deleted. Kubernetes keeps it while a pod uses it.
func (f *claimFacts) deletionHop() Hop {
	users := lists.Map(filterResult(f.pods, isActive).Value, func(p v1.Pod) string { return p.Name })
	pv := f.pv.Value
	if len(users) == 0 || pv == nil {
		return waiting(hopClaim, "the PVC is being deleted")
	}
	evidence := "the PVC is being deleted, but is still used by " + joinTruncated(users)
	if pv.Spec.PersistentVolumeReclaimPolicy == v1.PersistentVolumeReclaimRetain {
		return waiting(hopClaim, evidence+"; its volume is retained")
	}
	// The repair changes only the reclaim policy, which is about to lose the data, and affects no pod.
	retain := advice.NewRepair("set the reclaim policy of PersistentVolume "+pv.Name+" to Retain",
		text.Commandf("kubectl patch pv %s -p %s", pv.Name, `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`),
		"the volume uses quota until you delete it", "docs/how-to/use-volumes.md#retain-a-volume").Requires("# to keep the volume for a new PVC:")
	return broken(hopClaim, evidence, "The PVC was deleted, which cannot be undone. When its last pod terminates, the volume and its data are deleted too.",
		retain.Lines(advice.Target{Fails: true})...).asWarning()
}
