package handover

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/lists"
)

// Workload is a pod, or the template of pods, with the claims that it mounts. Templates count because the pods of a
// volume are stopped while it moves.
type Workload struct {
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

func (c *Cluster) addWorkload(namespace string, podLabels map[string]string, pod *v1.PodSpec, prefixes ...string) {
	w := Workload{Namespace: namespace, Labels: podLabels, Prefixes: prefixes}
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
func (c *Cluster) readPods(ctx context.Context, client kubernetes.Interface) error {
	c.Users = map[string]string{}
	return each(ctx, "pods", client.CoreV1().Pods("").List, func(pod *v1.Pod) {
		if pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed {
			return
		}
		c.addWorkload(pod.Namespace, pod.Labels, &pod.Spec)
		for _, volume := range pod.Spec.Volumes {
			switch {
			case volume.PersistentVolumeClaim != nil:
				c.Users[pod.Namespace+"/"+volume.PersistentVolumeClaim.ClaimName] = pod.Name
			case volume.Ephemeral != nil:
				c.Users[pod.Namespace+"/"+pod.Name+"-"+volume.Name] = pod.Name
			}
		}
	})
}

// readTemplates adds StatefulSets and Deployments to Workloads, as far as they can be listed.
func (c *Cluster) readTemplates(ctx context.Context, client kubernetes.Interface) error {
	setsErr := each(ctx, "StatefulSets", client.AppsV1().StatefulSets("").List, func(set *appsv1.StatefulSet) {
		prefixes := lists.Map(set.Spec.VolumeClaimTemplates, func(claim v1.PersistentVolumeClaim) string { return claim.Name + "-" + set.Name + "-" })
		c.addWorkload(set.Namespace, set.Spec.Template.Labels, &set.Spec.Template.Spec, prefixes...)
	})
	deploymentsErr := each(ctx, "Deployments", client.AppsV1().Deployments("").List, func(d *appsv1.Deployment) {
		c.addWorkload(d.Namespace, d.Spec.Template.Labels, &d.Spec.Template.Spec)
	})
	return cmp.Or(setsErr, deploymentsErr)
}

// workloadsOf returns those that a Service selects. A cluster that is lost (nil) has none.
func (c *Cluster) workloadsOf(o Object) []Workload {
	if c == nil {
		return nil
	}
	service := c.Services[o.key()]
	if service == nil || len(service.Spec.Selector) == 0 {
		return nil
	}
	selector := labels.SelectorFromValidatedSet(service.Spec.Selector)
	return lists.Filter(c.Workloads, func(w Workload) bool { return w.Namespace == o.Namespace && selector.Matches(labels.Set(w.Labels)) })
}

// judgeVolumes makes the move of an address wait for the volumes of its Services' pods, in either cluster. It returns
// which volume stays behind, or "": clients would write to an empty one.
func (p *planner) judgeVolumes(m *Move) string {
	for _, o := range m.To {
		workloads := slices.Concat(p.New.workloadsOf(o), p.Old.workloadsOf(o))
		if len(workloads) > 0 && len(p.Unread) > 0 {
			m.note("the pods of Service %s use claims, whose volumes could not be checked", o.key())
		}
		for _, d := range p.allDisks {
			if !slices.ContainsFunc(workloads, func(w Workload) bool { return w.mounts(d.claim) }) {
				continue
			}
			if refusal := p.judgeVolume(o, d, m); refusal != "" {
				return refusal
			}
		}
	}
	return ""
}

func (p *planner) judgeVolume(service Object, d *disk, m *Move) string {
	move := lists.First(p.diskMoves, func(move Move) bool { return move.To[0] == d.claim && move.Refused == "" })
	if move != nil && !p.isAbandoned(d) {
		m.After = append(m.After, move.ID)
		return ""
	}
	if !p.staysBehind(d) {
		return ""
	}
	why := fmt.Sprintf("the pods of Service %s use %s, and volume %s of that claim does not move", service.key(), d.claim, d.ID)
	return p.unlessNamed(service, m, why, "Move the volume first")
}

// staysBehind reports whether a volume that this plan does not move may have the old cluster's data for its claim. Of a
// lost cluster that is any volume for a claim of the name: --from may lack the name that its CSI driver had.
func (p *planner) staysBehind(d *disk) bool {
	if p.hasData(d) {
		return false
	}
	if p.Old != nil {
		return d.oldVolume != nil
	}
	return d.newVolume == nil || d.Holder() != ""
}

// hasData reports whether the new cluster's claim has the volume, or another that was handed over in its place.
func (p *planner) hasData(d *disk) bool {
	claim := p.New.Claims[d.claim.key()]
	if claim == nil {
		return false
	}
	pv := p.New.Volumes[claim.Spec.VolumeName]
	if pv == nil || isUnbound(pv) {
		return false
	}
	return volumeID(pv) == d.ID || pv.Name == p.holderOf(volumeID(pv))
}
