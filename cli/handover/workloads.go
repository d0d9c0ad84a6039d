package handover

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/step"
)

// Workload is a pod, or the pod template of a Deployment or StatefulSet, together with the PVCs that it mounts.
// Templates are included because the pods that use a volume are stopped while it moves.
type Workload struct {
	// Name is the kind and the name of the object, such as "StatefulSet db".
	Name      string
	Namespace string
	Labels    map[string]string
	// Claims are the names of the PVCs in the pod spec. Prefixes has one entry for each volume claim template of a
	// StatefulSet. The name of a generated PVC is such a prefix, followed by the pod's ordinal.
	Claims, Prefixes []string
}

func (w Workload) mounts(claim Object) bool {
	return claim.Namespace == w.Namespace && (slices.Contains(w.Claims, claim.Name) || slices.ContainsFunc(w.Prefixes, func(prefix string) bool {
		ordinal, found := strings.CutPrefix(claim.Name, prefix)
		_, err := strconv.ParseUint(ordinal, 10, 32)
		return found && err == nil
	}))
}

func (c *Cluster) addWorkload(kind string, meta *metav1.ObjectMeta, podLabels map[string]string, pod *v1.PodSpec, prefixes ...string) {
	w := Workload{Name: kind + " " + meta.Name, Namespace: meta.Namespace, Labels: podLabels, Prefixes: prefixes}
	for _, volume := range pod.Volumes {
		if volume.PersistentVolumeClaim != nil {
			w.Claims = append(w.Claims, volume.PersistentVolumeClaim.ClaimName)
		}
	}
	if len(w.Claims)+len(w.Prefixes) > 0 {
		c.Workloads = append(c.Workloads, w)
	}
}

// readPods sets c.Users, and adds each pod that mounts a PVC and has not terminated to c.Workloads.
func (c *Cluster) readPods(ctx context.Context, read *snapshot.Snapshot) error {
	c.Users = map[string]string{}
	pods := read.Pods(ctx, metav1.NamespaceAll, nil)
	for _, pod := range lists.Pointers(pods.Value) {
		if pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed {
			continue
		}
		c.addWorkload("pod", &pod.ObjectMeta, pod.Labels, &pod.Spec)
		for _, volume := range pod.Spec.Volumes {
			switch {
			case volume.PersistentVolumeClaim != nil:
				c.Users[pod.Namespace+"/"+volume.PersistentVolumeClaim.ClaimName] = pod.Name
			case volume.Ephemeral != nil:
				c.Users[pod.Namespace+"/"+pod.Name+"-"+volume.Name] = pod.Name
			}
		}
	}
	return pods.Err
}

// readPodTemplates adds the StatefulSets and Deployments that mount a PVC to c.Workloads. If one kind cannot be listed,
// it still adds the other, and returns the error.
func (c *Cluster) readPodTemplates(ctx context.Context, read *snapshot.Snapshot) error {
	sets, deployments := read.StatefulSets(ctx), read.Deployments(ctx)
	for _, set := range lists.Pointers(sets.Value) {
		prefixes := lists.Map(set.Spec.VolumeClaimTemplates, func(claim v1.PersistentVolumeClaim) string { return claim.Name + "-" + set.Name + "-" })
		c.addWorkload("StatefulSet", &set.ObjectMeta, set.Spec.Template.Labels, &set.Spec.Template.Spec, prefixes...)
	}
	for _, d := range lists.Pointers(deployments.Value) {
		c.addWorkload("Deployment", &d.ObjectMeta, d.Spec.Template.Labels, &d.Spec.Template.Spec)
	}
	return cmp.Or(sets.Err, deployments.Err)
}

// workloadsIn returns the cluster's workloads in a namespace. It returns none if c is nil, which means that the
// cluster's API server is not available.
func (c *Cluster) workloadsIn(namespace string) []Workload {
	if c == nil {
		return nil
	}
	return lists.Filter(c.Workloads, func(w Workload) bool { return w.Namespace == namespace })
}

// mounts reports whether a workload of the cluster mounts a claim.
func (c *Cluster) mounts(claim Object) bool {
	return c != nil && slices.ContainsFunc(c.Workloads, func(w Workload) bool { return w.mounts(claim) })
}

// checkServiceVolumes makes the move of a load balancer or floating IP wait for the volumes in its Services'
// namespaces. It returns a refusal if clients would reach pods that lack the old data, or "". It considers the whole
// namespace, because the pods behind a Service often keep their data in other pods, such as a database.
func (p *planner) checkServiceVolumes(m *Move) string {
	for _, o := range m.To {
		if len(p.Unread) > 0 && len(p.New.workloadsIn(o.Namespace))+len(p.Old.workloadsIn(o.Namespace)) > 0 {
			m.note("pods in the namespace of Service %s use PVCs, whose volumes could not be checked", o.key())
		}
		needs := p.volumeNeedsOf(o.Namespace)
		m.After = append(m.After, needs.moving...)
		for i, risk := range needs.risks {
			if i == maxVolumeRisks {
				m.note("the pods behind Service %s may also lack the data of %s", o.key(), step.Count(len(needs.risks)-i, "more PVC"))
				break
			}
			if refusal := p.refuseUnlessNamed(o, m, risk.describe(o), risk.remedy()); refusal != "" {
				return refusal
			}
		}
	}
	return ""
}

// maxVolumeRisks is the largest number of volumes that the notes about one Service name.
const maxVolumeRisks = 3

// volumeNeeds describes how the volumes of a namespace affect each of its Services.
type volumeNeeds struct {
	// moving has the IDs of the volumes that must move first.
	moving []string
	risks  []volumeRisk
}

// volumeRisk is a volume whose data the pods of the new cluster may lack.
type volumeRisk struct {
	*volumeState
	// renamed is the workload that seems to use another PVC instead. It is nil if the volume does not move.
	renamed *Workload
}

func (r volumeRisk) describe(service Object) string {
	if r.renamed != nil {
		return fmt.Sprintf("nothing here mounts %s, and %s has PVCs of other names, so it gets none of the old data", r.claim, r.renamed.Name)
	}
	return fmt.Sprintf("the pods behind Service %s may use %s, and volume %s of that PVC does not move", service.key(), r.claim, r.ID)
}

func (r volumeRisk) remedy() string {
	if r.renamed != nil {
		return "Make it use that PVC"
	}
	return "Move the volume first"
}

// volumeNeedsOf examines the volumes of a namespace, once for all of its Services.
func (p *planner) volumeNeedsOf(namespace string) *volumeNeeds {
	if known := p.volumeNeeds[namespace]; known != nil {
		return known
	}
	needs, withoutData := &volumeNeeds{}, p.workloadWithoutData(namespace)
	for _, vol := range p.allVolumes {
		if vol.claim.Namespace != namespace {
			continue
		}
		move := lists.First(p.volumeMoves, func(move Move) bool { return move.To[0] == vol.claim && move.Refused == "" })
		switch {
		case move != nil && !p.claimDeletedAfterMove(vol):
			needs.moving = append(needs.moving, move.ID)
			if withoutData != nil && p.isNoLongerMounted(vol) {
				needs.risks = append(needs.risks, volumeRisk{vol, withoutData})
			}
		case p.isNeeded(vol) && p.mayHoldUnmovedData(vol):
			needs.risks = append(needs.risks, volumeRisk{volumeState: vol})
		}
	}
	p.volumeNeeds[namespace] = needs
	return needs
}

// isNeeded reports whether a volume's move was refused, or a workload of either cluster mounts its PVC.
func (p *planner) isNeeded(vol *volumeState) bool {
	refused := slices.ContainsFunc(p.volumeMoves, func(move Move) bool { return move.ID == vol.ID && move.Refused != "" })
	return refused || p.New.mounts(vol.claim) || p.Old.mounts(vol.claim)
}

// noNewWorkloadMounts reports whether it is certain that no workload of the new cluster mounts the volume's PVC.
func (p *planner) noNewWorkloadMounts(vol *volumeState) bool {
	return p.New.WorkloadsErr == nil && !p.New.mounts(vol.claim)
}

// isNoLongerMounted reports whether no workload of the new cluster mounts the volume's PVC, although the volume was in
// use. If the namespace also has a workloadWithoutData, that workload seems to have another name in the new cluster, and
// so would start with empty volumes.
func (p *planner) isNoLongerMounted(vol *volumeState) bool {
	wasUsed := p.Old == nil || p.Old.mounts(vol.claim) || len(p.Old.workloadsIn(vol.claim.Namespace)) == 0
	return wasUsed && p.noNewWorkloadMounts(vol)
}

// workloadWithoutData returns a workload of the new cluster that mounts only PVCs that receive no volume from the old
// cluster, or nil.
func (p *planner) workloadWithoutData(namespace string) *Workload {
	return lists.First(p.New.workloadsIn(namespace), func(w Workload) bool {
		return !slices.ContainsFunc(p.allVolumes, func(other *volumeState) bool {
			return w.mounts(other.claim) && (p.isSelected(other) || other.HandedOverTo() == other.newPVName)
		})
	})
}

// mayHoldUnmovedData reports whether a volume that this plan does not move may hold the old cluster's data for its PVC.
// If the old cluster is unreachable, --from may lack the cluster name that its CSI driver used. So every volume for a
// PVC of that name then counts, unless the volume is the new cluster's own.
func (p *planner) mayHoldUnmovedData(vol *volumeState) bool {
	if p.newClaimHasOldData(vol) {
		return false
	}
	if p.Old != nil {
		return vol.oldPV != nil
	}
	return vol.newPV == nil || vol.HandedOverTo() != ""
}

// newClaimHasOldData reports whether the new cluster's PVC of that name is bound to this volume, or to another volume
// that was handed over in its place.
func (p *planner) newClaimHasOldData(vol *volumeState) bool {
	claim := p.New.Claims[vol.claim.key()]
	if claim == nil {
		return false
	}
	pv := p.New.Volumes[claim.Spec.VolumeName]
	if pv == nil || isHandedOverPV(pv) {
		return false
	}
	return volumeID(pv) == vol.ID || pv.Name == p.newPVNameFor(volumeID(pv))
}
