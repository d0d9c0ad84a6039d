package cloudprovider

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/cloud-provider/controllers/node"
	"k8s.io/cloud-provider/controllers/nodelifecycle"
	"k8s.io/cloud-provider/controllers/service"
	controllersmetrics "k8s.io/component-base/metrics/prometheus/controllers"
	_ "k8s.io/controller-manager/pkg/features/register" // the feature gates that the route controller asks for

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// manager is a whole controller manager: the provider, and all controllers of the framework with
// their default periods.
type manager struct {
	t      *testing.T
	setup  setup
	cloud  *cloudtest.Cloud
	api    *fake.Clientset
	events *record.FakeRecorder
}

// slowServices lets the service controller have the nodes before the Services: its first node
// sync reads without a lock what its workers write (cloud-provider v0.37.4, controllers/service).
type slowServices struct{ coreinformers.ServiceInformer }

func (s slowServices) Informer() cache.SharedIndexInformer {
	return slowInformer{s.ServiceInformer.Informer()}
}

type slowInformer struct{ cache.SharedIndexInformer }

func (s slowInformer) AddEventHandlerWithResyncPeriod(handler cache.ResourceEventHandler, period time.Duration) (cache.ResourceEventHandlerRegistration, error) {
	return s.SharedIndexInformer.AddEventHandlerWithResyncPeriod(cache.ResourceEventHandlerFuncs{
		AddFunc: func(added any) {
			time.Sleep(time.Second)
			handler.OnAdd(added, false)
		},
		UpdateFunc: handler.OnUpdate,
		DeleteFunc: handler.OnDelete,
	}, period)
}

// runManager runs a test beside a controller manager with nodes and Services of two ports, at rest.
func runManager(t *testing.T, nodes, services int, test func(m *manager)) {
	t.Helper()
	setup{}.run(t, nodes, services, test)
}

// setup is what others have in the project, and more sections of cloud.conf.
type setup struct {
	crowd  cloudtest.Crowd
	config string
	// flags default to routesOn.
	flags RouteFlags
	// beforeStart, if not nil, prepares the cluster before the controller manager starts.
	beforeStart func(*manager)
}

func (s setup) run(t *testing.T, nodes, services int, test func(m *manager)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		sim := cloudtest.New(simulator.Options{})
		if s.crowd != (cloudtest.Crowd{}) {
			s.crowd.Add(sim.Cloud)
		}
		m := &manager{t: t, setup: s, cloud: sim, api: kubetest.NewAPI(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}})}
		for _, resource := range []string{"floatingip", "port"} {
			sim.SetQuota(sim.ProjectID(), resource, -1)
		}
		sim.SetLatency(simulator.LatencyProfile{Read: 20 * time.Millisecond, Write: 50 * time.Millisecond})
		sim.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 30 * time.Second, Update: 3 * time.Second, Delete: 5 * time.Second})
		for i := range nodes {
			m.join(i)
		}
		if s.beforeStart != nil {
			s.beforeStart(m)
		}
		stop := m.start()
		for i := range services {
			m.serve(i)
		}
		time.Sleep(15 * time.Minute)
		synctest.Wait()
		test(m)
		stop()
		time.Sleep(2 * time.Second) // a poll may be on its way, and the framework does not wait for its workers
	})
}

func (m *manager) start() (stop func()) {
	t := m.t
	cfg := cloudtest.Config(t, m.cloud, "[Route]", m.setup.config)
	client := cloudtest.Client(t, m.cloud, openstack.New, openstack.Options{})
	m.events = record.NewFakeRecorder(100000)
	p, err := New(cfg, client, m.api, m.events, Options{
		Routes: cmp.Or(m.setup.flags, routesOn), ClusterName: "kubernetes", DeletionBrake: 25, MonitorPeriod: 5 * time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	p.Initialize(nil, ctx.Done())
	factory := informers.NewSharedInformerFactory(m.api, 0)
	p.SetInformers(factory)
	all, metrics := factory.Core().V1().Nodes(), controllersmetrics.NewControllerManagerMetrics("budget-test")
	initializer, err := node.NewCloudNodeController(all, m.api, p, 5*time.Minute, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	lifecycle, err := nodelifecycle.NewCloudNodeLifecycleController(all, m.api, p, 5*time.Second, 1)
	if err != nil {
		t.Fatal(err)
	}
	routes, err := p.RouteController(m.api, all)
	if err != nil {
		t.Fatal(err)
	}
	var balancers *service.Controller
	if cfg.LoadBalancer.Enabled {
		balancers, err = service.New(p, m.api, slowServices{factory.Core().V1().Services()}, all, "kubernetes", utilfeature.DefaultFeatureGate)
	}
	if err != nil {
		t.Fatal(err)
	}
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	go initializer.RunWithContext(ctx, metrics)
	go lifecycle.Run(ctx, metrics)
	if routes != nil {
		go routes.Run(ctx, 10*time.Second, metrics)
	}
	if cfg.LoadBalancer.Enabled {
		go balancers.Run(ctx, 100, metrics)
	}
	return func() {
		if err := p.Stop(context.Background()); err != nil {
			t.Error(err)
		}
		cancel()
		factory.Shutdown()
		time.Sleep(time.Minute)
	}
}

// join adds a server and the Node that its kubelet registers.
func (m *manager) join(i int) {
	m.t.Helper()
	node := m.cloud.Boot(fmt.Sprintf("node-%d", i))
	kubetest.Create(m.t, m.api.CoreV1().Nodes(), kubetest.NewNode(node.Name, fmt.Sprintf("10.244.%d.0/24", i)))
}

func (m *manager) serve(i int) {
	m.t.Helper()
	kubetest.Create(m.t, m.api.CoreV1().Services("shop"), service2Ports(i))
}

func service2Ports(i int) *v1.Service {
	s := &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprintf("web-%d", i), UID: types.UID(fmt.Sprintf("5d8c5c1e-8f1e-4a39-9a56-%012d", i))},
		Spec: v1.ServiceSpec{
			Type: v1.ServiceTypeLoadBalancer, SessionAffinity: v1.ServiceAffinityNone, IPFamilies: []v1.IPFamily{v1.IPv4Protocol},
			ExternalTrafficPolicy: v1.ServiceExternalTrafficPolicyCluster,
		},
	}
	for _, port := range []int32{80, 443} {
		s.Spec.Ports = append(s.Spec.Ports, v1.ServicePort{Name: fmt.Sprint("p", port), Protocol: v1.ProtocolTCP, Port: port, NodePort: 30000 + port, TargetPort: intstr.FromInt32(8080)})
	}
	return s
}

// calls are all since the last reset, one a line, without their queries.
func (m *manager) calls() []string {
	var all []string
	for _, call := range m.cloud.Calls() {
		all = append(all, fmt.Sprint(call.Method, " ", call.Path, " ", call.Status))
	}
	return all
}

// TestAtRest: nodes, routes and load balancers together, and every change of others is seen within a minute anyway.
func TestAtRest(t *testing.T) {
	skip.Large(t)
	for _, c := range []struct{ services, most int }{{5, 8}, {100, 8}} {
		t.Run(fmt.Sprintf("%d Services", c.services), func(t *testing.T) {
			runManager(t, 3, c.services, func(m *manager) {
				const minutes = 10
				m.cloud.ResetCalls()
				time.Sleep(minutes * time.Minute)
				all := m.calls()
				if len(all) > c.most*minutes {
					t.Errorf("got %.1f calls a minute, want at most %d", float64(len(all))/minutes, c.most)
				}
				t.Logf("%.2f calls a minute", float64(len(all))/minutes)
				if i := slices.IndexFunc(all, func(call string) bool { return !strings.HasPrefix(call, "GET ") && !strings.Contains(call, "/tokens") }); i >= 0 {
					t.Errorf("something was written at rest: %s", all[i])
				}
			})
		})
	}
}

// TestBudget_NodeJoinsFiveServices: its route, its labels and addresses, and ten pools.
func TestBudget_NodeJoinsFiveServices(t *testing.T) {
	for _, update := range []time.Duration{3 * time.Second, 18 * time.Second} {
		t.Run(fmt.Sprint("Octavia takes ", update), func(t *testing.T) { joinFiveServices(t, update) })
	}
}

func joinFiveServices(t *testing.T, update time.Duration) {
	runManager(t, 3, 5, func(m *manager) {
		m.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Update: update})
		m.cloud.ResetCalls()
		m.join(3)
		for began := time.Now(); m.cloud.Count("GET /v2/lbaas/pools/*/members") < 10; time.Sleep(time.Second) {
			if time.Since(began) > 2*time.Minute {
				t.Fatal("the members of the ten pools were not verified")
			}
		}
		time.Sleep(5 * time.Second)
		all := m.calls()
		polls := len(slices.DeleteFunc(m.cloud.Calls(), func(c simulator.Call) bool {
			return !strings.Contains(c.Path, "/lbaas/loadbalancers") || !c.Query.Has("fields")
		}))
		if most := 35 + int(update/(4*time.Second)); len(all)-polls > most { // the calls at rest go on while Octavia is slow
			t.Errorf("got %d calls beside the shared poll, want at most %d:\n%s", len(all)-polls, most, strings.Join(all, "\n"))
		}
		t.Logf("%d calls, %d of them polls", len(all), polls)
		for _, call := range all {
			if strings.HasSuffix(call, " 409") {
				t.Errorf("refused: %s", call)
			}
		}
		for _, b := range m.cloud.LoadBalancers() {
			for _, p := range b.Pools {
				if len(p.Members) != 4 {
					t.Errorf("%s has %d members, want 4", b.Name, len(p.Members))
				}
			}
		}
	})
}
