package explain

import (
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// mountHop checks from the pods' status and events whether the kubelet has mounted the volume.
func (f *claimFacts) mountHop() Hop {
	if f.pods.Err != nil {
		return unknown(hopMount, f.pods.Err)
	}
	started, starting := filterResult(f.pods, hasMounted).Value, filterResult(f.pods, awaitsMount).Value
	switch {
	case len(f.pods.Value) == 0:
		return none(hopMount, "no pod uses the PVC")
	case len(starting) == 0 && len(started) > 0:
		return ok(hopMount, "mounted by "+podNames(started))
	case len(starting) == 0:
		return waiting(hopMount, "not scheduled yet: "+podNames(f.pods.Value))
	}
	attached := f.attachment.Value != nil && f.attachment.Value.Status.Attached
	holder := f.podOn(f.targetNodeName())
	away := first(starting, func(p *v1.Pod) bool { return p.Spec.NodeName != f.targetNodeName() })
	podsOnTwoNodes := holder != nil && away != nil
	onlyOneServer := f.volume.Value != nil && !f.volume.Value.Multiattach
	// Kubernetes reports this conflict in a single event, which expires, so it is derived from the pods instead.
	if podsOnTwoNodes && attached && onlyOneServer {
		if f.checkServer().State == Broken { // the pod that has the volume is left over on a failed node
			return affected(hopMount, "waiting for the volume: "+podNames(starting), "")
		}
		return f.twoNodesHop(hopMount, holder, away)
	}
	hops := lists.Map(starting, func(p v1.Pod) Hop { return f.podMountHop(&p, attached) })
	return mergeWorst(hops...)
}

// podMountHop checks a pod that is scheduled and has not mounted its volumes. attached is true if the volume is
// attached to any node.
func (f *claimFacts) podMountHop(p *v1.Pod, attached bool) Hop {
	describe := text.Commandf("kubectl -n %s describe pod %s", f.namespace, p.Name)
	request := f.attachmentFor(p.Spec.NodeName)
	here := request != nil && request.Status.Attached
	notMounted, notAttached := f.volumeFailure(p, "FailedMount", "FailedMapVolume"), f.volumeFailure(p, "FailedAttachVolume")
	switch {
	case here && notMounted != "":
		return broken(hopMount, p.Name+" cannot mount the volume", notMounted, describe, f.nodePlugin.grepLogsCommand(VolumeID(f.pv.Value)))
	case f.podEvents.Err != nil:
		return unknown(hopMount, f.podEvents.Err)
	case !attached && !here, !here && notAttached != "":
		return affected(hopMount, "waiting for the volume: "+p.Name, notAttached, describe)
	}
	return waiting(hopMount, "still starting: "+p.Name)
}

// twoNodesHop reports a pod that waits for a volume which a pod on another node uses.
func (f *claimFacts) twoNodesHop(hop string, holder, away *v1.Pod) Hop {
	cause := "The volume can be attached to only one node at a time, but pods on two nodes use it."
	advice := text.Command("# the waiting pod starts when the other one has ended. A Deployment with such a volume needs the Recreate strategy")
	if slices.Contains(f.pv.Value.Spec.AccessModes, v1.ReadOnlyMany) {
		cause += " ReadOnlyMany works on several nodes only with a multiattach volume type."
		advice = "# run the pods on one node, or copy the data to a PVC with a multiattach volume type"
	}
	return broken(hop, away.Name+" is on "+away.Spec.NodeName+", but "+holder.Name+" uses the volume on "+holder.Spec.NodeName, cause,
		text.Commandf("kubectl -n %s get pod %s %s -o wide", f.namespace, holder.Name, away.Name), advice).degradedIf(hasMounted(holder))
}

// podOn returns a pod that uses the claim on the given node, or nil.
func (f *claimFacts) podOn(node string) *v1.Pod {
	return first(f.pods.Value, func(p *v1.Pod) bool { return node != "" && p.Spec.NodeName == node })
}

// hasMounted reports whether the kubelet has mounted a pod's volumes, which it does before it creates the sandbox.
func hasMounted(p *v1.Pod) bool {
	initializes := slices.ContainsFunc(p.Status.InitContainerStatuses, func(c v1.ContainerStatus) bool { return c.State.Running != nil })
	return p.Status.Phase == v1.PodRunning || initializes || podCondition(p, v1.PodReadyToStartContainers).Status == v1.ConditionTrue
}

func awaitsMount(p *v1.Pod) bool { return p.Spec.NodeName != "" && !hasMounted(p) }

func podNames(pods []v1.Pod) string {
	return joinTruncated(lists.Map(pods, func(p v1.Pod) string { return p.Name }))
}

// kubeletRetryTime is more than twice the kubelet's longest pause between two attempts to mount a volume.
const kubeletRetryTime = 5 * time.Minute

// volumeFailure returns the message of the pod's latest event that has one of the reasons and is about this volume, or
// "". It treats the failure as resolved if the kubelet has stopped repeating it while still reporting failures of
// another volume.
func (f *claimFacts) volumeFailure(p *v1.Pod, reasons ...string) string {
	events := filterResult(f.podEvents, func(e *v1.Event) bool { return e.InvolvedObject.Name == p.Name && slices.Contains(reasons, e.Reason) }).Value
	own := first(events, func(e *v1.Event) bool { return !f.namesOtherVolume(p, e.Message) })
	if own == nil || snapshot.SeenAt(&events[0]).Sub(snapshot.SeenAt(own)) > kubeletRetryTime {
		return ""
	}
	return describeEvent(own)
}

// Kubernetes names the volume of a failed operation by its PersistentVolume, if it has one. After a timeout, the kubelet
// lists volumes by their names in the pod.
var (
	failedVolume     = regexp.MustCompile(`for volume "([^"]+)"`)
	unmountedVolumes = regexp.MustCompile(`unmounted volumes=\[([^\]]*)\]`)
)

// namesOtherVolume reports whether the message of a pod's event names volumes, and the claim's is not among them.
func (f *claimFacts) namesOtherVolume(p *v1.Pod, message string) bool {
	if named := failedVolume.FindStringSubmatch(message); named != nil {
		return !f.bound() || named[1] != f.pv.Value.Name
	}
	listed := unmountedVolumes.FindStringSubmatch(message)
	return listed != nil && !slices.ContainsFunc(p.Spec.Volumes, func(v v1.Volume) bool {
		namesClaim := v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == f.name
		generatesClaim := v.Ephemeral != nil && p.Name+"-"+v.Name == f.name
		return (namesClaim || generatesClaim) && slices.Contains(strings.Fields(listed[1]), v.Name)
	})
}
