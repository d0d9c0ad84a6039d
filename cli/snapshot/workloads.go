package snapshot

import (
	"cmp"
	"context"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
)

// Workload is a Deployment or a StatefulSet.
type Workload struct {
	Kind, Namespace, Name string
	Replicas              int32
	// PodLabels are those of its template.
	PodLabels labels.Set
}

// Workloads returns those of a namespace whose pods have the labels, of which there must be one.
func (s *Snapshot) Workloads(ctx context.Context, namespace string, having labels.Set) Result[[]Workload] {
	var deployments Result[[]appsv1.Deployment]
	var statefulSets Result[[]appsv1.StatefulSet]
	Together(func() {
		deployments = withLabels(s.deployments(ctx, namespace), namespace, having, func(d *appsv1.Deployment) (string, labels.Set) {
			return d.Namespace, d.Spec.Template.Labels
		})
	}, func() {
		statefulSets = withLabels(s.statefulSets(ctx, namespace), namespace, having, func(set *appsv1.StatefulSet) (string, labels.Set) {
			return set.Namespace, set.Spec.Template.Labels
		})
	})
	all := Result[[]Workload]{Err: cmp.Or(deployments.Err, statefulSets.Err)}
	for _, d := range lists.Pointers(deployments.Value) {
		all.Value = append(all.Value, Workload{"Deployment", d.Namespace, d.Name, ptr.Deref(d.Spec.Replicas, 1), d.Spec.Template.Labels})
	}
	for _, set := range lists.Pointers(statefulSets.Value) {
		all.Value = append(all.Value, Workload{"StatefulSet", set.Namespace, set.Name, ptr.Deref(set.Spec.Replicas, 1), set.Spec.Template.Labels})
	}
	return all
}

func (s *Snapshot) deployments(ctx context.Context, namespace string) listed[appsv1.Deployment] {
	q := query{what: "Deployments", namespace: namespace}
	return listObjects(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*appsv1.DeploymentList, error) {
		return s.Kubernetes.AppsV1().Deployments(namespace).List(ctx, o)
	}, func(l *appsv1.DeploymentList) []appsv1.Deployment { return l.Items })
}

// Deployments returns those of all namespaces.
func (s *Snapshot) Deployments(ctx context.Context) Result[[]appsv1.Deployment] {
	return s.deployments(ctx, metav1.NamespaceAll).all()
}

func (s *Snapshot) statefulSets(ctx context.Context, namespace string) listed[appsv1.StatefulSet] {
	q := query{what: "StatefulSets", namespace: namespace}
	return listObjects(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*appsv1.StatefulSetList, error) {
		return s.Kubernetes.AppsV1().StatefulSets(namespace).List(ctx, o)
	}, func(l *appsv1.StatefulSetList) []appsv1.StatefulSet { return l.Items })
}

// StatefulSets returns those of all namespaces.
func (s *Snapshot) StatefulSets(ctx context.Context) Result[[]appsv1.StatefulSet] {
	return s.statefulSets(ctx, metav1.NamespaceAll).all()
}

// DaemonSets returns those of all namespaces.
func (s *Snapshot) DaemonSets(ctx context.Context) Result[[]appsv1.DaemonSet] {
	return listObjects(ctx, s, query{what: "DaemonSets"}, func(ctx context.Context, namespace string, o metav1.ListOptions) (*appsv1.DaemonSetList, error) {
		return s.Kubernetes.AppsV1().DaemonSets(namespace).List(ctx, o)
	}, func(l *appsv1.DaemonSetList) []appsv1.DaemonSet { return l.Items }).all()
}
