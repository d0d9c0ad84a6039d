package explain

import (
	"encoding/json"
	"fmt"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/text"
)

// awaitsBinding reports whether the claim names a PersistentVolume that exists, and does not have it yet.
func (f *claimFacts) awaitsBinding() bool {
	return f.claim != nil && f.claim.Status.Phase == v1.ClaimPending && f.persistent.Value != nil
}

// bindingHop checks a claim that awaitsBinding.
func (f *claimFacts) bindingHop() Hop {
	pv := f.persistent.Value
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
		"# this binds the volume, with its data, to the new PVC:", f.giveVolume(ref))
}

func (f *claimFacts) isClaim(ref *v1.ObjectReference) bool {
	hasName := ref.Namespace == f.namespace && ref.Name == f.name
	return hasName && (ref.UID == "" || ref.UID == f.claim.UID)
}

// giveVolume reserves the PersistentVolume for the claim. Without a claimRef, any waiting claim could take it.
func (f *claimFacts) giveVolume(former *v1.ObjectReference) text.Command {
	ref := map[string]*string{"uid": nil}
	if former.Namespace != f.namespace {
		ref["namespace"] = &f.namespace
	}
	if former.Name != f.name {
		ref["name"] = &f.name
	}
	patch, _ := json.Marshal(ref) // strings always marshal
	return text.Commandf("kubectl patch pv %s -p %s", f.persistent.Value.Name, `{"spec":{"claimRef":`+string(patch)+`}}`)
}

// deletionHop checks a claim that is being deleted. Kubernetes keeps it while a pod uses it.
func (f *claimFacts) deletionHop() Hop {
	users := lists.Map(where(f.pods, stays).Value, func(p v1.Pod) string { return p.Name })
	pv := f.persistent.Value
	if len(users) == 0 || pv == nil {
		return waiting(hopClaim, "the PVC is being deleted")
	}
	evidence := "the PVC is being deleted, but is still used by " + joinTruncated(users)
	if pv.Spec.PersistentVolumeReclaimPolicy == v1.PersistentVolumeReclaimRetain {
		return waiting(hopClaim, evidence+"; its volume is retained")
	}
	return broken(hopClaim, evidence, "The PVC was deleted, which cannot be undone. When its last pod terminates, the volume and its data are deleted too.",
		"# to keep the volume for a new PVC:", text.Commandf("kubectl patch pv %s -p %s", pv.Name, `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)).asWarning()
}
