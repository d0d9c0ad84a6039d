package readiness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"

	"underlay/internal/lists"
	"underlay/internal/rights"
	"underlay/internal/telemetry"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// syncTimeout is how long a caller waits for the initial list of pods.
	syncTimeout = 10 * time.Second
	// serviceGracePeriod is how long a pod that no Service selects waits before its gate is opened. A pod and its
	// Service are often created together, so the Service might be about to appear.
	serviceGracePeriod = 10 * time.Second
	// monitorPollInterval is the time between two polls of a health monitor's result.
	monitorPollInterval = 3 * time.Second
	// recheckInterval is how often pods that wait for the gate are compared with the load balancer's members.
	recheckInterval = 30 * time.Second
	// waitingEventDelay is how long pods must have waited before a Warning event is recorded on their Service.
	waitingEventDelay = time.Minute
	// maxReloadWait limits how long HAProxy reloads can delay a pod. Each change of members restarts the pod's wait for
	// health checks (see updateMembership), but only until the pod has been a member for this long. Without the limit,
	// constant changes would keep the pod unready forever.
	maxReloadWait = 3 * time.Minute
	// forbiddenRetryInterval is the time between two attempts to watch pods while that is forbidden and no Service has
	// pods as members. With the informer's own backoff, a new permission takes effect within five minutes.
	forbiddenRetryInterval = 4 * time.Minute
	// checkWorkers bounds how many load balancers are read at the same time.
	checkWorkers = 8
	// waitingIndex is the name of the informer index that lists, by namespace, the pods that wait for the gate.
	waitingIndex = "waiting"
)

// Options configure Gates.
type Options struct {
	// Kubernetes reads pods and writes their condition.
	Kubernetes kubernetes.Interface
	// Endpoints returns the EndpointSlices of a Service.
	Endpoints func(context.Context, *v1.Service) ([]*discovery.EndpointSlice, error)
	// Services returns the Services whose load balancers have pods as members.
	Services func() []*v1.Service
	// ServicesSynced reports whether Services returns all of them yet. If it is nil, Services always does.
	ServicesSynced func() bool
	// Members returns the members of a Service's load balancer with their statuses, by pool ID. It returns nil if the
	// Service has no load balancer.
	Members func(context.Context, *v1.Service) (map[string][]tree.Member, error)
	// Omitted reports whether the Service's load balancer has no room for a pod, which then does not wait to become a member.
	Omitted func(service *v1.Service, pod string) bool
	// Config has the timing of health monitors.
	Config config.LoadBalancer
	// Changed is called for a Service whose members have to change. It must not block.
	Changed func(namespace, service string)
	Events  *telemetry.DedupRecorder
}

// Gates is the controller that sets the condition of a pod's readiness gate to True. Run and Synced do nothing on
// a nil *Gates.
type Gates struct {
	options     Options
	informer    cache.SharedIndexInformer
	watchFailed atomic.Bool
	// checkQueue is the queue of Services to check, keyed by "namespace/name". The key "namespace/" is for pods that no
	// Service selects. The queue is nil until pods are watched.
	checkQueue workqueue.TypedDelayingInterface[string]

	mu sync.Mutex
	// failures holds, by Service key, the error that prevents the Service's members from being updated.
	failures map[string]string
	// memberships holds the state of each waiting pod in each load balancer, by pod UID and then by Service UID.
	memberships map[types.UID]map[types.UID]membership
}

// membership is the state of a waiting pod in the load balancer of one Service.
type membership struct {
	// firstObserved is when this process first observed the pod as a member. It is not persisted, so a restart can only
	// delay the gate.
	// stableSince is when memberIDs last changed. The pod's wait for health checks counts from this time.
	firstObserved, stableSince time.Time
	// memberIDs holds the IDs of all members of the load balancer, separated by spaces.
	memberIDs string
	// joined is true if the pod no longer has to wait for this load balancer.
	joined bool
}

// New returns a Gates controller. It makes no API calls.
func New(o Options) *Gates {
	g := &Gates{options: o, failures: map[string]string{}, memberships: map[types.UID]map[types.UID]membership{}}
	indexers := cache.Indexers{waitingIndex: func(object any) ([]string, error) {
		if p, ok := object.(*pod); ok && p.waitsForGate() {
			return []string{p.Namespace}, nil
		}
		return nil, nil
	}}
	g.informer = cache.NewSharedIndexInformer(newGatedPodSource(o.Kubernetes), &v1.Pod{}, 0, indexers)
	_, errHandler := g.informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(cur any) { g.podChanged(nil, cur) },
		UpdateFunc: g.podChanged,
		DeleteFunc: func(old any) {
			if gone, ok := old.(cache.DeletedFinalStateUnknown); ok {
				old = gone.Obj
			}
			g.podChanged(old, nil)
		},
	})
	errTransform := g.informer.SetTransform(func(object any) (any, error) {
		if p, ok := object.(*v1.Pod); ok {
			return newPod(p), nil
		}
		return object, nil
	})
	errWatch := g.informer.SetWatchErrorHandlerWithContext(g.handleWatchError)
	if err := errors.Join(errHandler, errTransform, errWatch); err != nil {
		// These calls fail only if the informer is already running.
		klog.Background().Error(err, "Pods with a readiness gate cannot be watched")
	}
	return g
}

// handleWatchError is called when pods cannot be listed or watched. The informer retries after it returns. Many clusters
// do not use the gate and do not grant its permissions, so a refusal delays the retry until a Service has pods as
// members, or for forbiddenRetryInterval. It logs nothing: rights.DenialLogger reports a refusal once.
func (g *Gates) handleWatchError(ctx context.Context, _ *cache.Reflector, err error) {
	g.watchFailed.Store(true)
	if !apierrors.IsForbidden(err) {
		return
	}
	isNeeded := func(context.Context) (bool, error) { return len(g.options.Services()) > 0, nil }
	_ = wait.PollUntilContextTimeout(ctx, serviceGracePeriod, forbiddenRetryInterval, true, isNeeded)
}

// Endpoints returns the EndpointSlices of a Service whose members are pods, with pods marked as ready if they wait only
// for the readiness gate.
func (g *Gates) Endpoints(ctx context.Context, service *v1.Service) ([]*discovery.EndpointSlice, error) {
	all, err := g.options.Endpoints(ctx, service)
	if err != nil || !anyUnready(all) || !g.waitForCacheSync(ctx) {
		return all, err
	}
	return markGatedPodsReady(all, func(name string) *pod {
		object, _, _ := g.informer.GetIndexer().GetByKey(service.Namespace + "/" + name)
		p, _ := object.(*pod)
		return p
	}), nil
}

// waitForCacheSync waits for the initial list of pods. It returns false if the list fails or times out. Pods with the
// gate then stay unready, as in their EndpointSlices.
func (g *Gates) waitForCacheSync(ctx context.Context) bool {
	_ = wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, syncTimeout, true, func(context.Context) (bool, error) {
		return g.informer.HasSynced() || g.watchFailed.Load(), nil
	})
	return g.informer.HasSynced()
}

// podChanged handles a pod event. If readyIgnoringGate has changed, it triggers a member update for each Service that
// selects the pod. before is nil for a new pod, and after is nil for a deleted pod.
func (g *Gates) podChanged(before, after any) {
	old, _ := before.(*pod)
	cur, _ := after.(*pod)
	switch {
	case old == nil:
		old = &pod{}
	case cur == nil:
		cur = &pod{ObjectMeta: old.ObjectMeta}
	// The pod was recreated with the same name, as in a StatefulSet.
	case old.UID != cur.UID:
		g.podChanged(old, nil)
		old = &pod{}
	}
	if old.waitsForGate() && !cur.waitsForGate() {
		g.mu.Lock()
		delete(g.memberships, old.UID)
		g.mu.Unlock()
		// Trigger a check, so that the metric of waiting pods is updated.
		g.checkQueue.Add(cur.Namespace + "/")
	}
	if old.readyIgnoringGate == cur.readyIgnoringGate || cur.ready {
		// No member update is needed if readyIgnoringGate is unchanged. If the pod is fully ready, the change of its
		// EndpointSlice triggers the update.
		return
	}
	services := lists.Filter(g.options.Services(), cur.selectedBy)
	for _, service := range services {
		g.options.Changed(service.Namespace, service.Name)
		g.checkQueue.AddAfter(service.Namespace+"/"+service.Name, recheckInterval)
	}
	if len(services) == 0 && cur.waitsForGate() {
		g.checkQueue.AddAfter(cur.Namespace+"/", serviceGracePeriod)
	}
}

// Synced records the result of updating a Service's members, and rechecks the waiting pods. When a Service no longer
// needs a load balancer, call it with a nil error to drop the stored failure.
func (g *Gates) Synced(namespace, name string, err error) {
	if g == nil {
		return
	}
	key := namespace + "/" + name
	g.mu.Lock()
	defer g.mu.Unlock()
	if delete(g.failures, key); err != nil {
		g.failures[key] = err.Error()
	}
	if len(g.podsWaitingForGate(namespace)) > 0 {
		g.checkQueue.Add(key)
	}
}

func (g *Gates) podsWaitingForGate(namespace string) []*pod {
	// ByIndex fails only for an unknown index.
	objects, _ := g.informer.GetIndexer().ByIndex(waitingIndex, namespace)
	pods := make([]*pod, 0, len(objects))
	for _, object := range objects {
		if p, ok := object.(*pod); ok {
			pods = append(pods, p)
		}
	}
	return pods
}

// Run runs the controller until ctx is canceled. It watches pods even if no Service has pods as members, because a pod
// that still has the gate would otherwise never become ready.
func (g *Gates) Run(ctx context.Context) {
	if g == nil {
		return
	}
	// Until the Services are known, every pod seems to have no load balancer to wait for, and its gate would be opened.
	if synced := g.options.ServicesSynced; synced != nil && !cache.WaitForCacheSync(ctx.Done(), synced) {
		return
	}
	g.checkQueue = workqueue.NewTypedDelayingQueue[string]()
	context.AfterFunc(ctx, g.checkQueue.ShutDown)
	var workers sync.WaitGroup
	for range checkWorkers {
		workers.Go(func() {
			for key, stop := g.checkQueue.Get(); !stop && ctx.Err() == nil; key, stop = g.checkQueue.Get() {
				g.syncGates(ctx, key)
				g.updateWaitingMetric()
				g.checkQueue.Done(key)
			}
		})
	}
	g.informer.RunWithContext(ctx)
	workers.Wait()
}

// syncGates checks the load balancer of the Service with this key, and opens the gate of each pod in the namespace that
// has finished waiting. A pod waits until it is a member of the load balancers of all its Services. If no Service
// selects the pod, it waits for serviceGracePeriod.
func (g *Gates) syncGates(ctx context.Context, key string) {
	namespace, name, _ := strings.Cut(key, "/")
	pods := g.podsWaitingForGate(namespace)
	if len(pods) == 0 {
		return
	}
	services := lists.Filter(g.options.Services(), func(s *v1.Service) bool { return s.Namespace == namespace })
	var stillWaiting []*pod
	if at := slices.IndexFunc(services, func(s *v1.Service) bool { return s.Name == name }); at >= 0 {
		stillWaiting = g.checkMembers(ctx, services[at], lists.Filter(pods, func(p *pod) bool { return p.selectedBy(services[at]) }))
	}
	for _, p := range pods {
		switch wanted := lists.Filter(services, p.selectedBy); {
		case slices.Contains(stillWaiting, p):
		case len(wanted) == 0 && time.Since(p.containersReadyAt) < serviceGracePeriod:
			g.checkQueue.AddAfter(namespace+"/", serviceGracePeriod-time.Since(p.containersReadyAt))
		case len(wanted) == 0:
			g.openGate(ctx, p, nil, "NoLoadBalancer", "No load balancer uses pods with these labels as backends")
		case g.isMemberForAllServices(p, wanted):
			g.openGate(ctx, p, wanted[0], "Member", "The pod is a member of the load balancers of its Services")
		}
	}
}

func (g *Gates) isMemberForAllServices(p *pod, services []*v1.Service) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !slices.ContainsFunc(services, func(s *v1.Service) bool { return !g.memberships[p.UID][s.UID].joined })
}

// checkMembers compares pods with the members of a Service's load balancer, and returns the pods that must keep waiting.
func (g *Gates) checkMembers(ctx context.Context, service *v1.Service, pods []*pod) []*pod {
	if len(pods) == 0 {
		return nil
	}
	pools, err := g.options.Members(ctx, service)
	var endpoints []*discovery.EndpointSlice
	if err == nil {
		endpoints, err = g.Endpoints(ctx, service)
	}
	if ctx.Err() != nil {
		return pods
	}
	ports := spec.PodPorts(spec.Input{Service: service, Config: g.options.Config, Endpoints: endpoints})
	ids := lists.Map(slices.Concat(slices.Collect(maps.Values(pools))...), func(m tree.Member) string { return m.ID })
	memberIDs := strings.Join(lists.Unique(ids), " ")
	var stillWaiting []*pod
	worst, pause, overdue := joined, recheckInterval, false
	for _, p := range pods {
		state, age := missing, time.Duration(0)
		if err == nil {
			state, age = g.updateMembership(p, service, ports, pools, memberIDs)
		}
		switch {
		case state == joined:
			continue
		case state == onlineUnconfirmed:
			pause = min(pause, onlineConfirmationDelay(ports)-age)
		case state < missing && age < 2*monitorTimeout:
			pause = min(pause, monitorPollInterval)
		}
		stillWaiting, worst = append(stillWaiting, p), max(worst, state)
		overdue = overdue || state >= failing && time.Since(p.containersReadyAt) >= waitingEventDelay
	}
	if len(stillWaiting) > 0 {
		g.checkQueue.AddAfter(service.Namespace+"/"+service.Name, pause)
	}
	if overdue {
		g.warnOfWaitingPods(service, stillWaiting, worst, err)
	}
	return stillWaiting
}

// updateMembership stores and returns the state of a pod in a Service's load balancer. It also returns how long the pod
// has been waiting for its health checks. memberIDs identifies the load balancer's current members.
func (g *Gates) updateMembership(p *pod, service *v1.Service, ports []spec.PodPort, pools map[string][]tree.Member, memberIDs string) (memberState, time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.memberships[p.UID] == nil {
		g.memberships[p.UID] = map[types.UID]membership{}
	}
	m, known := g.memberships[p.UID][service.UID]
	if !known {
		m.firstObserved, m.stableSince = time.Now(), time.Now()
	}
	// Restart the wait for health checks when any member changes, because the change reloads HAProxy. If the pod's
	// first health check had not finished by then, HAProxy reports the pod as up, so its ONLINE status is unreliable.
	if m.memberIDs != memberIDs && !m.joined && time.Since(m.firstObserved) < maxReloadWait {
		m.stableSince, m.memberIDs = time.Now(), memberIDs
	}
	age := time.Since(m.stableSince)
	state := evaluateMembers(p.Name, ports, pools, age)
	if state == missing && g.options.Omitted(service, p.Name) {
		state = joined
	}
	if state == missing {
		delete(g.memberships[p.UID], service.UID)
	} else {
		m.joined = state == joined
		g.memberships[p.UID][service.UID] = m
	}
	return state, age
}

// warnOfWaitingPods records an event that says why pods are still waiting. worst is the state of the pod that is
// furthest from ready, and err is the error from reading the members or endpoints, if any.
func (g *Gates) warnOfWaitingPods(service *v1.Service, pods []*pod, worst memberState, err error) {
	g.mu.Lock()
	reason := g.failures[service.Namespace+"/"+service.Name]
	g.mu.Unlock()
	if err != nil {
		reason = err.Error()
	} else if worst != missing || reason == "" {
		reason = worst.String()
	}
	first := slices.MinFunc(pods, func(a, b *pod) int { return strings.Compare(a.Name, b.Name) })
	g.options.Events.Event(service, signals.PodsWait, reason, fmt.Sprintf("%d pods are waiting for the load balancer, including %s: %s", len(pods), first.Name, reason))
}

// openGate sets the pod's readiness gate condition to True. A failure is reported as an event on service, which is nil if
// no Service selects the pod.
func (g *Gates) openGate(ctx context.Context, p *pod, service *v1.Service, reason, message string) {
	// Marshaling these plain values cannot fail.
	patch, _ := json.Marshal(map[string]any{
		// The UID makes the patch fail on a new pod with the same name.
		"metadata": map[string]any{"uid": p.UID},
		"status": map[string]any{"conditions": []v1.PodCondition{{
			Type: Gate, Status: v1.ConditionTrue, Reason: reason, Message: text.Message(message), LastTransitionTime: metav1.Now(),
		}}},
	})
	_, err := g.options.Kubernetes.CoreV1().Pods(p.Namespace).Patch(ctx, p.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "status")
	log := klog.FromContext(ctx).WithValues("pod", p.Namespace+"/"+p.Name)
	invalid, _ := apierrors.StatusCause(err, metav1.CauseTypeFieldValueInvalid)
	switch {
	case err == nil:
		log.Info("The pod counts as ready", "reason", message)
	// There is nothing to retry if the pod was deleted or recreated, or if the controller is stopping.
	case apierrors.IsNotFound(err), invalid.Field == "metadata.uid", ctx.Err() != nil:
	default:
		key := p.Namespace + "/"
		if service != nil {
			key += service.Name
			err = rights.Explain(err, rights.GatedPods, rights.PodStatus)
			g.options.Events.Event(service, signals.PodsWait, "patch", fmt.Sprintf("Pod %s is a member of the load balancer, but its readiness gate condition cannot be set: %s", p.Name, err))
		}
		log.Error(err, "The readiness gate of a pod cannot be opened")
		g.checkQueue.AddAfter(key, recheckInterval)
	}
}

func (g *Gates) updateWaitingMetric() {
	// The lock prevents another worker from overwriting the gauge with an older count.
	g.mu.Lock()
	defer g.mu.Unlock()
	all := 0
	for _, namespace := range g.informer.GetIndexer().ListIndexFuncValues(waitingIndex) {
		all += len(g.podsWaitingForGate(namespace))
	}
	signals.SetWaitingPods(all)
}
