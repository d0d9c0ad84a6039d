package report

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/endpoints"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/spec"
)

// This file reads the state of a Service's pods for the outage metric. It does not use the watch of all EndpointSlices,
// which most clusters never start.

const (
	// podCheckPeriod is how long a result is used. It makes every second resync read again.
	podCheckPeriod = 90 * time.Second
	// forbiddenPause is the time until the next try after RBAC has denied the list of EndpointSlices.
	forbiddenPause = 30 * time.Minute
	// namesPerList limits the length of a request's URL.
	namesPerList = 200
	// fromWatchCache is the resource version with which the API server answers a list without reading etcd.
	fromWatchCache = "0"
)

// unreadyServices holds the keys of the Services that have no ready endpoint. Octavia does not show that for a load balancer
// without a health monitor.
type unreadyServices struct {
	found atomic.Pointer[sets.Set[string]]
	// nextRead is used only by FindUnready.
	nextRead time.Time
}

func (u *unreadyServices) has(service *v1.Service) bool {
	found := u.found.Load()
	return found != nil && found.Has(spec.ServiceOf(service).String())
}

// FindUnready finds the Services without a ready endpoint for the outage metric, with one request for up to namesPerList
// Services. A Service whose EndpointSlices cannot be read counts as ready. Calls must not overlap.
func (cl *Cluster) FindUnready(ctx context.Context, services []*v1.Service) {
	if time.Now().Before(cl.unready.nextRead) {
		return
	}
	cl.unready.nextRead = time.Now().Add(podCheckPeriod)
	names := sets.New[string]()
	for _, service := range services {
		if assign.Wants(service) && len(service.Spec.Selector) > 0 {
			names.Insert(service.Name)
		}
	}
	// Load balancers work without this permission, so a denial is not logged.
	ctx, cancel := context.WithTimeout(klog.NewContext(ctx, logr.Discard()), outageCheckTimeout)
	defer cancel()
	listed, ready := sets.New[string](), sets.New[string]()
	for chunk := range slices.Chunk(sets.List(names), namesPerList) {
		list, err := cl.options.Kubernetes.DiscoveryV1().EndpointSlices(metav1.NamespaceAll).List(ctx, metav1.ListOptions{
			LabelSelector: discovery.LabelServiceName + " in (" + strings.Join(chunk, ",") + ")", ResourceVersion: fromWatchCache,
		})
		if apierrors.IsForbidden(err) {
			cl.unready.nextRead = time.Now().Add(forbiddenPause)
		}
		if err != nil {
			break
		}
		for _, slice := range lists.Pointers(list.Items) {
			service := slice.Namespace + "/" + slice.Labels[discovery.LabelServiceName]
			listed.Insert(service)
			if slices.ContainsFunc(slice.Endpoints, receivesTraffic) {
				ready.Insert(service)
			}
		}
	}
	cl.unready.found.Store(new(listed.Difference(ready)))
}

// receivesTraffic reports whether kube-proxy can use the endpoint. It falls back to terminating pods that still serve.
func receivesTraffic(e discovery.Endpoint) bool {
	return ptr.Deref(e.Conditions.Ready, true) || ptr.Deref(e.Conditions.Serving, false)
}

// podPresence says whether a Service has pods that should serve.
type podPresence int

const (
	// somePods means that a pod should serve, or that the pods cannot be read.
	somePods podPresence = iota
	// onlyEndingPods means that all pods are shutting down. That begins both a scale to zero and a rollout with the
	// strategy Recreate.
	onlyEndingPods
	noPods
)

// podCheck is the last result of findPods.
type podCheck struct {
	found podPresence
	at    time.Time
	// isScaledToZero is true if two checks in a row have found no pods. A single check can fall between the deletion of a
	// pod and the creation of its replacement.
	isScaledToZero bool
}

// checkPods reads the Service's pods, at most once per podCheckPeriod.
func (r *Reporter) checkPods(ctx context.Context) {
	if last := &r.reported.outage.pods; time.Since(last.at) >= podCheckPeriod {
		found := r.findPods(ctx, r.service)
		*last = podCheck{found: found, at: time.Now(), isScaledToZero: found == noPods && last.found == noPods}
	}
}

// findPods reads the Service's endpoints and, if they are all terminating, its pods. A pod is in no EndpointSlice until it
// has an IP address.
func (r *Reporter) findPods(ctx context.Context, service *v1.Service) podPresence {
	ctx, cancel := context.WithTimeout(ctx, outageCheckTimeout)
	defer cancel()
	all, err := endpoints.List(ctx, r.options.Kubernetes, service)
	hasSelector := len(service.Spec.Selector) > 0
	shouldServe := func(e discovery.Endpoint) bool { return !hasSelector || !ptr.Deref(e.Conditions.Terminating, false) }
	if err != nil || slices.ContainsFunc(all, func(s *discovery.EndpointSlice) bool { return slices.ContainsFunc(s.Endpoints, shouldServe) }) {
		return somePods
	}
	if !hasSelector {
		// Without a selector or a slice, only the policy Local shows that the health checks depend on pods.
		if len(all) > 0 || observe.UsesNodesWithLocalPolicy(service) {
			return noPods
		}
		return somePods
	}
	list, err := r.options.Kubernetes.CoreV1().Pods(service.Namespace).List(ctx, metav1.ListOptions{
		LabelSelector: labels.SelectorFromSet(service.Spec.Selector).String(), ResourceVersion: fromWatchCache,
		FieldSelector: "status.phase!=" + string(v1.PodSucceeded) + ",status.phase!=" + string(v1.PodFailed),
	})
	switch {
	case err != nil, slices.ContainsFunc(lists.Pointers(list.Items), podShouldServe):
		return somePods
	case len(list.Items) > 0:
		return onlyEndingPods
	}
	return noPods
}

// podShouldServe reports whether the application still needs the pod or a replacement. That includes a pod that was evicted
// or has exceeded its grace period, because a StatefulSet replaces a pod only when it is gone.
func podShouldServe(pod *v1.Pod) bool {
	isDisrupted := slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool {
		return c.Type == v1.DisruptionTarget && c.Status == v1.ConditionTrue
	})
	return pod.DeletionTimestamp == nil || isDisrupted || time.Now().After(pod.DeletionTimestamp.Time)
}
