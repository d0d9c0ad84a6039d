package handover

import (
	"fmt"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/text"
)

// A note or a refusal that has a command ends with "run: " and the command. The command names its cluster: both
// clusters have claims of the same name.

// Kubectl has the flags with which kubectl reaches a cluster; "" for its default.
type Kubectl struct{ Kubeconfig, Context string }

func (k Kubectl) command(format text.Command, args ...any) text.Command {
	return k.complete(text.Commandf("kubectl "+format, args...))
}

// complete adds the flags to a command of kubectl or underlay.
func (k Kubectl) complete(command text.Command) text.Command {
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

// adviseStoppingPod returns the refusal for a volume that a pod of the old cluster uses.
func (p *planner) adviseStoppingPod(vol *volumeState, pod string) string {
	why := fmt.Sprintf("pod %s of the old cluster uses it", pod)
	if vol.oldPV.Spec.PersistentVolumeReclaimPolicy == v1.PersistentVolumeReclaimRetain {
		return why + ". Stop the pod first"
	}
	return fmt.Sprintf("%s. Stopping a pod can delete its PVC and the volume, as in a StatefulSet with whenScaled: Delete. So before you stop the pod, run: %s",
		why, p.OldKubectl.retainCommand(vol.oldPV.Name))
}

// adviseDeletingClaim returns advice on how to delete a PVC of the new cluster that is in the way. Clients may have
// written to that PVC's volume, so the command first sets its reclaim policy to Retain. If the command is run in the
// wrong cluster, that first part fails, and no PVC is deleted.
func (p *planner) adviseDeletingClaim(claim *v1.PersistentVolumeClaim) string {
	remove := p.NewKubectl.command("delete pvc -n %s %s", claim.Namespace, claim.Name)
	if p.New.Volumes[claim.Spec.VolumeName] == nil {
		return fmt.Sprintf("Pause GitOps, stop the PVC's pods here, and run: %s", remove)
	}
	return fmt.Sprintf("To delete that PVC and keep its volume, pause GitOps and, before you stop its pods here, run: %s && %s --wait=false",
		p.NewKubectl.retainCommand(claim.Spec.VolumeName), remove)
}

// unlessNamed returns the refusal for a risk. Naming the object accepts the risk, which is then a note.
func (p *planner) unlessNamed(o Object, m *Move, risk, remedy string) string {
	if p.names(o) {
		m.note("%s", risk)
		return ""
	}
	return fmt.Sprintf("%s. %s, or name %s to move it regardless", risk, remedy, o)
}
