package explain

import (
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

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
		switch a := f.attachment.Value; {
		case f.node() == "":
			return none(hopAttachment, "no pod needs the volume")
		case a != nil && a.Status.Attached && a.DeletionTimestamp == nil:
			return broken(hopAttachment, "the volume is detached, but Kubernetes shows it as attached to "+a.Spec.NodeName, "The volume was detached manually. csi-attacher attaches it again, but the pod must be recreated to mount it.",
				f.deletePods()...)
		}
		return affected(hopAttachment, "the volume is not attached yet", "")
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
	return broken(hopAttachment, "attached to "+holder+" instead of "+node.Name, "The volume can be attached to only one server at a time, and is attached to another one.",
		text.Commandf("kubectl get volumeattachments | grep %s", f.persistent.Value.Name),
		"# if no pod on that server still uses the volume:", text.Commandf("openstack server remove volume %s %s", others[0], v.ID))
}

// holder returns the name of a server's node, or describes the server if it is not a node.
func (f *claimFacts) holder(serverID string) string {
	for i := range f.nodes.Value {
		if slices.Contains(serverIDs(&f.nodes.Value[i]), serverID) {
			return f.nodes.Value[i].Name
		}
	}
	return "server " + serverID
}

func (f *claimFacts) deletePods() []text.Command {
	var all []text.Command
	for i := range f.pods.Value {
		all = append(all, text.Commandf("kubectl -n %s delete pod %s", f.namespace, f.pods.Value[i].Name))
	}
	return all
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
		return broken(hopServer, "node "+name+" does not exist", "The node was removed while the volume was attached. Kubernetes detaches the volume within six minutes.", "kubectl get volumeattachments")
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

// outOfService frees the volumes of a node. It is only advice for a server that runs or can resume: that would lose its
// disks while it writes.
func outOfService(name, status string) []text.Command {
	if !nodestate.ServerStopped(status) {
		return []text.Command{"# to move its volumes to another node, stop the server and run explain again"}
	}
	return []text.Command{"# only if the server should stay off:", text.Commandf("kubectl taint nodes %s node.kubernetes.io/out-of-service=nodeshutdown:NoExecute --overwrite", name)}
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
	case f.attachmentHop().State == Broken:
		return affected(hopRequest, "the volume cannot be attached to "+a.Spec.NodeName, "")
	case a.Status.AttachError != nil:
		return broken(hopRequest, "the volume cannot be attached to "+a.Spec.NodeName, a.Status.AttachError.Message, show, log)
	case f.now.Sub(a.CreationTimestamp.Time) < time.Minute:
		return waiting(hopRequest, "the volume is being attached to "+a.Spec.NodeName)
	}
	return affected(hopRequest, "the volume is not attached to "+a.Spec.NodeName, "The VolumeAttachment is not being processed: csi-attacher is not running.", f.driver.pods(), show)
}

// mountHop checks what the kubelet did, by the events of the pods.
func (f *claimFacts) mountHop() Hop {
	if f.pods.Err != nil {
		return unknown(hopMount, f.pods.Err)
	}
	if len(f.pods.Value) == 0 {
		return none(hopMount, "no pod uses the PVC")
	}
	var started, waitingPods []string
	for i := range f.pods.Value {
		if p := &f.pods.Value[i]; p.Status.Phase == v1.PodRunning {
			started = append(started, p.Name)
		} else {
			waitingPods = append(waitingPods, p.Name)
		}
	}
	if len(waitingPods) == 0 {
		return ok(hopMount, "mounted by "+joinTruncated(started))
	}
	log := f.nodePlugin.log(VolumeID(f.persistent.Value))
	describe := text.Commandf("kubectl -n %s describe pod %s", f.namespace, waitingPods[0])
	attached := f.attachment.Value != nil && f.attachment.Value.Status.Attached
	failed := latestMessage(f.podEvents.Value, "FailedMount", "FailedMapVolume")
	holder := first(f.pods.Value, func(p *v1.Pod) bool { return p.Spec.NodeName == f.node() })
	away := first(f.pods.Value, func(p *v1.Pod) bool {
		return p.Spec.NodeName != "" && p.Spec.NodeName != f.node() && p.Status.Phase != v1.PodRunning
	})
	switch v := f.volume.Value; {
	case holder != nil && away != nil && attached && v != nil && !v.Multiattach: // Kubernetes says so in one event, which expires
		return broken(hopMount, away.Name+" is on "+away.Spec.NodeName+", but "+holder.Name+" uses the volume on "+f.node(), "The volume can be attached to only one node at a time, but pods on two nodes use it.",
			text.Commandf("kubectl -n %s get pod %s %s -o wide", f.namespace, holder.Name, away.Name), "# stop one of the pods. A Deployment with such a volume needs the Recreate strategy").degradedIf(len(started) > 0)
	case failed != "" && attached:
		return broken(hopMount, joinTruncated(waitingPods)+" cannot mount the volume", failed, describe, log)
	case f.podEvents.Err != nil:
		return unknown(hopMount, f.podEvents.Err)
	case latestMessage(f.podEvents.Value, "FailedAttachVolume") != "" || !attached:
		return affected(hopMount, "waiting for the volume: "+joinTruncated(waitingPods), latestMessage(f.podEvents.Value, "FailedAttachVolume"), describe)
	}
	return waiting(hopMount, "still starting: "+joinTruncated(waitingPods))
}
