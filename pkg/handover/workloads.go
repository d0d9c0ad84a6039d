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

	"underlay/internal/lists"
	"underlay/internal/snapshot"
)

// Workload is a pod, or the template of pods, with the claims that it mounts. Templates count because the pods of a
// volume are stopped while it moves.
type Workload struct {
	// Name has the kind, as in "StatefulSet db".
	Name      string
	Namespace string
	Labels    map[string]string
	// Claims are names. Prefixes are those of a StatefulSet's claims, which end with the ordinal of their pod.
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

// readPods sets Users, and adds the pods that have not ended to Workloads.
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

// readTemplates adds StatefulSets and Deployments to Workloads, as far as they can be listed.
func (c *Cluster) readTemplates(ctx context.Context, read *snapshot.Snapshot) error {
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

// workloadsIn returns those of a namespace. A cluster that is lost (nil) has none.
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

// judgeVolumes makes the move of an address wait for the volumes of its Services' namespaces: the pods behind a Service
// often keep their data in others. It returns why clients would not reach those data, or "".
func (p *planner) judgeVolumes(m *Move) string {
	for _, o := range m.To {
		if len(p.Unread) > 0 && len(p.New.workloadsIn(o.Namespace))+len(p.Old.workloadsIn(o.Namespace)) > 0 {
			m.note("pods in the namespace of Service %s use PVCs, whose volumes could not be checked", o.key())
		}
		for _, vol := range p.allVolumes {
			if vol.claim.Namespace != o.Namespace {
				continue
			}
			if refusal := p.judgeVolume(o, vol, m); refusal != "" {
				return refusal
			}
		}
	}
	return ""
}

func (p *planner) judgeVolume(service Object, vol *volumeState, m *Move) string {
	move := lists.First(p.volumeMoves, func(move Move) bool { return move.To[0] == vol.claim && move.Refused == "" })
	if move != nil && !p.claimDeletedAfterMove(vol) {
		m.After = append(m.After, move.ID)
		return p.judgeUnmounted(service, vol, m)
	}
	refused := slices.ContainsFunc(p.volumeMoves, func(move Move) bool { return move.ID == vol.ID && move.Refused != "" })
	needed := refused || p.New.mounts(vol.claim) || p.Old.mounts(vol.claim)
	if !needed || !p.staysBehind(vol) {
		return ""
	}
	why := fmt.Sprintf("the pods behind Service %s may use %s, and volume %s of that PVC does not move", service.key(), vol.claim, vol.ID)
	return p.unlessNamed(service, m, why, "Move the volume first")
}

// isUnmounted reports whether the new cluster is known to have no workload for the claim of a volume.
func (p *planner) isUnmounted(vol *volumeState) bool {
	return p.New.WorkloadsErr == nil && !p.New.mounts(vol.claim)
}

// judgeUnmounted returns a refusal if a volume that was in use moves to a claim that nothing mounts, while a workload
// beside it gets none of the old data: that workload was probably renamed, and would start empty.
func (p *planner) judgeUnmounted(service Object, vol *volumeState, m *Move) string {
	wasUsed := p.Old == nil || p.Old.mounts(vol.claim) || len(p.Old.workloadsIn(service.Namespace)) == 0
	if !wasUsed || !p.isUnmounted(vol) {
		return ""
	}
	empty := lists.First(p.New.workloadsIn(service.Namespace), func(w Workload) bool {
		return !slices.ContainsFunc(p.allVolumes, func(other *volumeState) bool {
			return w.mounts(other.claim) && (p.isChosen(other) || other.Holder() == other.newPVName)
		})
	})
	if empty == nil {
		return ""
	}
	why := fmt.Sprintf("nothing here mounts %s, and %s has PVCs of other names, so it gets none of the old data", vol.claim, empty.Name)
	return p.unlessNamed(service, m, why, "Make it use that PVC")
}

// staysBehind reports whether a volume that this plan does not move may have the old cluster's data for its claim. Of a
// lost cluster that is any volume for a claim of the name: --from may lack the name that its CSI driver had.
func (p *planner) staysBehind(vol *volumeState) bool {
	if p.hasData(vol) {
		return false
	}
	if p.Old != nil {
		return vol.oldPV != nil
	}
	return vol.newPV == nil || vol.Holder() != ""
}

// hasData reports whether the new cluster's claim has the volume, or another that was handed over in its place.
func (p *planner) hasData(vol *volumeState) bool {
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
