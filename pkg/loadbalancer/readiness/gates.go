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
	informers "k8s.io/client-go/informers/core/v1"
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
	// serviceGracePeriod is how long a pod waits for a Service that selects it: both are often created together.
	serviceGracePeriod = 10 * time.Second
	// monitorPollInterval is the time between two polls of a health monitor's result.
	monitorPollInterval = 3 * time.Second
	// recheckInterval is the time between two periodic checks. Synced triggers one earlier.
	recheckInterval = 30 * time.Second
	// waitingEventDelay is how long pods wait before an event says so.
	waitingEventDelay = time.Minute
	// maxReloadWait is for how long changes of other members make a new one wait again, so that no gate waits forever.
	maxReloadWait = 3 * time.Minute
	// maxChecks bounds how many load balancers are read at the same time.
	maxChecks = 8
	// waiting is the index of the pods that wait, by namespace.
	waiting = "waiting"
)

// Options configure Gates.
type Options struct {
	// Kubernetes reads pods and writes their condition.
	Kubernetes kubernetes.Interface
	// Endpoints gives the EndpointSlices of a Service.
	Endpoints func(context.Context, *v1.Service) ([]*discovery.EndpointSlice, error)
	// Services are those whose members are pods.
	Services func() []*v1.Service
	// Members are those of a Service's load balancer by pool, with their statuses; nil without a load balancer.
	Members func(context.Context, *v1.Service) (map[string][]tree.Member, error)
	// Config has the timing of health monitors.
	Config config.LoadBalancer
	// Changed is called for a Service whose members have to change. It must not block.
	Changed func(namespace, service string)
	Events  *telemetry.DedupRecorder
}

// Gates opens the gates of pods. A nil *Gates has nothing to do.
type Gates struct {
	options  Options
	informer cache.SharedIndexInformer
	start    func()
	started  chan struct{}
	// watchFailed: an attempt to list or watch pods has failed.
	watchFailed atomic.Bool
	// checks has the Services to check, by "namespace/name"; "namespace/" stands for no Service. It is nil until pods
	// are watched.
	checks workqueue.TypedDelayingInterface[string]

	mu sync.Mutex
	// failures are why the members of a Service are not as they should be.
	failures map[string]string
	// members has the Services that have a pod, by the UIDs of both, while it waits.
	members map[types.UID]map[types.UID]membership
}

// membership is a pod in the load balancer of one Service.
type membership struct {
	// first is when this process first saw it there. A new process waits again, and so never opens a gate too early.
	// since is when it first saw it beside others, the ids of all members.
	first, since time.Time
	others       string
	joined       bool
}

// New returns Gates, without a call.
func New(o Options) *Gates {
	g := &Gates{options: o, started: make(chan struct{}), failures: map[string]string{}, members: map[types.UID]map[types.UID]membership{}}
	g.start = sync.OnceFunc(func() { close(g.started) })
	g.informer = informers.NewPodInformer(o.Kubernetes, metav1.NamespaceAll, 0, cache.Indexers{waiting: func(object any) ([]string, error) {
		if p, ok := object.(*pod); ok && p.waits() {
			return []string{p.Namespace}, nil
		}
		return nil, nil
	}})
	_, errHandler := g.informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(is any) { g.podChanged(nil, is) },
		UpdateFunc: g.podChanged,
		DeleteFunc: func(was any) {
			if gone, ok := was.(cache.DeletedFinalStateUnknown); ok {
				was = gone.Obj
			}
			g.podChanged(was, nil)
		},
	})
	errTransform := g.informer.SetTransform(func(object any) (any, error) {
		if p, ok := object.(*v1.Pod); ok {
			return newPod(p), nil
		}
		return object, nil
	})
	errWatch := g.informer.SetWatchErrorHandlerWithContext(func(context.Context, *cache.Reflector, error) { g.watchFailed.Store(true) })
	if err := errors.Join(errHandler, errTransform, errWatch); err != nil {
		klog.Background().Error(err, "Pods with a readiness gate cannot be watched") // fails only if the informer is already running
	}
	return g
}

// Endpoints returns the EndpointSlices of a Service whose members are pods. Pods that only wait for
// their load balancers are ready in them. The first call begins to watch pods.
func (g *Gates) Endpoints(ctx context.Context, service *v1.Service) ([]*discovery.EndpointSlice, error) {
	g.start()
	all, err := g.options.Endpoints(ctx, service)
	if err != nil || !anyUnready(all) || !g.synced(ctx) {
		return all, err
	}
	return amend(all, func(name string) *pod {
		object, _, _ := g.informer.GetIndexer().GetByKey(service.Namespace + "/" + name)
		p, _ := object.(*pod)
		return p
	}), nil
}

// synced waits for the initial list of pods. It returns false if the API server does not provide it: pods with the gate
// then stay unready, as in their EndpointSlices.
func (g *Gates) synced(ctx context.Context) bool {
	_ = wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, syncTimeout, true, func(context.Context) (bool, error) {
		return g.informer.HasSynced() || g.watchFailed.Load(), nil
	})
	return g.informer.HasSynced()
}

// podChanged triggers an update of the members of a pod's Services.
func (g *Gates) podChanged(before, after any) {
	was, _ := before.(*pod)
	is, _ := after.(*pod)
	switch {
	case was == nil:
		was = &pod{}
	case is == nil:
		is = &pod{ObjectMeta: was.ObjectMeta}
	case was.UID != is.UID: // a new pod with the same name, as in a StatefulSet
		g.podChanged(was, nil)
		was = &pod{}
	}
	if was.waits() && !is.waits() {
		g.mu.Lock()
		delete(g.members, was.UID)
		g.mu.Unlock()
		g.checks.Add(is.Namespace + "/") // for the metric
	}
	if was.complete == is.complete || is.ready {
		return // its EndpointSlices say that it is ready
	}
	services := lists.Filter(g.options.Services(), is.selectedBy)
	for _, service := range services {
		g.options.Changed(service.Namespace, service.Name)
		g.checks.AddAfter(service.Namespace+"/"+service.Name, recheckInterval)
	}
	if len(services) == 0 && is.waits() {
		g.checks.AddAfter(is.Namespace+"/", serviceGracePeriod)
	}
}

// Synced is called when the members of a Service are as they should be, or with the reason why not. After a Service has
// ended, a call without a reason drops the last one.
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
	if len(g.waiting(namespace)) > 0 {
		g.checks.Add(key)
	}
}

// waiting are the pods of a namespace that wait.
func (g *Gates) waiting(namespace string) []*pod {
	objects, _ := g.informer.GetIndexer().ByIndex(waiting, namespace) // the index exists
	pods := make([]*pod, 0, len(objects))
	for _, object := range objects {
		if p, ok := object.(*pod); ok {
			pods = append(pods, p)
		}
	}
	return pods
}

// Run opens gates from the first call of Endpoints until ctx ends.
func (g *Gates) Run(ctx context.Context) {
	if g == nil {
		return
	}
	select {
	case <-g.started:
	case <-ctx.Done():
		return
	}
	g.checks = workqueue.NewTypedDelayingQueue[string]()
	context.AfterFunc(ctx, g.checks.ShutDown)
	var workers sync.WaitGroup
	for range maxChecks {
		workers.Go(func() {
			for key, stop := g.checks.Get(); !stop && ctx.Err() == nil; key, stop = g.checks.Get() {
				g.check(ctx, key)
				g.count()
				g.checks.Done(key)
			}
		})
	}
	g.informer.RunWithContext(ctx)
	workers.Wait()
}

// check looks at the pods that wait for one Service, and opens the gates of those that wait for no
// other.
func (g *Gates) check(ctx context.Context, key string) {
	namespace, name, _ := strings.Cut(key, "/")
	pods := g.waiting(namespace)
	if len(pods) == 0 {
		return
	}
	services := lists.Filter(g.options.Services(), func(s *v1.Service) bool { return s.Namespace == namespace })
	var late []*pod
	if at := slices.IndexFunc(services, func(s *v1.Service) bool { return s.Name == name }); at >= 0 {
		late = g.checkMembers(ctx, services[at], lists.Filter(pods, func(p *pod) bool { return p.selectedBy(services[at]) }))
	}
	for _, p := range pods {
		switch wanted := lists.Filter(services, p.selectedBy); {
		case slices.Contains(late, p):
		case len(wanted) == 0 && time.Since(p.since) < serviceGracePeriod:
			g.checks.AddAfter(namespace+"/", serviceGracePeriod-time.Since(p.since))
		case len(wanted) == 0:
			g.open(ctx, p, nil, "NoLoadBalancer", "No load balancer uses pods with these labels as backends")
		case g.hasAll(p, wanted):
			g.open(ctx, p, wanted[0], "Member", "The pod is a member of the load balancers of its Services")
		}
	}
}

func (g *Gates) hasAll(p *pod, services []*v1.Service) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !slices.ContainsFunc(services, func(s *v1.Service) bool { return !g.members[p.UID][s.UID].joined })
}

// checkMembers compares pods with the members of a Service's load balancer, and returns those that have to
// wait for it.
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
	others := strings.Join(lists.Unique(ids), " ")
	var late []*pod
	worst, pause, overdue := joined, recheckInterval, false
	for _, p := range pods {
		found, age := missing, time.Duration(0)
		if err == nil {
			found, age = g.observe(p, service, ports, pools, others)
		}
		switch {
		case found == joined:
			continue
		case found == unproven:
			pause = min(pause, proofTime(ports)-age)
		case found < missing && age < 2*monitorTimeout:
			pause = min(pause, monitorPollInterval)
		}
		late, worst = append(late, p), max(worst, found)
		overdue = overdue || found >= failing && time.Since(p.since) >= waitingEventDelay
	}
	if len(late) > 0 {
		g.checks.AddAfter(service.Namespace+"/"+service.Name, pause)
	}
	if overdue {
		g.recordWaiting(service, late, worst, err)
	}
	return late
}

// observe notes the state of a pod in a Service's load balancer, and returns it with the age of the pod's members.
func (g *Gates) observe(p *pod, service *v1.Service, ports []spec.PodPort, pools map[string][]tree.Member, others string) (verdict, time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.members[p.UID] == nil {
		g.members[p.UID] = map[types.UID]membership{}
	}
	m, known := g.members[p.UID][service.UID]
	if !known {
		m.first, m.since = time.Now(), time.Now()
	}
	// Each change reloads HAProxy, which counts a server as up again whose first check has not ended.
	if m.others != others && !m.joined && time.Since(m.first) < maxReloadWait {
		m.since, m.others = time.Now(), others
	}
	age := time.Since(m.since)
	found := evaluateMembers(p.Name, ports, pools, age)
	if found == missing {
		delete(g.members[p.UID], service.UID)
	} else {
		m.joined = found == joined
		g.members[p.UID][service.UID] = m
	}
	return found, age
}

// recordWaiting records an event on a Service whose pods have waited a long time.
func (g *Gates) recordWaiting(service *v1.Service, pods []*pod, worst verdict, err error) {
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

// open sets the condition of a pod. service is one that it waited for, nil: there is none.
func (g *Gates) open(ctx context.Context, p *pod, service *v1.Service, reason, message string) {
	patch, _ := json.Marshal(map[string]any{ // plain values
		"metadata": map[string]any{"uid": p.UID}, // do not patch a new pod with the same name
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
	case apierrors.IsNotFound(err), invalid.Field == "metadata.uid", ctx.Err() != nil: // it is gone, or another has its name
	default:
		key := p.Namespace + "/"
		if service != nil {
			key += service.Name
			err = rights.Explain(err, rights.GatedPods, rights.PodStatus)
			g.options.Events.Event(service, signals.PodsWait, "patch", fmt.Sprintf("Pod %s is a member of the load balancer, but its readiness gate condition cannot be set: %s", p.Name, err))
		}
		log.Error(err, "The readiness gate of a pod cannot be opened")
		g.checks.AddAfter(key, recheckInterval)
	}
}

// count updates the metric of the pods that wait.
func (g *Gates) count() {
	g.mu.Lock() // an older count must not be set last
	defer g.mu.Unlock()
	all := 0
	for _, namespace := range g.informer.GetIndexer().ListIndexFuncValues(waiting) {
		all += len(g.waiting(namespace))
	}
	signals.SetWaitingPods(all)
}
