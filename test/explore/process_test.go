package explore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"
	"k8s.io/cloud-provider/controllers/node"
	"k8s.io/cloud-provider/controllers/service"
	controllersmetrics "k8s.io/component-base/metrics/prometheus/controllers"
	_ "k8s.io/controller-manager/pkg/features/register" // the feature gates that the route controller asks for

	"underlay/internal/testing/cloudtest"
	"underlay/pkg/cloudprovider"
	"underlay/pkg/openstack"
)

// process is one controller manager. All its calls and events pass through it, so that the judge sees each write, and
// a killed process has no effect from that instant on.
type process struct {
	w       *world
	api     *fake.Clientset
	judged  bool // false for the second cluster
	started time.Time
	killed  atomic.Bool
	cancel  context.CancelFunc
}

var errKilled = errors.New("the process was killed")

// start runs the cluster's controller manager, unless one runs.
func (w *world) start() {
	if w.process == nil {
		w.journal.add("start", "--cluster-name=%s", w.name)
		w.occm = false
		w.notePoisoned()
		w.process = w.run(w.api, w.name, strings.Join(w.perFamily("10.244.0.0/16", "fd00:244::/32"), ","))
	}
}

// kill ends the cluster's controller manager at once.
func (w *world) kill() {
	if w.process != nil {
		w.journal.add("kill", "")
		w.process.kill()
		w.process = nil
		w.noteUnwatched()
	}
}

func (p *process) kill() {
	p.killed.Store(true)
	p.cancel()
}

// run starts the provider and the framework's controllers in the order of the real command, and does not wait.
func (w *world) run(api *fake.Clientset, name, clusterCIDR string) *process {
	ctx, cancel := context.WithCancel(w.t.Context())
	p := &process{w: w, api: api, judged: api == w.api, started: time.Now(), cancel: cancel}
	cfg := cloudtest.Config(w.t, w.cloud, w.cloudConf()...)
	kube := &fake.Clientset{}
	kube.AddReactor("*", "*", p.request)
	kube.AddWatchReactor("*", p.watch)
	provider := must(cloudprovider.New(cfg, must(openstack.New(cfg.Global, openstack.Options{Transport: p})), kube, p, cloudprovider.Options{
		Routes: cloudprovider.RouteFlags{ConfigureCloudRoutes: w.hasRoutes(), ClusterCIDR: clusterCIDR}, ClusterName: name, MonitorPeriod: 5 * time.Second,
	}))
	go func() {
		provider.Initialize(nil, ctx.Done())
		factory := informers.NewSharedInformerFactory(kube, 12*time.Hour)
		provider.SetInformers(factory)
		nodes, metrics := factory.Core().V1().Nodes(), controllersmetrics.NewControllerManagerMetrics("explore")
		initializer := must(node.NewCloudNodeController(nodes, kube, provider, 5*time.Minute, 1, 1))
		if w.hasRoutes() {
			go must(provider.RouteController(kube, nodes)).Run(ctx, 10*time.Second, metrics)
		}
		balancers := must(service.New(provider, kube, servicesOf(factory), nodes, name, utilfeature.DefaultFeatureGate))
		factory.Start(ctx.Done())
		go initializer.RunWithContext(ctx, metrics)
		go balancers.Run(ctx, 8, metrics)
		<-ctx.Done()
		provider.Stop(context.Background())
		factory.Shutdown()
	}()
	return p
}

const longestHang = 2 * time.Minute

// RoundTrip carries a call to the cloud.
func (p *process) RoundTrip(r *http.Request) (*http.Response, error) {
	writes := r.Method != http.MethodGet && r.Method != http.MethodHead && !strings.HasPrefix(r.URL.Path, "/identity")
	latency := 20 * time.Millisecond
	if writes {
		latency = 50 * time.Millisecond
	}
	time.Sleep(latency)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	resp, fault, err := p.carry(r, writes)
	switch fault {
	case "refused", "unconfirmed":
		body := `{"faultstring": "` + injected + `", "NeutronError": {"message": "` + injected + `"}}`
		return &http.Response{
			StatusCode: http.StatusInternalServerError, Header: http.Header{"Content-Type": {"application/json"}},
			Body: io.NopCloser(strings.NewReader(body)), Request: r,
		}, nil
	case "dropped", "lost":
		return nil, fmt.Errorf("%s: %w", injected, io.ErrUnexpectedEOF)
	case "hung":
		select {
		case <-r.Context().Done():
		case <-time.After(longestHang):
		}
		return nil, fmt.Errorf("%s: %w", injected, context.DeadlineExceeded)
	}
	return resp, err
}

// carry lets the cloud act on a call unless a fault prevents it, and judges a write.
func (p *process) carry(r *http.Request, writes bool) (resp *http.Response, fault string, err error) {
	w := p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.killed.Load() {
		return nil, "", errKilled
	}
	if fault = w.trouble.strike(r.URL.Path, writes); fault != "" {
		w.journal.add("fault", "%s: %s %s", fault, r.Method, r.URL.Path)
	}
	if fault == "hung" {
		w.restAfter(longestHang + calm)
	}
	if fault == "refused" || fault == "dropped" {
		return nil, fault, nil
	}
	if !writes || !p.judged {
		resp, err = w.cloud.Transport().RoundTrip(r)
		return resp, fault, err
	}
	var sent []byte
	if r.Body != nil {
		sent = must(io.ReadAll(r.Body))
		r = r.Clone(r.Context())
		r.Body = io.NopCloser(bytes.NewReader(sent))
	}
	before := w.network()
	if resp, err = w.cloud.Transport().RoundTrip(r); err != nil {
		return nil, fault, err
	}
	request := r.Method + " " + r.URL.Path + " " + compact(sent)
	if resp.StatusCode >= http.StatusBadRequest {
		answer := must(io.ReadAll(resp.Body))
		resp.Body = io.NopCloser(bytes.NewReader(answer))
		w.journal.add("cloud", "%d %s: %s", resp.StatusCode, compact(answer), request)
		w.noteRefusal(request, resp.StatusCode)
		if fault == "" { // else the product does not learn of the refusal
			w.report(w.judgeRefused(before, w.network(), request))
		}
		return resp, fault, nil
	}
	w.journal.add("cloud", "%s", request)
	w.noteWrite(request)
	w.report(w.judgeWrite(before, w.network(), r))
	if w.onWrite != nil {
		w.onWrite()
	}
	w.crashIfDue()
	return resp, fault, nil
}

// request carries a call to Kubernetes.
func (p *process) request(action kubetesting.Action) (bool, runtime.Object, error) {
	w := p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	resource := action.GetResource().Resource
	switch {
	case p.killed.Load():
		return true, nil, errKilled
	case resource == "events":
		event, err := p.frameworkEvent(action)
		return true, event, err
	case !p.judged || action.GetVerb() == "get" || action.GetVerb() == "list":
		object, err := p.api.Invokes(action, nil)
		return true, object, err
	}
	request := strings.TrimSpace(action.GetVerb() + " " + resource + " " + action.GetSubresource())
	if patch, ok := action.(kubetesting.PatchAction); ok {
		request += fmt.Sprintf(" %s/%s %s", patch.GetNamespace(), patch.GetName(), patch.GetPatch())
	}
	if fault := w.trouble.strike("/kubernetes", true); fault != "" {
		w.journal.add("fault", "%s", request)
		if patch, ok := action.(kubetesting.PatchAction); ok && strings.Contains(request, `"ingress":null`) {
			w.record(patch.GetNamespace() + "/" + patch.GetName()).mayMove = true // it shows the address only for this fault
		}
		return true, nil, apierrors.NewInternalError(errors.New(injected))
	}
	before := w.cluster()
	object, err := p.api.Invokes(action, nil)
	w.cached = nil
	if err != nil {
		w.journal.add("kube", "%v: %s", err, request)
		return true, object, err
	}
	w.journal.add("kube", "%s", request)
	switch resource {
	case "services":
		if !strings.Contains(request, "finalizers") && !w.followsPodCheck(request) { // the framework restores its finalizer at a start
			w.noteWrite(request)
		}
		w.noteWishes()
		after := w.network()
		w.report(w.judgeStatus(before, after))
		w.report(w.judgeReady(before, after))
		w.report(w.judgeGroupFirst(after.with(before).finished(), after.finished()))
	case "pods":
		w.syncPods()
	}
	return true, object, nil
}

// followsPodCheck reports whether a patch only records the ports that have not served, soon after a move. The product checks
// the pods every 90 seconds, so that patch can come after a rest has ended.
func (w *world) followsPodCheck(request string) bool {
	onlyThatCondition := strings.Contains(request, "LoadBalancerPortsNotServedYet") && strings.Count(request, `"type":`) == 1
	return onlyThatCondition && time.Since(w.lastMove) < 5*time.Minute
}

// watchLag is how late watches are in a world with lag.
const watchLag = 700 * time.Millisecond

func (p *process) watch(action kubetesting.Action) (bool, watch.Interface, error) {
	source, err := p.api.InvokesWatch(action)
	if err != nil || !p.w.lag {
		return true, source, err
	}
	type sent struct {
		watch.Event
		at time.Time
	}
	queue, out := make(chan sent, 1000), make(chan watch.Event, 1000)
	late := watch.NewProxyWatcher(out)
	go func() {
		defer close(queue)
		for event := range source.ResultChan() {
			queue <- sent{event, time.Now()}
		}
	}()
	go func() {
		for event := range queue {
			time.Sleep(time.Until(event.at.Add(watchLag)))
			out <- event.Event
		}
	}()
	go func() {
		<-late.StopChan()
		source.Stop()
	}()
	return true, late, nil
}

// frameworkEvent takes an event from the recorder of one of the framework's controllers. A repeated one is a patch.
func (p *process) frameworkEvent(action kubetesting.Action) (*v1.Event, error) {
	var event *v1.Event
	switch action := action.(type) {
	case kubetesting.PatchAction:
		if event = p.w.events[action.GetNamespace()+"/"+action.GetName()]; event == nil { // the recorder's rate limit dropped the first
			return nil, apierrors.NewNotFound(v1.Resource("events"), action.GetName())
		}
	case kubetesting.CreateAction:
		event = action.GetObject().(*v1.Event)
		p.w.events[event.Namespace+"/"+event.Name] = event // in virtual time, namesakes get events of one name
	}
	object := event.InvolvedObject
	p.event(object.UID, object.Namespace+"/"+object.Name, event.Type, event.Reason, event.Message)
	return event.DeepCopy(), nil
}

func (p *process) event(uid types.UID, name, kind, reason, message string) {
	if !p.judged || p.killed.Load() || reason == "EnsuringLoadBalancer" {
		return
	}
	p.w.journal.add("event", "%s %s %s: %s", name, kind, reason, message)
	if reason == "DeletedLoadBalancer" {
		p.w.forgetRefused(name)
	}
	p.w.noteEvent(uid, kind, reason, message)
}

// Event is the product's recorder.
func (p *process) Event(object runtime.Object, kind, reason, message string) {
	p.w.locked(func() {
		switch o := object.(type) {
		case *v1.Service:
			p.event(o.UID, key(o), kind, reason, message)
		case *v1.Node:
			p.event(o.UID, o.Name, kind, reason, message)
		case *v1.ObjectReference:
			p.event(o.UID, o.Namespace+"/"+o.Name, kind, reason, message)
		}
	})
}

func (p *process) Eventf(object runtime.Object, kind, reason, format string, args ...any) {
	p.Event(object, kind, reason, fmt.Sprintf(format, args...))
}

func (p *process) AnnotatedEventf(object runtime.Object, _ map[string]string, kind, reason, format string, args ...any) {
	p.Eventf(object, kind, reason, format, args...)
}
