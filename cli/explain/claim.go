package explain

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	storage "k8s.io/api/storage/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"underlay/cli/snapshot"
	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// These are the hops of a PersistentVolumeClaim. Its path also includes hopServer, which it shares with nodes.
const (
	hopClaim            = "claim"
	hopClass            = "class"
	hopTopology         = "topology"
	hopVolume           = "volume"
	hopAttachment       = "attachment"
	hopVolumeAttachment = "VolumeAttachment"
	hopMount            = "mount"
)

// chain checks every hop. It is a pure function.
func (f *claimFacts) chain() *Chain {
	hops := []Hop{f.classHop(), f.topologyHop(), f.volumeHop(), f.attachmentHop(), f.serverHop(), f.volumeAttachmentHop(), f.mountHop()}
	switch {
	case f.claim != nil && f.claim.DeletionTimestamp != nil:
		hops = append([]Hop{f.deletionHop()}, hops...)
	// The volume and its attachment may belong to another claim, so the other checks do not apply.
	case f.awaitsBinding():
		hops = []Hop{f.bindingHop(), f.classHop(), f.volumeHop()}
	}
	return newChain(KindClaim, f.namespace+"/"+f.name, append(hops, f.driverHops...)...).addWarnings(f.currentWarnings(), f.claimEvents.Err)
}

func (f *claimFacts) describeCommand() text.Command {
	if f.name == "" {
		return text.Commandf("kubectl describe pv %s", f.pv.Value.Name)
	}
	return text.Commandf("kubectl -n %s describe pvc %s", f.namespace, f.name)
}

// claimHop checks a PersistentVolume without a claim.
func (f *claimFacts) claimHop() Hop {
	pv := f.pv.Value
	if pv.Status.Phase == v1.VolumeFailed {
		return broken(hopClaim, "the PersistentVolume has no PVC and is Failed", cmp.Or(pv.Status.Message, "Kubernetes could not reclaim the volume."), f.describeCommand(), f.driver.grepLogsCommand(pv.Name))
	}
	return none(hopClaim, "the PersistentVolume has no PVC and is "+cmp.Or(string(pv.Status.Phase), "not bound"))
}

// defaultClassFix returns the lines that make the Cinder StorageClass the default. Unless there is exactly one such
// class, it returns a comment with advice.
func (f *claimFacts) defaultClassFix() []text.Command {
	const manual = "docs/how-to/deploy.md#default-storageclass"
	own := filterResult(f.classes, func(c *storage.StorageClass) bool { return c.Provisioner == block.DriverName }).Value
	if len(own) != 1 {
		return []text.Command{"# to choose a default StorageClass, see " + manual}
	}
	return advice.NewRepair("make StorageClass "+own[0].Name+" the default",
		text.Commandf("kubectl annotate storageclass %s storageclass.kubernetes.io/is-default-class=true --overwrite", own[0].Name),
		"every PVC of the cluster that names no StorageClass gets this one", manual).Lines(f.target())
}

// className returns the class that the claim requests, or "".
func (f *claimFacts) className() string {
	switch {
	case f.claim != nil && f.claim.Spec.StorageClassName != nil:
		return *f.claim.Spec.StorageClassName
	case f.claim != nil:
		return f.claim.Annotations[v1.BetaStorageClassAnnotation]
	}
	return f.pv.Value.Spec.StorageClassName
}

// class returns the StorageClass, or nil if there is none.
func (f *claimFacts) class() *storage.StorageClass {
	return first(f.classes.Value, func(c *storage.StorageClass) bool { return c.Name == f.className() })
}

func (f *claimFacts) bound() bool { return f.pv.Value != nil }

func (f *claimFacts) classHop() Hop {
	name := f.className()
	class := f.class()
	switch {
	case class != nil && class.Provisioner != block.DriverName && class.Provisioner != "kubernetes.io/cinder":
		return none(hopClass, name+" uses the provisioner "+class.Provisioner+", not Cinder")
	case class != nil:
		return ok(hopClass, name)
	case f.bound() || f.claim.Spec.VolumeName != "":
		return ok(hopClass, cmp.Or(name, "no StorageClass")+" (not needed, because the PVC already has a volume)")
	case f.classes.Err != nil:
		return unknown(hopClass, f.classes.Err)
	case name == "" && f.claim.Spec.StorageClassName != nil:
		return broken(hopClass, "the PVC has no StorageClass", "The PVC has an empty storageClassName, so it gets no default StorageClass and waits for a PersistentVolume without a StorageClass.",
			"kubectl get storageclass", "# create such a PersistentVolume, or delete the PVC and create it with a StorageClass")
	case name == "":
		return broken(hopClass, "the PVC has no StorageClass", "The PVC does not set storageClassName, and the cluster has no default StorageClass.",
			append([]text.Command{"kubectl get storageclass"}, f.defaultClassFix()...)...)
	}
	return broken(hopClass, name+" does not exist", "The PVC refers to a StorageClass that does not exist, and storageClassName is immutable.", "kubectl get storageclass",
		"# create that StorageClass, or delete the PVC and create it with another one")
}

// usesOtherDriver reports whether the volume belongs to a driver other than the Cinder driver.
func (f *claimFacts) usesOtherDriver() bool {
	if f.bound() {
		return VolumeID(f.pv.Value) == ""
	}
	return f.classHop().State == None
}

// topologyHop checks whether some node is in the volume's zone, and whether the volume keeps its pod from being
// scheduled.
func (f *claimFacts) topologyHop() Hop {
	if f.nodes.Err != nil {
		return unknown(hopTopology, f.nodes.Err)
	}
	where, fits := f.allowedZones()
	found := f.nodeCounts.Get(f.topologyKey(), func() int {
		return len(lists.Filter(lists.Pointers(f.nodes.Value), func(n *v1.Node) bool { return where != "" && fits(n) }))
	})
	listZones := text.Commandf("kubectl get nodes -L %s", block.TopologyZone)
	if where != "" && found == 0 {
		if unlabeled := f.unlabeledNodes(fits); len(unlabeled) > 0 {
			return missingLabelHop(where, unlabeled)
		}
		return broken(hopTopology, "there is no node in "+where, "No node matches the topology of the volume, and a volume cannot change its zone. "+
			"If Nova has that zone too and volumes attach across zones, new PVCs need ignore-volume-az=true in [BlockStorage].",
			listZones, "# add a node in that zone, set ignore-volume-az, or restore a backup in the zone of the nodes")
	}
	if why := f.schedulingFailure(where != "" && found < len(f.nodes.Value)); why != "" {
		return broken(hopTopology, "the pod cannot be scheduled", why,
			listZones, "kubectl get csinodes -o yaml | grep -E 'name:|count:|topologyKeys'", f.describeCommand())
	}
	if where == "" {
		return ok(hopTopology, "any node can use the volume")
	}
	return ok(hopTopology, fmt.Sprintf("%s in %s", step.Count(found, "node"), where))
}

// These parts of the scheduler's messages are about volumes (pkg/scheduler/framework/plugins in Kubernetes). They do not
// say about which one.
var (
	zoneConflict = regexp.MustCompile(`volume node affinity conflict|PersistentVolume's node affinity|no available volume zone`)
	noStorage    = regexp.MustCompile(`available persistent volumes to bind|enough free storage`)
)

// schedulingFailure returns the scheduler's message for a pod that this volume keeps from being scheduled, or "".
// excludesNodes is true if some nodes cannot use the volume.
func (f *claimFacts) schedulingFailure(excludesNodes bool) string {
	for _, p := range lists.Pointers(f.pods.Value) {
		c := podCondition(p, v1.PodScheduled)
		inOtherZone := zoneConflict.MatchString(c.Message) && (excludesNodes || len(snapshot.ClaimsOf(p)) == 1)
		notProvided := noStorage.MatchString(c.Message) && !f.bound()
		nodesAreFull := strings.Contains(c.Message, "max volume count")
		becauseOfVolume := inOtherZone || notProvided || nodesAreFull
		if c.Status == v1.ConditionFalse && becauseOfVolume {
			return c.Message
		}
	}
	return ""
}

// hasSelectedNode reports whether the scheduler has chosen a node for a pod of the claim. With WaitForFirstConsumer, it
// records that on the claim, and assigns the pod only after the volume is created.
func (f *claimFacts) hasSelectedNode() bool {
	return f.claim.Annotations["volume.kubernetes.io/selected-node"] != "" || slices.ContainsFunc(f.pods.Value, func(p v1.Pod) bool { return p.Spec.NodeName != "" })
}

// topologyKey returns a cache key, which is equal for claims whose volumes can be used on the same nodes.
func (f *claimFacts) topologyKey() string {
	if f.bound() {
		return f.pv.Value.Spec.NodeAffinity.String()
	}
	return "StorageClass " + f.className()
}

// allowedZones returns the zones that the volume is restricted to, and a function that reports whether a node is in one of
// them. It returns "" and nil if there is no restriction.
func (f *claimFacts) allowedZones() (where string, node func(*v1.Node) bool) {
	if pv := f.pv.Value; pv != nil {
		if pv.Spec.NodeAffinity == nil || pv.Spec.NodeAffinity.Required == nil {
			return "", nil
		}
		selector, err := nodeaffinity.NewNodeSelector(pv.Spec.NodeAffinity.Required)
		if err != nil {
			return "", nil
		}
		return zones(pv.Spec.NodeAffinity.Required), selector.Match
	}
	class := f.class()
	if class == nil || len(class.AllowedTopologies) == 0 {
		return "", nil
	}
	var values []string
	for _, term := range class.AllowedTopologies {
		for _, e := range term.MatchLabelExpressions {
			values = append(values, e.Values...)
		}
	}
	return strings.Join(values, ", "), func(n *v1.Node) bool {
		return slices.ContainsFunc(class.AllowedTopologies, func(term v1.TopologySelectorTerm) bool {
			return !slices.ContainsFunc(term.MatchLabelExpressions, func(e v1.TopologySelectorLabelRequirement) bool { return !slices.Contains(e.Values, n.Labels[e.Key]) })
		})
	}
}

// zones returns the label values that a node selector matches, separated by commas.
func zones(s *v1.NodeSelector) string {
	var all []string
	for _, term := range s.NodeSelectorTerms {
		for _, e := range term.MatchExpressions {
			all = append(all, e.Values...)
		}
	}
	return strings.Join(all, ", ")
}

// transientStatuses are the statuses that a volume normally leaves within seconds, regardless of its size.
var transientStatuses = []block.Status{block.StatusReserved, block.StatusAttaching, block.StatusDetaching, block.StatusExtending}

func (f *claimFacts) volumeHop() Hop {
	id := VolumeID(f.pv.Value)
	switch {
	case f.pv.Err != nil:
		return unknown(hopVolume, f.pv.Err)
	case f.usesOtherDriver():
		return unchecked(hopVolume, "this is not a Cinder volume")
	case !f.bound():
		return f.noVolumeHop()
	case f.volume.Err != nil:
		return unknown(hopVolume, f.volume.Err)
	case f.volume.Value == nil:
		return broken(hopVolume, id+" does not exist", "The volume was deleted in Cinder, or belongs to another project. Its data is gone, unless there is a backup or a snapshot.",
			"openstack volume backup list", "openstack volume snapshot list",
			"# set the reclaim policy to Retain, in case the volume is in another project",
			"# then restore a backup or snapshot into a new PVC")
	}
	v := f.volume.Value
	evidence := fmt.Sprintf("%s, %s, %d GiB", v.ID, v.Status, v.SizeGiB)
	switch {
	case strings.HasPrefix(string(v.Status), "error"):
		return broken(hopVolume, evidence, "The last operation on the volume failed in Cinder. Usually only your OpenStack administrator can reset the state.",
			append([]text.Command{"openstack --os-volume-api-version 3.3 volume message list"}, resetFix(v)...)...)
	case f.claim != nil && f.claim.Status.Phase == v1.ClaimLost:
		return broken(hopVolume, evidence, "The PVC is Lost: its PersistentVolume is bound to another PVC, or was handed over to another cluster.",
			text.Commandf("kubectl describe pv %s", f.pv.Value.Name))
	case v.Status == block.StatusAvailable, v.Status == block.StatusInUse:
		return f.sizeHop(evidence)
	case slices.Contains(transientStatuses, v.Status) && !v.UpdatedAt.IsZero() && f.now.Sub(v.UpdatedAt) > stuckAfter:
		return broken(hopVolume, evidence, "The volume has had this status for more than ten minutes, and cannot be attached or detached.",
			text.Commandf("openstack volume show %s", v.ID), f.driver.grepLogsCommand(v.ID), "# send this ID to your OpenStack administrator")
	}
	return waiting(hopVolume, evidence+": a Cinder operation is in progress")
}

// resetFix returns the lines that reset a volume in an error status. That changes only the status, which is what fails,
// so it does not depend on the claim's pods. The driver removes a failed attachment itself, or says what prevents that.
func resetFix(v *block.Volume) []text.Command {
	failedAttachment := v.Status == block.StatusErrorAttaching || v.Status == block.StatusErrorDetaching
	return advice.NewRepair("have an administrator inspect volume "+v.ID+", and reset its status to "+string(v.IdleStatus()),
		text.Commandf("openstack volume set --state %s %s", v.IdleStatus(), v.ID), "pods can use the volume even if its data is damaged", block.ManualReset).
		Requires("# an administrator can run this after inspecting the volume:").Lines(advice.Target{Fails: true, RepairedAutomatically: failedAttachment})
}

func (f *claimFacts) noVolumeHop() Hop {
	class := f.class()
	why := latestMessage(f.claimEvents.Value, "ProvisioningFailed")
	waitsForPod := class != nil && class.VolumeBindingMode != nil && *class.VolumeBindingMode == storage.VolumeBindingWaitForFirstConsumer
	switch {
	case f.claim.Spec.VolumeName != "":
		return broken(hopVolume, "PersistentVolume "+f.claim.Spec.VolumeName+" does not exist", "The PVC's PersistentVolume was deleted. The volume may still be in Cinder.",
			text.Commandf("openstack volume list --name %s", f.claim.Spec.VolumeName), f.describeCommand())
	case f.classHop().State == Broken || f.topologyHop().State == Broken:
		return affected(hopVolume, "the volume has not been created", "")
	case why != "":
		return broken(hopVolume, "the volume has not been created", why, append(quotaFix(why), f.describeCommand(), f.driver.grepLogsCommand(f.name))...)
	case waitsForPod && !f.hasSelectedNode():
		return waiting(hopVolume, "the volume will be created when a pod that uses the PVC is scheduled")
	case f.now.Sub(f.claim.CreationTimestamp.Time) < time.Minute:
		return waiting(hopVolume, "the PVC is new, and its volume does not exist yet")
	}
	return broken(hopVolume, "the volume has not been created", "The PVC is not being provisioned: the CSI controller is not running, or its log shows the reason.", f.driver.listPodsCommand(), f.describeCommand())
}
