package explain

import (
	"cmp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	storage "k8s.io/api/storage/v1"

	"underlay/internal/hypervisor"
	"underlay/internal/nodestate"
	"underlay/internal/text"
)

// node returns the name of the node that the volume should be attached to, or "".
func (f *claimFacts) node() string { return wantedNode(f.attachment.Value, f.pods.Value) }

func (f *claimFacts) attachmentHop() Hop {
	v := f.volume.Value
	if v == nil {
		return none(hopAttachment, "no volume found")
	}
	if len(v.Attachments) == 0 {
		return f.detachedHop()
	}
	node := f.target
	var others []string
	for _, a := range v.Attachments {
		if node != nil && slices.Contains(serverIDs(node), a.ServerID) {
			return ok(hopAttachment, "attached to "+node.Name+" as "+cmp.Or(a.Device, "a disk"))
		}
		others = append(others, a.ServerID)
	}
	holder := f.holder(others[0])
	if node == nil {
		return ok(hopAttachment, "attached to "+holder+", and no pod needs the volume")
	}
	if v.Multiattach {
		return affected(hopAttachment, "not yet attached to "+node.Name, "")
	}
	if f.holderGone {
		return broken(hopAttachment, "attached to "+holder+", which does not exist", "The server was deleted, but Cinder still has its attachment.",
			"# log in with a password first, because Cinder rejects this request from an application credential:",
			text.Commandf("openstack --os-volume-api-version 3.44 volume attachment delete %s", v.Attachments[0].ID))
	}
	return f.attachedElsewhereHop(others[0], "attached to "+holder+" instead of "+node.Name)
}

// detachedHop checks a volume that has no attachment in Cinder.
func (f *claimFacts) detachedHop() Hop {
	a := f.attachment.Value
	switch {
	case f.node() == "":
		return none(hopAttachment, "no pod needs the volume")
	case a == nil || !a.Status.Attached || a.DeletionTimestamp != nil:
		return affected(hopAttachment, "the volume is not attached yet", "")
	}
	evidence := "the volume is detached, but Kubernetes shows it as attached to " + a.Spec.NodeName
	if f.checkServer().State != OK {
		return affected(hopAttachment, evidence, "Nova detaches a volume on request, and when it deletes or shelves the server.", text.Commandf("underlay explain node %s", a.Spec.NodeName))
	}
	var fix []text.Command
	for _, p := range Pointers(f.pods.Value) {
		if p.Spec.NodeName == a.Spec.NodeName {
			fix = append(fix, text.Commandf("kubectl -n %s delete pod %s", f.namespace, p.Name))
		}
	}
	return broken(hopAttachment, evidence, "The volume was detached manually. csi-attacher attaches it again, but the pod must be recreated to mount it.", fix...)
}

// attachedElsewhereHop checks a volume that another server has than the one that needs it. It detaches the volume only if
// nothing in Kubernetes shows that the server uses it.
func (f *claimFacts) attachedElsewhereHop(serverID, evidence string) Hop {
	const cause = "The volume can be attached to only one server at a time, and is attached to another one."
	id, list := f.volume.Value.ID, text.Commandf("kubectl get volumeattachments | grep %s", f.persistent.Value.Name)
	if serverID == "" || cmp.Or(f.pods.Err, f.attachment.Err) != nil { // who uses it is not known
		return broken(hopAttachment, evidence, cause, text.Commandf("openstack volume show -c attachments %s", id))
	}
	if holder := f.nodeOf(serverID); holder != nil {
		user, away := f.podOn(holder.Name), f.podOn(f.node())
		mounted := slices.ContainsFunc(holder.Status.VolumesInUse, func(name v1.UniqueVolumeName) bool { return strings.HasSuffix(string(name), id) })
		switch {
		case user != nil && away != nil:
			return f.twoNodesHop(hopAttachment, user, away)
		case user != nil || mounted || f.requestFor(holder.Name) != nil:
			return broken(hopAttachment, evidence, cause+" Kubernetes detaches it when no pod on that node uses it.",
				list, text.Commandf("kubectl get pods --all-namespaces --field-selector spec.nodeName=%s", holder.Name))
		}
	}
	return broken(hopAttachment, evidence, cause, list, "# if nothing on that server uses the volume:", text.Commandf("openstack server remove volume %s %s", serverID, id))
}

// requestFor returns the VolumeAttachment of the volume for a node, or nil.
func (f *claimFacts) requestFor(node string) *storage.VolumeAttachment {
	return first(f.attachments, func(a *storage.VolumeAttachment) bool { return a.Spec.NodeName == node })
}

// nodeOf returns the node of a server, or nil.
func (f *claimFacts) nodeOf(serverID string) *v1.Node {
	return first(f.nodes.Value, func(n *v1.Node) bool { return slices.Contains(serverIDs(n), serverID) })
}

// holder returns the name of a server's node, or describes the server if it is not a node.
func (f *claimFacts) holder(serverID string) string {
	if node := f.nodeOf(serverID); node != nil {
		return node.Name
	}
	return "server " + serverID
}

func (f *claimFacts) serverHop() Hop {
	h := f.checkServer()
	h.node = f.node()
	return h
}

func (f *claimFacts) checkServer() Hop {
	name := f.node()
	node := f.target
	s := f.server.Value
	switch {
	case name == "":
		return none(hopServer, "no pod needs the volume")
	case f.nodes.Err != nil || f.server.Err != nil:
		return unknown(hopServer, cmp.Or(f.nodes.Err, f.server.Err))
	case node == nil:
		return broken(hopServer, "node "+name+" does not exist", "The node was removed while the volume was attached. Kubernetes detaches the volume within six minutes.", f.releaseFromRemovedNode(name)...)
	case s == nil:
		return broken(hopServer, "the server of node "+name+" does not exist", "The server was deleted. Underlay adds the out-of-service taint to the node, and Kubernetes then detaches the volume.",
			text.Commandf("underlay explain node %s", name), "kubectl get volumeattachments")
	case hypervisor.IsDown(s.HostStatus):
		serves := running(s) && nodestate.Ready(node)
		return hypervisorDownHop(name+": "+s.Status, s).degradedIf(serves).losslessIf(serves)
	case !running(s) || !nodestate.Ready(node):
		state := s.Status
		if !nodestate.Ready(node) {
			state += ", and the node is not Ready"
		}
		if nodestate.OutOfService(node) && !running(s) {
			return broken(hopServer, name+": "+state, "The server is not running."+failoverNote(node, s),
				text.Commandf("underlay explain node %s", name), "kubectl get volumeattachments")
		}
		return broken(hopServer, name+": "+state, "The server is not running, or its kubelet is not reporting. Its pods and volumes stay on the node until it recovers or gets the out-of-service taint."+failoverNote(node, s)+hiddenHypervisorNote(s),
			append([]text.Command{text.Commandf("underlay explain node %s", name)}, outOfService(name, s.Status)...)...)
	}
	return ok(hopServer, name+": "+s.ID+", "+s.Status)
}

// releaseFromRemovedNode deletes the VolumeAttachment of a node that does not exist. That detaches the volume even from a
// running server, so it is advised only if Cinder shows no attachment. While a pod is left on the node, Kubernetes would
// create the VolumeAttachment again.
func (f *claimFacts) releaseFromRemovedNode(name string) []text.Command {
	fix := []text.Command{"kubectl get volumeattachments"}
	a, v := f.requestFor(name), f.volume.Value
	deletable := a != nil && a.DeletionTimestamp == nil
	detachedInCinder := v != nil && len(v.Attachments) == 0
	switch {
	case !deletable || !detachedInCinder || f.pods.Err != nil:
		return fix
	case f.podOn(name) != nil:
		return append(fix, "# Kubernetes removes the pods of the node within a minute. Then run explain again")
	default:
		return append(fix, "# no server has the volume, so this safely shortens the wait to a minute:", text.Commandf("kubectl delete volumeattachment %s", a.Name))
	}
}

// outOfService frees the volumes of a node. It is only advice for a server that runs or can resume: that would lose its
// disks while it writes.
func outOfService(name, status string) []text.Command {
	if !nodestate.ServerStopped(status) {
		return []text.Command{"# to move its volumes to another node, stop the server and run explain again"}
	}
	return []text.Command{"# only if the server should stay off:", taintOutOfService(name)}
}

// requestHop checks the VolumeAttachment, by which Kubernetes asks for the volume on a node.
func (f *claimFacts) requestHop() Hop {
	a := f.attachment.Value
	switch {
	case f.attachment.Err != nil:
		return unknown(hopRequest, f.attachment.Err)
	case f.volume.Value == nil:
		return none(hopRequest, "no volume found")
	case a == nil && f.node() == "":
		return none(hopRequest, "no pod needs the volume")
	case a == nil:
		return affected(hopRequest, "there is no VolumeAttachment for "+f.node(), "kube-controller-manager has not requested an attachment to the pod's node.", f.describe())
	}
	log := f.driver.log(f.volume.Value.ID)
	show := text.Commandf("kubectl describe volumeattachment %s", a.Name)
	switch failed := a.Status.DetachError; {
	case a.DeletionTimestamp != nil && failed != nil:
		return broken(hopRequest, "the volume cannot be detached from "+a.Spec.NodeName, failed.Message, show, log)
	case a.DeletionTimestamp != nil:
		return waiting(hopRequest, "the volume is being detached from "+a.Spec.NodeName)
	case a.Status.Attached:
		return ok(hopRequest, "attached to "+a.Spec.NodeName)
	case f.attachmentHop().Faulty():
		return affected(hopRequest, "the volume cannot be attached to "+a.Spec.NodeName, "")
	case a.Status.AttachError != nil:
		return broken(hopRequest, "the volume cannot be attached to "+a.Spec.NodeName, a.Status.AttachError.Message, show, log)
	case f.now.Sub(a.CreationTimestamp.Time) < time.Minute:
		return waiting(hopRequest, "the volume is being attached to "+a.Spec.NodeName)
	}
	return affected(hopRequest, "the volume is not attached to "+a.Spec.NodeName, "The VolumeAttachment is not being processed: csi-attacher is not running.", f.driver.pods(), show)
}
