package readiness

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"
)

// isUnready reports whether an endpoint is neither ready nor terminating. The pod of such an endpoint might be waiting
// for the gate.
func isUnready(e discovery.Endpoint) bool {
	return !ptr.Deref(e.Conditions.Ready, true) && !ptr.Deref(e.Conditions.Terminating, false) && e.TargetRef != nil && len(e.Addresses) > 0
}

func anyUnready(all []*discovery.EndpointSlice) bool {
	return slices.ContainsFunc(all, func(s *discovery.EndpointSlice) bool { return slices.ContainsFunc(s.Endpoints, isUnready) })
}

// markGatedPodsReady returns copies of the EndpointSlices, with pods marked as ready if they wait only for the
// readiness gate. These pods become pool members, so the load balancer needs no further update when they become ready.
// find returns the pod with the given name, or nil.
func markGatedPodsReady(all []*discovery.EndpointSlice, find func(name string) *pod) []*discovery.EndpointSlice {
	var amended []*discovery.EndpointSlice
	for _, original := range all {
		slice := *original
		slice.Endpoints = slices.Clone(slice.Endpoints)
		for i, e := range slice.Endpoints {
			if !isUnready(e) {
				continue
			}
			if p := find(e.TargetRef.Name); p != nil && p.shouldBeMember() && slices.Contains(p.addresses, e.Addresses[0]) {
				slice.Endpoints[i].Conditions.Ready, slice.Endpoints[i].Conditions.Serving = new(true), new(true)
			}
		}
		amended = append(amended, &slice)
	}
	return amended
}

// WithGatedPodsReady returns the Service's EndpointSlices, with pods marked as ready if they wait only for the readiness
// gate. It lists the pods from the API server only if an endpoint is unready.
func WithGatedPodsReady(ctx context.Context, client kubernetes.Interface, service *v1.Service, all []*discovery.EndpointSlice) ([]*discovery.EndpointSlice, error) {
	pods, err := readPods(ctx, client, service, all)
	if err != nil || len(pods) == 0 {
		return all, err
	}
	return markGatedPodsReady(all, func(name string) *pod { return pods[name] }), nil
}

// readPods returns the Service's pods by name. It returns nil without an API call if no endpoint is unready.
func readPods(ctx context.Context, client kubernetes.Interface, service *v1.Service, all []*discovery.EndpointSlice) (map[string]*pod, error) {
	if !anyUnready(all) || len(service.Spec.Selector) == 0 {
		return nil, nil
	}
	list, err := client.CoreV1().Pods(service.Namespace).List(ctx, metav1.ListOptions{LabelSelector: labels.SelectorFromSet(service.Spec.Selector).String()})
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	pods := make(map[string]*pod, len(list.Items))
	for i := range list.Items {
		pods[list.Items[i].Name] = newPod(&list.Items[i])
	}
	return pods, nil
}

// WaitingPod is a pod that is ready except for the load balancer readiness gate.
type WaitingPod struct {
	Name string
	// Since is when the pod's containers became ready.
	Since time.Time
}

// Waiting returns the Service's pods that wait only for the readiness gate, sorted by name. It lists the pods from the
// API server only if an endpoint is unready.
func Waiting(ctx context.Context, client kubernetes.Interface, service *v1.Service, all []*discovery.EndpointSlice) ([]WaitingPod, error) {
	pods, err := readPods(ctx, client, service, all)
	var found []WaitingPod
	for _, p := range pods {
		if p.waitsForGate() {
			found = append(found, WaitingPod{p.Name, p.containersReadyAt})
		}
	}
	slices.SortFunc(found, func(a, b WaitingPod) int { return strings.Compare(a.Name, b.Name) })
	return found, err
}
