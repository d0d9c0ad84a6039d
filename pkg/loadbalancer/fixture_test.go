package loadbalancer_test

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/record"
	cloudprovider "k8s.io/cloud-provider"
	servicecontroller "k8s.io/cloud-provider/controllers/service"
	controllersmetrics "k8s.io/component-base/metrics/prometheus/controllers"
	"k8s.io/klog/v2"

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/endpoints"
	"underlay/pkg/loadbalancer/secrets"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// TestMain keeps the framework's log out of the way unless the tests run with -v.
func TestMain(m *testing.M) {
	flag.Parse()
	if !testing.Verbose() {
		klog.SetLogger(logr.Discard())
	}
	// The framework's error handler sleeps by a clock that the bubbles do not share.
	utilruntime.ErrorHandlers = nil
	os.Exit(m.Run())
}

const (
	clusterName = "blue"
	clusterUID  = "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"
	idKey       = "loadbalancer.openstack.org/load-balancer-id"
	addressKey  = "loadbalancer.openstack.org/load-balancer-address"
	prefix      = "loadbalancer.openstack.org/"
)

// fixture is a simulated cloud with Octavia, an API server's store, and this package between them, driven by the
// framework's own service controller. It runs in a synctest bubble: a quarter of an hour of it takes no time.
type fixture struct {
	t        *testing.T
	cloud    *cloudtest.Cloud
	kube     *fake.Clientset
	servers  map[string]simulator.Server
	conf     string        // lines of [LoadBalancer], and sections after it
	global   string        // more lines of [Global]
	uid      *atomic.Value // a string, which tests change while the process runs
	services int
	through  func(http.RoundTripper) http.RoundTripper
	public   string       // another external subnet than that of cloudtest
	admin    bool         // the credentials see other projects
	log      *logr.Logger // nil: that of klog
	// rules are those of an application credential that replaces the password.
	rules []simulator.AccessRule
}

func uidOf(text string) *atomic.Value {
	v := &atomic.Value{}
	v.Store(text)
	return v
}

type fixtureOption func(*fixture, *simulator.Options)

// configured adds lines to [LoadBalancer].
func configured(lines ...string) fixtureOption {
	return func(w *fixture, _ *simulator.Options) { w.conf += strings.Join(lines, "\n") + "\n" }
}

func asAdmin(w *fixture, _ *simulator.Options) { w.admin = true }

// on gives the cloud another external subnet than one for 253 floating IPs.
func on(public string) fixtureOption {
	return func(w *fixture, _ *simulator.Options) { w.public = public }
}

func newFixture(t *testing.T, nodes int, options ...fixtureOption) *fixture {
	t.Helper()
	w := &fixture{t: t, kube: kubetest.NewAPI(), servers: map[string]simulator.Server{}, uid: uidOf(clusterUID)}
	o := simulator.Options{}
	for _, option := range options {
		option(w, &o)
	}
	w.cloud = newCloud(o, w.public)
	for _, resource := range []string{"floatingip", "security_group", "security_group_rule", "port"} {
		w.cloud.SetQuota(w.cloud.ProjectID(), resource, -1)
	}
	w.cloud.SetLatency(simulator.LatencyProfile{Read: 20 * time.Millisecond, Write: 50 * time.Millisecond})
	w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 20 * time.Second, Update: 2 * time.Second, Delete: 5 * time.Second, Parts: 5 * time.Second, Member: time.Second})
	for i := range nodes {
		w.join(i)
	}
	return w
}

// newCloud is the cloud of cloudtest or, with public, one like it with that external subnet.
func newCloud(o simulator.Options, public string) *cloudtest.Cloud {
	if public == "" {
		return cloudtest.New(o)
	}
	c := &cloudtest.Cloud{Cloud: simulator.New(o)}
	c.Nodes = c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/16"}})
	c.External = c.AddNetwork(simulator.NetworkSpec{Name: "public", External: true, Subnets: []string{public}})
	c.RouterID = c.AddRouter(simulator.RouterSpec{Name: "router", SubnetIDs: c.Nodes.SubnetIDs, ExternalNetworkID: c.External.ID})
	return c
}

func nodeName(i int) string { return fmt.Sprintf("node-%03d", i) }

// node makes a server and the Node of it.
func (f *fixture) node(i int) *v1.Node {
	server := f.cloud.Boot(nodeName(i))
	f.servers[server.Name] = server
	return kubetest.Node(server)
}

// join adds one node with its server.
func (f *fixture) join(i int) {
	f.t.Helper()
	kubetest.Create(f.t, f.kube.CoreV1().Nodes(), f.node(i))
}

func (f *fixture) leave(i int) {
	f.t.Helper()
	if err := f.kube.CoreV1().Nodes().Delete(f.t.Context(), nodeName(i), metav1.DeleteOptions{}); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) changeNode(i int, change func(*v1.Node)) {
	f.t.Helper()
	kubetest.Update(f.t, f.kube.CoreV1().Nodes(), nodeName(i), change)
}

// replaceNode registers a node again, for a change that the API server refuses, such as of the provider ID.
func (f *fixture) replaceNode(i int, change func(*v1.Node)) {
	f.t.Helper()
	node := kubetest.Node(f.servers[nodeName(i)])
	change(node)
	f.leave(i)
	kubetest.Create(f.t, f.kube.CoreV1().Nodes(), node)
}

// port of a Service: TCP/80 unless said otherwise; the NodePort is 30000 more.
func tcp(port int32) v1.ServicePort {
	return v1.ServicePort{Name: fmt.Sprintf("tcp-%d", port), Protocol: v1.ProtocolTCP, Port: port, NodePort: 30000 + port, TargetPort: intstr.FromInt32(8080)}
}

func udp(port int32) v1.ServicePort {
	p := tcp(port)
	p.Name, p.Protocol = fmt.Sprintf("udp-%d", port), v1.ProtocolUDP
	return p
}

// service creates a Service in the namespace shop.
func (f *fixture) service(name string, change func(*v1.Service), ports ...v1.ServicePort) {
	f.t.Helper()
	f.services++
	s := &v1.Service{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "shop", Name: name, UID: types.UID(fmt.Sprintf("5d8c5c1e-8f1e-4a39-9a56-%012d", f.services)),
			Annotations: map[string]string{}, CreationTimestamp: metav1.NewTime(time.Now()),
		},
		Spec: v1.ServiceSpec{
			Type: v1.ServiceTypeLoadBalancer, Ports: ports, SessionAffinity: v1.ServiceAffinityNone,
			ExternalTrafficPolicy: v1.ServiceExternalTrafficPolicyCluster, IPFamilies: []v1.IPFamily{v1.IPv4Protocol},
		},
	}
	if len(ports) == 0 {
		s.Spec.Ports = []v1.ServicePort{tcp(80)}
	}
	if change != nil {
		change(s)
	}
	kubetest.Create(f.t, f.kube.CoreV1().Services("shop"), s)
}

// get reads a Service; nil when there is none.
func (f *fixture) get(name string) *v1.Service {
	f.t.Helper()
	s, err := f.kube.CoreV1().Services("shop").Get(f.t.Context(), name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		f.t.Fatal(err)
	}
	return s
}

// change edits a Service as a user does.
func (f *fixture) change(name string, change func(*v1.Service)) {
	f.t.Helper()
	kubetest.Update(f.t, f.kube.CoreV1().Services("shop"), name, func(s *v1.Service) {
		if s.Annotations == nil {
			s.Annotations = map[string]string{}
		}
		change(s)
	})
}

// delete deletes a Service, which stays until its finalizers are gone.
func (f *fixture) delete(name string) {
	f.t.Helper()
	if err := f.kube.CoreV1().Services("shop").Delete(f.t.Context(), name, metav1.DeleteOptions{}); err != nil {
		f.t.Fatal(err)
	}
}

// lose removes a Service in spite of its finalizers, as restoring an older etcd does.
func (f *fixture) lose(name string) {
	f.t.Helper()
	if err := f.kube.Tracker().Delete(v1.SchemeGroupVersion.WithResource("services"), "shop", name); err != nil {
		f.t.Fatal(err)
	}
}

// process is one running controller manager, of which only load balancers are on.
type process struct {
	w          *fixture
	controller *loadbalancer.Controller
	events     *record.FakeRecorder
	stop       context.CancelFunc
	done       sync.WaitGroup
}

// provider is as much of a cloud provider as the framework's service controller asks for.
type provider struct {
	cloudprovider.Interface
	balancers cloudprovider.LoadBalancer
}

func (p provider) LoadBalancer() (cloudprovider.LoadBalancer, bool) { return p.balancers, true }
func (p provider) ProviderName() string                             { return "openstack" }

// client speaks to the cloud as the product does.
func (f *fixture) client() (*openstack.Client, *config.Config) {
	f.t.Helper()
	var global []string
	if f.admin {
		f.cloud.AddUser(simulator.UserSpec{Name: "operator", Password: "of-the-cloud", ProjectName: "demo", Roles: []string{"admin"}})
		global = append(global, "username=operator", "password=of-the-cloud")
	}
	cfg := cloudtest.Config(f.t, f.cloud, append(global, f.global+"[LoadBalancer]", f.conf)...)
	if f.rules != nil {
		credential := f.cloud.AddApplicationCredential(simulator.ApplicationCredentialSpec{AccessRules: f.rules})
		cfg.Global.ApplicationCredentialID, cfg.Global.ApplicationCredentialSecret = credential.ID, credential.Secret
	}
	transport := f.cloud.Transport()
	if f.through != nil {
		transport = f.through(transport)
	}
	client, err := openstack.New(cfg.Global, openstack.Options{Transport: transport})
	if err != nil {
		f.t.Fatal(err)
	}
	return client, cfg
}

// start runs a controller manager.
func (f *fixture) start() *process {
	f.t.Helper()
	ctx, stop := context.WithCancel(f.t.Context())
	if f.log != nil {
		ctx = klog.NewContext(ctx, *f.log)
	}
	p := &process{w: f, stop: stop, events: record.NewFakeRecorder(100000)}
	factory := informers.NewSharedInformerFactory(f.kube, 0)
	nodes, services := factory.Core().V1().Nodes(), factory.Core().V1().Services()
	client, cfg := f.client()
	watch, err := endpoints.New(f.kube, func(namespace, service string) { p.controller.EndpointsChanged(namespace, service) })
	if err != nil {
		f.t.Fatal(err)
	}
	p.done.Go(func() { watch.Run(ctx) })
	certificates := secrets.New(f.kube, func(namespace, name string) { p.controller.SecretChanged(namespace, name) })
	p.done.Go(func() { certificates.Run(ctx) })
	listNodes := func() []*v1.Node {
		all, err := nodes.Lister().List(labels.Everything())
		if err != nil {
			f.t.Error(err)
		}
		return all
	}
	listServices := func() []*v1.Service {
		all, err := services.Lister().List(labels.Everything())
		if err != nil {
			f.t.Error(err)
		}
		return all
	}
	p.controller = loadbalancer.New(client, f.kube, f.identity, listNodes, listServices, loadbalancer.Options{
		Config: cfg.LoadBalancer, Classes: cfg.LoadBalancerClasses, ClusterName: clusterName,
		Endpoints:      watch.Of,
		LocalEndpoints: watch.Of,
		Certificates:   client,
		Secrets:        certificates.Of,
		Pods:           f.kube,
		Events:         p.events,
	})
	if _, err := nodes.Informer().AddEventHandler(p.controller.NodeHandler()); err != nil {
		f.t.Fatal(err)
	}
	if _, err := services.Informer().AddEventHandler(p.controller.ServiceHandler()); err != nil {
		f.t.Fatal(err)
	}
	framework, err := servicecontroller.New(provider{balancers: p.controller}, f.kube, kubetest.LateServices(services), nodes, clusterName, utilfeature.DefaultFeatureGate)
	if err != nil {
		f.t.Fatal(err)
	}
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	p.done.Go(func() { p.controller.Run(ctx) })
	p.done.Go(func() { framework.Run(ctx, 128, controllersmetrics.NewControllerManagerMetrics("test")) })
	p.done.Go(func() {
		<-ctx.Done()
		factory.Shutdown()
	})
	return p
}

// end stops the process and waits for all that it started: the framework does
// not wait for its workers.
func (p *process) end() {
	p.stop()
	p.done.Wait()
	pass(2 * time.Second)
}

// said collects the events of this package so far.
func (p *process) said() []string {
	var all []string
	for {
		select {
		case e := <-p.events.Events:
			all = append(all, e)
		default:
			return all
		}
	}
}

// heard reports whether an event of the reason was recorded, and empties the record.
func (p *process) heard(reason string) bool {
	return slices.ContainsFunc(p.said(), func(e string) bool { return strings.Contains(e, " "+reason+" ") })
}

// pass lets time go by.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// settle lets time go by until every Service of type LoadBalancer has an address
// and every other one is rid of its finalizer, or fails.
func (f *fixture) settle(within time.Duration) {
	f.t.Helper()
	deadline := time.Now().Add(within)
	for {
		pass(time.Second)
		list, err := f.kube.CoreV1().Services("").List(f.t.Context(), metav1.ListOptions{})
		if err != nil {
			f.t.Fatal(err)
		}
		waiting := ""
		for i := range list.Items {
			s := &list.Items[i]
			wants := s.Spec.Type == v1.ServiceTypeLoadBalancer && s.DeletionTimestamp == nil
			if wants != (len(s.Status.LoadBalancer.Ingress) > 0) || !wants && len(s.Finalizers) > 0 {
				waiting = s.Name
			}
		}
		if waiting == "" {
			return
		}
		if time.Now().After(deadline) {
			f.t.Fatalf("after %v Service %s is still not settled: %+v", within, waiting, f.get(waiting))
		}
	}
}

// balancer is the load balancer of a Service by its generated name.
func (f *fixture) balancer(name string) simulator.LoadBalancerState {
	f.t.Helper()
	var found []simulator.LoadBalancerState
	for _, b := range f.cloud.LoadBalancers() {
		if b.Name == "kube_service_"+clusterName+"_shop_"+name {
			found = append(found, b)
		}
	}
	if len(found) != 1 {
		f.t.Fatalf("Service %s: got %d load balancers, want 1", name, len(found))
	}
	return found[0]
}

// calls are the calls since the last reset but those for tokens, one a line.
func (f *fixture) calls() []string {
	var all []string
	for _, call := range f.cloud.Calls() {
		if call.Service != "identity" {
			all = append(all, call.Method+" "+call.Path+"?"+call.Query.Encode())
		}
	}
	return all
}

// polls counts the waiter's reads among the calls.
func isPoll(call string) bool {
	return strings.HasPrefix(call, "GET /v2/lbaas/loadbalancers") && strings.Contains(call, "fields=")
}

// budget checks the number of calls since the last reset, polls left out.
func (f *fixture) budget(most int) {
	f.t.Helper()
	all := f.calls()
	rest := slices.DeleteFunc(slices.Clone(all), isPoll)
	if len(rest) > most {
		f.t.Errorf("got %d calls and %d polls, want at most %d calls:\n%s", len(rest), len(all)-len(rest), most, strings.Join(all, "\n"))
	}
}

// inBubble runs a test in fake time.
func inBubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, test)
}
