package migration

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// pageSize bounds one answer of the API server.
const pageSize = 500

// lister adds the objects of one kind in a namespace, or in all.
type lister func(f *Found, ctx context.Context, client kubernetes.Interface, namespace string) error

// FindAmong searches the given DaemonSets, Deployments and StatefulSets, and the Pods that none of them owns.
func FindAmong(daemonSets []appsv1.DaemonSet, deployments []appsv1.Deployment, statefulSets []appsv1.StatefulSet, pods []v1.Pod) *Found {
	f := &Found{}
	for i := range daemonSets {
		f.addDaemonSet(&daemonSets[i])
	}
	for i := range deployments {
		f.addDeployment(&deployments[i])
	}
	for i := range statefulSets {
		f.addStatefulSet(&statefulSets[i])
	}
	for i := range pods {
		f.addPod(&pods[i])
	}
	f.sort()
	return f
}

// Search lists the workloads of the cluster and searches them like FindAmong. It lists the Pods outside of kube-system
// only if it finds no controller manager otherwise, and falls back to kube-system if it may not list all namespaces.
// With an error, it returns what it could read. It does not set Found.InlineVolume.
func Search(ctx context.Context, client kubernetes.Interface) (*Found, error) {
	listers := []lister{(*Found).listDaemonSets, (*Found).listDeployments, (*Found).listStatefulSets}
	parts, errs := make([]Found, len(listers)+1), make([]error, len(listers)+1)
	var lists sync.WaitGroup
	for i, list := range listers {
		lists.Go(func() {
			if errs[i] = list(&parts[i], ctx, client, metav1.NamespaceAll); apierrors.IsForbidden(errs[i]) {
				_ = list(&parts[i], ctx, client, metav1.NamespaceSystem) // the first error stands for both
			}
		})
	}
	pods := len(listers)
	errs[pods] = parts[pods].listPods(ctx, client, metav1.NamespaceSystem)
	lists.Wait()
	hasManager := func(f Found) bool { return len(f.Of(ControllerManager)) > 0 }
	if errs[pods] == nil && !slices.ContainsFunc(parts, hasManager) {
		parts[pods] = Found{}
		errs[pods] = parts[pods].listPods(ctx, client, metav1.NamespaceAll)
	}
	f := &Found{}
	for _, part := range parts {
		f.Workloads = append(f.Workloads, part.Workloads...)
	}
	f.sort()
	return f, cmp.Or(errs...)
}

func (f *Found) sort() {
	slices.SortStableFunc(f.Workloads, func(a, b *Workload) int {
		return cmp.Or(cmp.Compare(b.Program, a.Program), cmp.Compare(b.Kind, a.Kind), cmp.Compare(a.String(), b.String()))
	})
}

func (f *Found) listDaemonSets(ctx context.Context, client kubernetes.Interface, namespace string) error {
	return pages(func(o metav1.ListOptions) (string, error) {
		list, err := client.AppsV1().DaemonSets(namespace).List(ctx, o)
		if err != nil {
			return "", fmt.Errorf("list DaemonSets: %w", err)
		}
		for i := range list.Items {
			f.addDaemonSet(&list.Items[i])
		}
		return list.Continue, nil
	})
}

func (f *Found) listDeployments(ctx context.Context, client kubernetes.Interface, namespace string) error {
	return pages(func(o metav1.ListOptions) (string, error) {
		list, err := client.AppsV1().Deployments(namespace).List(ctx, o)
		if err != nil {
			return "", fmt.Errorf("list Deployments: %w", err)
		}
		for i := range list.Items {
			f.addDeployment(&list.Items[i])
		}
		return list.Continue, nil
	})
}

func (f *Found) listStatefulSets(ctx context.Context, client kubernetes.Interface, namespace string) error {
	return pages(func(o metav1.ListOptions) (string, error) {
		list, err := client.AppsV1().StatefulSets(namespace).List(ctx, o)
		if err != nil {
			return "", fmt.Errorf("list StatefulSets: %w", err)
		}
		for i := range list.Items {
			f.addStatefulSet(&list.Items[i])
		}
		return list.Continue, nil
	})
}

func (f *Found) listPods(ctx context.Context, client kubernetes.Interface, namespace string) error {
	return pages(func(o metav1.ListOptions) (string, error) {
		list, err := client.CoreV1().Pods(namespace).List(ctx, o)
		if err != nil {
			return "", fmt.Errorf("list Pods: %w", err)
		}
		for i := range list.Items {
			f.addPod(&list.Items[i])
		}
		return list.Continue, nil
	})
}

// pages reads a list to its end.
func pages(read func(metav1.ListOptions) (next string, err error)) error {
	options := metav1.ListOptions{Limit: pageSize}
	for {
		next, err := read(options)
		if err != nil || next == "" {
			return err
		}
		options.Continue = next
	}
}
