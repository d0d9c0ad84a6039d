package handover

import (
	"fmt"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// If a message to the operator suggests a command, the message ends with "run: " and that command. The command includes
// the flags that select its cluster, because both clusters have PVCs with the same names.

// These are the sections of the manual that describe how to clear the way for a volume.
const (
	manualClaimInTheWay advice.Section = "docs/how-to/hand-over-to-a-new-cluster.md#if-the-new-pvcs-already-have-volumes"
	manualLostCluster   advice.Section = "docs/how-to/hand-over-to-a-new-cluster.md#recover-from-a-lost-cluster"
)

// Kubectl has the values of the flags with which kubectl reaches a cluster. An empty field means kubectl's default.
type Kubectl struct{ Kubeconfig, Context string }

// withFlags appends --kubeconfig and --context, where they are set, to a kubectl or underlay command.
func (k Kubectl) withFlags(command text.Command) text.Command {
	if k.Kubeconfig != "" {
		command += text.Commandf(" --kubeconfig %s", k.Kubeconfig)
	}
	if k.Context != "" {
		command += text.Commandf(" --context %s", k.Context)
	}
	return command
}

// retainCommand returns the command that sets the reclaim policy of a PersistentVolume to Retain.
func (k Kubectl) retainCommand(volume string) text.Command {
	return k.withFlags(text.Commandf(`kubectl patch pv %s -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`, volume))
}

// adviseStoppingPod returns the message that a volume cannot move because a pod of the old cluster uses it. The message
// also says how to stop the pod without losing the volume.
func (p *planner) adviseStoppingPod(vol *volumeState, pod string) string {
	why := fmt.Sprintf("pod %s of the old cluster uses it", pod)
	if vol.oldPV.Spec.PersistentVolumeReclaimPolicy == v1.PersistentVolumeReclaimRetain {
		return why + ". Stop the pod first"
	}
	return fmt.Sprintf("%s. Stopping a pod can delete its PVC and the volume, as in a StatefulSet with whenScaled: Delete. So before you stop the pod, run: %s",
		why, p.OldKubectl.retainCommand(vol.oldPV.Name))
}

// adviseDeletingClaim returns advice on how to delete a PVC of the new cluster that has the name which the moving
// volume needs.
func (p *planner) adviseDeletingClaim(claim *v1.PersistentVolumeClaim) string {
	repair := advice.NewRepair("save its data if you need it, and delete PVC "+claim.Namespace+"/"+claim.Name,
		p.NewKubectl.withFlags(text.Commandf("kubectl delete pvc -n %s %s", claim.Namespace, claim.Name)),
		"pods that use the PVC cannot start until the volume is handed over", manualClaimInTheWay)
	return "It has to make way for the volume" + describeRepair(repair, repairTarget(claim), "to delete it after you have paused GitOps and stopped its pods here")
}

// adviseDeletingReleasedPV returns advice on how to delete a PersistentVolume of the new cluster whose PVC is gone.
func (p *planner) adviseDeletingReleasedPV(pv *v1.PersistentVolume) string {
	repair := advice.NewRepair("set the reclaim policy of PersistentVolume "+pv.Name+" to Retain, and delete it",
		p.NewKubectl.withFlags(text.Commandf("kubectl delete pv %s", pv.Name)),
		"the PersistentVolume is deleted, and its volume is kept", manualClaimInTheWay).Requires(p.NewKubectl.retainCommand(pv.Name))
	return "its PVC here was deleted after the move" + describeRepair(repair, repairTarget(nil), "to let the next handover bind the volume again")
}

// repairTarget returns what is known about the PVC that a repair concerns, which is nil if it no longer exists. A PVC that
// has a PersistentVolume works, and pods may be writing to it.
func repairTarget(claim *v1.PersistentVolumeClaim) advice.Target {
	return advice.Target{Fails: claim == nil || claim.Spec.VolumeName == ""}
}

// describeRepair returns the end of a message: either the words lead and the commands, or the repair in words.
func describeRepair(repair advice.Repair, target advice.Target, lead string) string {
	lines := repair.Lines(target)
	comment := strings.TrimPrefix(string(lines[0]), "# ")
	if !advice.IsCost(lines[0]) {
		return "; " + repair.Clause(target)
	}
	commands := lists.Map(lines[1:], func(c text.Command) string { return string(c) })
	return fmt.Sprintf("; %s (%s), run: %s", lead, comment, strings.Join(commands, " && "))
}

// refuseUnlessNamed returns a message that refuses the move because of a risk, and suggests a remedy. The operator can
// accept the risk by naming the object o on the command line. In that case the function only adds the risk to the notes
// of m, and returns "".
func (p *planner) refuseUnlessNamed(o Object, m *Move, risk, remedy string) string {
	if p.isNamed(o) {
		m.note("%s", risk)
		return ""
	}
	return fmt.Sprintf("%s. %s, or name %s to move it regardless", risk, remedy, o)
}
