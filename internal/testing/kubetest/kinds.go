package kubetest

import (
	"cmp"
	"reflect"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// part is the Spec or the Status of an object; not valid where its kind has none.
func part(o metav1.Object, name string) reflect.Value {
	return reflect.ValueOf(o).Elem().FieldByName(name)
}

// copyPart gives an object the Spec or the Status of another, which they then share.
func copyPart(to, from metav1.Object, name string) {
	if value := part(from, name); value.IsValid() {
		part(to, name).Set(value)
	}
}

func samePart(a, b metav1.Object, name string) bool {
	return !part(a, name).IsValid() || equality.Semantic.DeepEqual(part(a, name).Interface(), part(b, name).Interface())
}

// setDefaults fills in what the API server does whenever it decodes an object.
func setDefaults(o object) {
	switch o := o.(type) {
	case *v1.Service:
		setServiceDefaults(o)
	case *v1.Node:
		// Where the two differ, the older field counts.
		if cidrs := o.Spec.PodCIDRs; o.Spec.PodCIDR != "" && (len(cidrs) == 0 || cidrs[0] != o.Spec.PodCIDR) {
			o.Spec.PodCIDRs = []string{o.Spec.PodCIDR}
		} else if len(cidrs) > 0 {
			o.Spec.PodCIDR = cidrs[0]
		}
	case *v1.Secret:
		o.Type = cmp.Or(o.Type, v1.SecretTypeOpaque)
		for key, value := range o.StringData {
			if o.Data == nil {
				o.Data = map[string][]byte{}
			}
			o.Data[key] = []byte(value)
		}
		o.StringData = nil
	}
}

// prepareCreate drops the status of a new object. Only a Node brings its own.
func (t *table) prepareCreate(o object) {
	if _, isNode := o.(*v1.Node); !isNode {
		copyPart(o, empty(o), "Status")
	}
	if t.resource.Group == appsv1.GroupName {
		o.SetGeneration(1)
	}
	switch o := o.(type) {
	case *v1.Service:
		t.allocate(&v1.Service{}, o)
	case *v1.Pod:
		o.Status.Phase = v1.PodPending
	}
}

// prepareUpdate leaves of a write to the object itself all but the status.
func (t *table) prepareUpdate(old, next object) {
	copyPart(next, old, "Status")
	if t.resource.Group == appsv1.GroupName && !samePart(old, next, "Spec") {
		next.SetGeneration(old.GetGeneration() + 1)
	}
	if next, isService := next.(*v1.Service); isService {
		dropForType(old.(*v1.Service), next)
		t.allocate(old.(*v1.Service), next)
	}
}

// prepareStatusUpdate leaves of a write to the status subresource all but the spec: the framework sets finalizers there.
func prepareStatusUpdate(old, next object) {
	copyPart(next, old, "Spec")
	if _, isPod := next.(*v1.Pod); isPod {
		next.SetDeletionTimestamp(nil)
		next.SetOwnerReferences(old.GetOwnerReferences())
	}
}

// gracePeriod is the seconds for which a deleted object stays. A pod that runs on a node stays until it is deleted
// without any, as its kubelet does.
func gracePeriod(o object, options metav1.DeleteOptions) int64 {
	pod, isPod := o.(*v1.Pod)
	if !isPod || pod.Spec.NodeName == "" || pod.Status.Phase == v1.PodFailed || pod.Status.Phase == v1.PodSucceeded {
		return 0
	}
	return *cmp.Or(options.GracePeriodSeconds, pod.DeletionGracePeriodSeconds, pod.Spec.TerminationGracePeriodSeconds,
		new(int64(v1.DefaultTerminationGracePeriodSeconds)))
}
