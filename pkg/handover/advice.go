package handover

import (
	"fmt"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/text"
)

// If a message to the operator suggests a command, the message ends with "run: " and that command. The command includes
// the flags that select its cluster, because both clusters have PVCs with the same names.

// Kubectl has the values of the flags with which kubectl reaches a cluster. An empty field means kubectl's default.
type Kubectl struct{ Kubeconfig, Context string }

func (k Kubectl) command(format text.Command, args ...any) text.Command {
	return k.withFlags(text.Commandf("kubectl "+format, args...))
}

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
	return k.command("patch pv %s -p %s", volume, `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)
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
// volume needs. Clients may have written to that PVC's volume, so the command first sets its reclaim policy to Retain.
// If the command is run in the wrong cluster, it fails to find that PersistentVolume, and so deletes no PVC.
func (p *planner) adviseDeletingClaim(claim *v1.PersistentVolumeClaim) string {
	remove := p.NewKubectl.command("delete pvc -n %s %s", claim.Namespace, claim.Name)
	if p.New.Volumes[claim.Spec.VolumeName] == nil {
		return fmt.Sprintf("Pause GitOps, stop the PVC's pods here, and run: %s", remove)
	}
	return fmt.Sprintf("To delete that PVC and keep its volume, pause GitOps and, before you stop its pods here, run: %s && %s --wait=false",
		p.NewKubectl.retainCommand(claim.Spec.VolumeName), remove)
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
