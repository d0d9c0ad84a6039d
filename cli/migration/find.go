package migration

import (
	"cmp"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/pkg/volumes/block"
)

// The kinds that are changed in place, and those that are not.
const (
	DaemonSet   = "DaemonSet"
	Deployment  = "Deployment"
	StatefulSet = "StatefulSet"
	// StaticPod is a Pod that a kubelet creates from a file on its node.
	StaticPod = "static Pod"
)

// mirror is the annotation that marks the mirror Pod of a static Pod.
const mirror = "kubernetes.io/config.mirror"

// Workload is an object whose Pods run one of the programs.
type Workload struct {
	Program Program
	Kind    string
	// Meta is the object's metadata. For static Pods it is that of one of them, with the name from the manifest.
	Meta     metav1.ObjectMeta
	Selector *metav1.LabelSelector
	Pod      v1.PodSpec
	// Containers are the indexes of those that run the program.
	Containers []int
	// Wanted is how many Pods there should be.
	Wanted int32
	// Ready is how many Pods are ready.
	Ready int32
	// Nodes are the nodes that run the static Pods.
	Nodes []string
	// RolloutBlockedReason is why changing the Pod template does not replace the Pods, or "" if it does.
	RolloutBlockedReason string
	// observed: Kubernetes has seen the present template.
	observed bool
}

// Movable reports whether the object can be changed in place.
func (w *Workload) Movable() bool {
	return slices.Contains([]string{DaemonSet, Deployment, StatefulSet}, w.Kind)
}

// String returns the kind and name: "DaemonSet kube-system/name".
func (w *Workload) String() string { return w.Kind + " " + w.Meta.Namespace + "/" + w.Meta.Name }

// Container returns the first container that runs the program.
func (w *Workload) Container() *v1.Container { return &w.Pod.Containers[w.Containers[0]] }

// Images returns the distinct images of the containers that run the program.
func (w *Workload) Images() []string {
	var all []string
	for _, at := range w.Containers {
		if image := w.Pod.Containers[at].Image; !slices.Contains(all, image) {
			all = append(all, image)
		}
	}
	return all
}

// Account returns the ServiceAccount of the workload's Pods.
func (w *Workload) Account() string {
	return cmp.Or(w.Pod.ServiceAccountName, w.Pod.DeprecatedServiceAccount, "default")
}

// InlineVolume identifies a Pod's inline volume of the driver.
type InlineVolume struct{ Namespace, Pod, Volume string }

// Found is what runs in a cluster.
type Found struct {
	Workloads []*Workload
	// InlineVolume are the Pods that Underlay's driver refuses to mount volumes for.
	InlineVolume []InlineVolume
}

// Of returns the workloads of one program that have Pods.
func (f *Found) Of(p Program) []*Workload {
	var all []*Workload
	for _, w := range f.Workloads {
		if w.Program == p && w.Wanted > 0 {
			all = append(all, w)
		}
	}
	return all
}

// add keeps the workload for each program that its Pods run.
func (f *Found) add(w Workload) {
	for _, program := range []Program{ControllerManager, Driver} {
		one := w
		one.Program = program
		if previous := previousOf(&w.Meta); previous != nil && previous.Program == program {
			one.Containers = remembered(&w.Pod, previous) // its image may say nothing of the program
		}
		for i := range w.Pod.Containers {
			if !slices.Contains(one.Containers, i) && program.runs(&w.Pod, &w.Pod.Containers[i]) {
				one.Containers = append(one.Containers, i)
			}
		}
		if len(one.Containers) > 0 {
			f.Workloads = append(f.Workloads, &one)
		}
	}
}

func (f *Found) addDaemonSet(o *appsv1.DaemonSet) {
	w := Workload{Kind: DaemonSet, Meta: o.ObjectMeta, Selector: o.Spec.Selector, Pod: o.Spec.Template.Spec, Wanted: o.Status.DesiredNumberScheduled}
	if o.Status.ObservedGeneration == 0 {
		w.Wanted = 1 // the status is not set yet
	}
	w.Ready, w.observed = o.Status.NumberReady, o.Status.ObservedGeneration >= o.Generation
	if o.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType {
		w.RolloutBlockedReason = "its update strategy is OnDelete"
	}
	f.add(w)
}

func (f *Found) addDeployment(o *appsv1.Deployment) {
	w := Workload{Kind: Deployment, Meta: o.ObjectMeta, Selector: o.Spec.Selector, Pod: o.Spec.Template.Spec, Wanted: replicas(o.Spec.Replicas)}
	w.Ready, w.observed = o.Status.ReadyReplicas, o.Status.ObservedGeneration >= o.Generation
	if o.Spec.Paused {
		w.RolloutBlockedReason = "it is paused"
	}
	f.add(w)
}

func (f *Found) addStatefulSet(o *appsv1.StatefulSet) {
	w := Workload{Kind: StatefulSet, Meta: o.ObjectMeta, Selector: o.Spec.Selector, Pod: o.Spec.Template.Spec, Wanted: replicas(o.Spec.Replicas)}
	w.Ready, w.observed = o.Status.ReadyReplicas, o.Status.ObservedGeneration >= o.Generation
	rolling := o.Spec.UpdateStrategy.RollingUpdate
	switch {
	case o.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType:
		w.RolloutBlockedReason = "its update strategy is OnDelete"
	case rolling != nil && rolling.Partition != nil && *rolling.Partition > 0:
		w.RolloutBlockedReason = "its update strategy has a partition"
	}
	f.add(w)
}

func replicas(n *int32) int32 {
	if n == nil {
		return 1
	}
	return *n
}

// addPod records a Pod that none of the objects above owns, and notes inline volumes.
func (f *Found) addPod(pod *v1.Pod) {
	for _, volume := range pod.Spec.Volumes {
		if volume.CSI != nil && volume.CSI.Driver == block.DriverName {
			f.InlineVolume = append(f.InlineVolume, InlineVolume{Namespace: pod.Namespace, Pod: pod.Name, Volume: volume.Name})
		}
	}
	owner := metav1.GetControllerOf(pod)
	if owner != nil && f.ownsPod(pod, owner) || pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed {
		return
	}
	w := Workload{Kind: "Pod", Meta: pod.ObjectMeta, Pod: pod.Spec, Wanted: 1}
	if slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == v1.PodReady && c.Status == v1.ConditionTrue }) {
		w.Ready = 1
	}
	switch {
	case pod.Annotations[mirror] != "" || owner != nil && owner.Kind == "Node":
		w.Kind, w.Meta.Name, w.Nodes = StaticPod, strings.TrimSuffix(pod.Name, "-"+pod.Spec.NodeName), []string{pod.Spec.NodeName}
	case owner != nil:
		w.Kind, w.Meta.Name = owner.Kind, owner.Name
	}
	for _, known := range f.Workloads {
		if known.Kind == w.Kind && known.Meta.Namespace == w.Meta.Namespace && known.Meta.Name == w.Meta.Name {
			known.Wanted++
			known.Ready += w.Ready
			known.Nodes = append(known.Nodes, w.Nodes...)
			return
		}
	}
	f.add(w)
}

// ownsPod reports whether the Pod is one of a workload that is known already, or of one that was looked at.
func (f *Found) ownsPod(pod *v1.Pod, owner *metav1.OwnerReference) bool {
	switch owner.Kind {
	case DaemonSet, StatefulSet, "Job":
		return true
	case "ReplicaSet": // of a Deployment, but for those of other controllers
		hash := pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey]
		return hash != "" && strings.HasSuffix(owner.Name, "-"+hash)
	}
	return false
}

// otherComponents are other programs that may be given --cloud-provider.
var otherComponents = []string{"kube-controller-manager", "kube-apiserver", "kubelet", "kube-proxy"}

// runs reports whether a container runs the program, based on its command, its image name, or flags that only this
// program takes.
func (p Program) runs(spec *v1.PodSpec, c *v1.Container) bool {
	w := wordsOf(c)
	all := w.all()
	if script := w.script(); script != "" {
		return slices.ContainsFunc(commands(script), func(command simpleCommand) bool { return slices.ContainsFunc(command.words, p.is) })
	}
	for i, word := range all {
		all[i] = expand(word, literal(c))
	}
	if slices.ContainsFunc(all, p.is) {
		return true
	}
	image := imageName(c.Image)
	if other := p.other(); slices.ContainsFunc(all, other.is) || strings.HasPrefix(image, string(other)) {
		return false
	}
	if strings.Contains(image, string(p)) && !strings.Contains(image, "operator") {
		return len(all) == 0 || strings.HasPrefix(all[0], "-") || hasFlag(all, "cloud-config")
	}
	if slices.ContainsFunc(otherComponents, func(name string) bool {
		return strings.Contains(image, name) || slices.ContainsFunc(all, func(word string) bool { return path.Base(word) == name })
	}) {
		return false
	}
	if p == ControllerManager {
		return hasFlag(all, "cloud-provider=openstack") || slices.Contains(all, "openstack") && hasFlag(all, "cloud-provider") && hasFlag(all, "cloud-config")
	}
	return hasFlag(all, "endpoint") && (hasFlag(all, "cloud-config") || mentions(spec, block.DriverName)) && !hasFlag(all, "share-protocol-selector")
}

func (p Program) other() Program {
	if p == Driver {
		return ControllerManager
	}
	return Driver
}

// literal are the variables that the container's own text has.
func literal(c *v1.Container) func(string) (string, bool) {
	return func(name string) (string, bool) {
		for _, variable := range c.Env {
			if variable.Name == name && variable.ValueFrom == nil {
				return variable.Value, true
			}
		}
		return "", false
	}
}

// hasFlag reports whether a flag is among the words, alone or with the value that follows "=".
func hasFlag(all []string, flag string) bool {
	return slices.ContainsFunc(all, func(word string) bool {
		word, isFlag := strings.CutPrefix(word, "-")
		word = strings.TrimPrefix(word, "-")
		return isFlag && (word == flag || strings.HasPrefix(word, flag+"=") && !strings.Contains(flag, "="))
	})
}

// mentions reports whether a Pod has a folder of the host or a sidecar's argument with the name in it.
func mentions(spec *v1.PodSpec, name string) bool {
	for _, volume := range spec.Volumes {
		if volume.HostPath != nil && strings.Contains(volume.HostPath.Path, name) {
			return true
		}
	}
	return slices.ContainsFunc(spec.Containers, func(c v1.Container) bool {
		return slices.ContainsFunc(wordsOf(&c).all(), func(word string) bool { return strings.Contains(word, name) })
	})
}

// imageName is the last part of an image's name, without tag and digest.
func imageName(image string) string {
	image, _, _ = strings.Cut(path.Base(image), "@")
	image, _, _ = strings.Cut(image, ":")
	return image
}
