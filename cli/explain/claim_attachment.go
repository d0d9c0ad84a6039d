package explain

import (
	"cmp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	storage "k8s.io/api/storage/v1"

	"underlay/internal/advice"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/nodestate"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// targetNodeName returns the name of the node that the volume should be attached to, or "".
func (f *claimFacts) targetNodeName() string { return wantedNode(f.attachment.Value, f.pods.Value) }

func (f *claimFacts) attachmentHop() Hop {
	v := f.volume.Value
	if v == nil {
		return none(hopAttachment, "no volume found")
	}
	if len(v.Attachments) == 0 {
		return f.detachedHop()
	}
	node := f.targetNode
	var others []string
	for _, a := range v.Attachments {
		if node != nil && slices.Contains(serverIDs(node), a.ServerID) {
			return ok(hopAttachment, "attached to "+node.Name+" as "+cmp.Or(a.Device, "a disk"))
		}
		others = append(others, a.ServerID)
	}
	holder := f.serverName(others[0])
	if node == nil {
		return ok(hopAttachment, "attached to "+holder+", and no pod needs the volume")
	}
	if v.Multiattach {
		return affected(hopAttachment, "not yet attached to "+node.Name, "")
	}
	if f.attachedToDeletedServer {
		return broken(hopAttachment, "attached to "+holder+", which does not exist", "The server was deleted, but Cinder still has its attachment.",
			f.orphanFix(v.Attachments[0].ID)...)
	}
	return f.attachedElsewhereHop(others[0], "attached to "+holder+" instead of "+node.Name)
}

// orphanFix returns the lines that delete the attachment to a deleted server. A running driver tries that itself, so they
// are needed only if its attempt has failed.
func (f *claimFacts) orphanFix(attachmentID string) []text.Command {
	request, target := f.attachment.Value, f.target()
	driverRuns := len(f.driverHops) > 0 && f.driverHops[0].State == OK
	target.RepairedAutomatically = driverRuns && (request == nil || request.Status.AttachError == nil)
	return advice.NewRepair("delete attachment "+attachmentID+" in Cinder",
		text.Commandf("openstack --os-volume-api-version 3.44 volume attachment delete %s", attachmentID),
		"Cinder forgets the attachment, which Nova no longer has", block.ManualMultiAttach).
		Requires("# log in with a password first, because Cinder rejects this request from an application credential:").Lines(target)
}

// detachedHop checks a volume that has no attachment in Cinder.
func (f *claimFacts) detachedHop() Hop {
	a := f.attachment.Value
	switch {
	case f.targetNodeName() == "":
		return none(hopAttachment, "no pod needs the volume")
	case a == nil || !a.Status.Attached || a.DeletionTimestamp != nil:
		return affected(hopAttachment, "the volume is not attached yet", "")
	}
	evidence := "the volume is detached, but Kubernetes shows it as attached to " + a.Spec.NodeName
	if f.checkServer().State != OK {
		return affected(hopAttachment, evidence, "Nova detaches a volume on request, and when it deletes or shelves the server.", text.Commandf("underlay explain node %s", a.Spec.NodeName))
	}
	var fix []text.Command
	for _, p := range lists.Pointers(f.pods.Value) {
		if p.Spec.NodeName == a.Spec.NodeName {
			fix = append(fix, advice.NewRepair("delete pod "+p.Name+" if its node no longer has the disk",
				text.Commandf("kubectl -n %s delete pod %s", f.namespace, p.Name),
				"the pod stops, and is created again only if it has a controller", block.ManualNoDevice).
				Requires("# if the node of the pod no longer has the disk:").Lines(f.target())...)
		}
	}
	return broken(hopAttachment, evidence, "The volume was detached manually. csi-attacher attaches it again, but the pod must be recreated to mount it.", fix...)
}

// attachedElsewhereHop checks a volume that is attached to a server other than the one that needs it. It suggests
// detaching the volume only if nothing in Kubernetes shows that this server uses it.
func (f *claimFacts) attachedElsewhereHop(serverID, evidence string) Hop {
	const cause = "The volume can be attached to only one server at a time, and is attached to another one."
	id, list := f.volume.Value.ID, text.Commandf("kubectl get volumeattachments | grep %s", f.pv.Value.Name)
	if serverID == "" || cmp.Or(f.pods.Err, f.attachment.Err) != nil { // it is unknown whether the volume is in use
		return broken(hopAttachment, evidence, cause, text.Commandf("openstack volume show -c attachments %s", id))
	}
	if holder := f.nodeOf(serverID); holder != nil {
		user, away := f.podOn(holder.Name), f.podOn(f.targetNodeName())
		mounted := slices.ContainsFunc(holder.Status.VolumesInUse, func(name v1.UniqueVolumeName) bool { return strings.HasSuffix(string(name), id) })
		switch {
		case user != nil && away != nil:
			return f.twoNodesHop(hopAttachment, user, away)
		case user != nil || mounted || f.attachmentFor(holder.Name) != nil:
			return broken(hopAttachment, evidence, cause+" Kubernetes detaches it when no pod on that node uses it.",
				list, text.Commandf("kubectl get pods --all-namespaces --field-selector spec.nodeName=%s", holder.Name))
		}
	}
	detach := advice.NewRepair("unmount volume "+id+" on server "+serverID+", and then detach it",
		text.Commandf("openstack server remove volume %s %s", serverID, id), "whatever still uses the volume on that server loses its disk", block.ManualMultiAttach).
		Requires("# first stop what uses the volume on that server, and unmount it there")
	return broken(hopAttachment, evidence, cause, append([]text.Command{list}, detach.Lines(f.target())...)...)
}

// attachmentFor returns the VolumeAttachment of the volume for a node, or nil.
func (f *claimFacts) attachmentFor(node string) *storage.VolumeAttachment {
	return first(f.attachments, func(a *storage.VolumeAttachment) bool { return a.Spec.NodeName == node })
}

// nodeOf returns the node of a server, or nil.
func (f *claimFacts) nodeOf(serverID string) *v1.Node {
	return first(f.nodes.Value, func(n *v1.Node) bool { return slices.Contains(serverIDs(n), serverID) })
}

// serverName returns the name of a server's node, or describes the server if it is not a node.
func (f *claimFacts) serverName(serverID string) string {
	if node := f.nodeOf(serverID); node != nil {
		return node.Name
	}
	return "server " + serverID
}

func (f *claimFacts) serverHop() Hop {
	h := f.checkServer()
	h.node = f.targetNodeName()
	return h
}

func (f *claimFacts) checkServer() Hop {
	name := f.targetNodeName()
	node := f.targetNode
	s := f.server.Value
	switch {
	case name == "":
		return none(hopServer, "no pod needs the volume")
	case f.nodes.Err != nil || f.server.Err != nil:
		return unknown(hopServer, cmp.Or(f.nodes.Err, f.server.Err))
	case node == nil:
		return broken(hopServer, "node "+name+" does not exist", "The node was removed while the volume was attached. Kubernetes detaches the volume within six minutes.", "kubectl get volumeattachments")
	case s == nil:
		return broken(hopServer, "the server of node "+name+" does not exist", "The server was deleted. Underlay adds the out-of-service taint to the node, and Kubernetes then detaches the volume.",
			text.Commandf("underlay explain node %s", name), "kubectl get volumeattachments")
	case cloud.IsHostDown(s.HostStatus):
		serves := isRunning(s) && nodestate.Ready(node)
		return hypervisorDownHop(name+": "+s.Status, f.evacuation(s.ID).Lines(f.target())).unlessServing(serves)
	case isRunning(s) && isKubeletRestarting(node, f.now):
		return waiting(hopServer, name+": "+s.Status+", and its kubelet has just reported that it is not Ready")
	case !isRunning(s) || !nodestate.Ready(node):
		state := s.Status
		if !nodestate.Ready(node) {
			state += ", and the node is not Ready"
		}
		if nodestate.OutOfService(node) && !isRunning(s) {
			return broken(hopServer, name+": "+state, "The server is not running."+failoverNote(node, s),
				text.Commandf("underlay explain node %s", name), "kubectl get volumeattachments")
		}
		return broken(hopServer, name+": "+state, "The server is not running, or its kubelet is not reporting. Its pods and volumes stay on the node until it recovers or gets the out-of-service taint."+failoverNote(node, s)+hiddenHypervisorNote(s),
			append([]text.Command{text.Commandf("underlay explain node %s", name)}, f.outOfServiceFix(name, s.Status)...)...).
			losslessIf(isRunning(s) && !nodestate.Unreachable(node))
	}
	return ok(hopServer, name+": "+s.ID+", "+s.Status)
}

// evacuation returns the repair for a server whose hypervisor is down.
func (f *claimFacts) evacuation(serverID string) advice.Repair {
	if v := f.volume.Value; v != nil {
		return v.Evacuation(serverID)
	}
	return cloud.Evacuation(serverID)
}

// volumeAttachmentHop checks the VolumeAttachment, with which Kubernetes requests that the volume be attached to a node.
func (f *claimFacts) volumeAttachmentHop() Hop {
	a := f.attachment.Value
	switch {
	case f.attachment.Err != nil:
		return unknown(hopVolumeAttachment, f.attachment.Err)
	case f.volume.Value == nil:
		return none(hopVolumeAttachment, "no volume found")
	case a == nil && f.targetNodeName() == "":
		return none(hopVolumeAttachment, "no pod needs the volume")
	case a == nil:
		return affected(hopVolumeAttachment, "there is no VolumeAttachment for "+f.targetNodeName(), "kube-controller-manager has not requested an attachment to the pod's node.", f.describeCommand())
	}
	log := f.driver.grepLogsCommand(f.volume.Value.ID)
	show := text.Commandf("kubectl describe volumeattachment %s", a.Name)
	switch failed := a.Status.DetachError; {
	case a.DeletionTimestamp != nil && failed != nil:
		return broken(hopVolumeAttachment, "the volume cannot be detached from "+a.Spec.NodeName, failed.Message, show, log)
	case a.DeletionTimestamp != nil:
		return waiting(hopVolumeAttachment, "the volume is being detached from "+a.Spec.NodeName)
	case a.Status.Attached:
		return ok(hopVolumeAttachment, "attached to "+a.Spec.NodeName)
	case f.attachmentHop().Faulty():
		return affected(hopVolumeAttachment, "the volume cannot be attached to "+a.Spec.NodeName, "")
	case a.Status.AttachError != nil:
		return broken(hopVolumeAttachment, "the volume cannot be attached to "+a.Spec.NodeName, a.Status.AttachError.Message, show, log)
	case f.now.Sub(a.CreationTimestamp.Time) < time.Minute:
		return waiting(hopVolumeAttachment, "the volume is being attached to "+a.Spec.NodeName)
	}
	return affected(hopVolumeAttachment, "the volume is not attached to "+a.Spec.NodeName, "The VolumeAttachment is not being processed: csi-attacher is not running.", f.driver.listPodsCommand(), show)
}
