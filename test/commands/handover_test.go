package commands_test

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"
	cloudprovider "k8s.io/cloud-provider"
	servicecontroller "k8s.io/cloud-provider/controllers/service"
	controllersmetrics "k8s.io/component-base/metrics/prometheus/controllers"
	"k8s.io/klog/v2"

	"underlay/cli/commands/handover"
	"underlay/cli/connect"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

type provider struct {
	cloudprovider.Interface
	balancers cloudprovider.LoadBalancer
}

func (p provider) LoadBalancer() (cloudprovider.LoadBalancer, bool) { return p.balancers, true }
func (p provider) ProviderName() string                             { return "openstack" }

// serve runs the load balancer controller of the cluster Green.
func (w *world) serve(kube *fake.Clientset) (stop func()) {
	ctx, cancel := context.WithCancel(klog.NewContext(w.t.Context(), logr.Discard()))
	factory := informers.NewSharedInformerFactory(kube, 0)
	nodes, services := factory.Core().V1().Nodes(), factory.Core().V1().Services()
	controller := loadbalancer.New(cloudtest.Client(w.t, w.cloud, openstack.New, openstack.Options{}), kube, func(context.Context) (string, error) { return tooltest.Green.UID, nil },
		func() []*v1.Node { all, _ := nodes.Lister().List(labels.Everything()); return all },
		func() []*v1.Service { all, _ := services.Lister().List(labels.Everything()); return all },
		loadbalancer.Options{Config: cloudtest.Config(w.t, w.cloud, w.lines...).LoadBalancer, ClusterName: "green", Events: &record.FakeRecorder{}})
	_, errNodes := nodes.Informer().AddEventHandler(controller.NodeHandler())
	_, errServices := services.Informer().AddEventHandler(controller.ServiceHandler())
	framework, err := servicecontroller.New(provider{balancers: controller}, kube, kubetest.LateServices(services), nodes, "green", utilfeature.DefaultFeatureGate)
	if err := errors.Join(errNodes, errServices, err); err != nil {
		w.t.Fatal(err)
	}
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	var running sync.WaitGroup
	running.Go(func() { controller.Run(ctx) })
	running.Go(func() { framework.Run(ctx, 128, controllersmetrics.NewControllerManagerMetrics("test")) })
	return func() {
		cancel()
		factory.Shutdown()
		running.Wait()
	}
}

// green is the cluster that receives the resources.
type green struct {
	*world
	api  *fake.Clientset
	stop func()
}

// withGreen adds a second cluster with the same Services, each of which has a load balancer of its own.
func withGreen(t *testing.T, s size, test func(*green)) {
	withWorld(t, s, func(w *world) {
		w.configure("[LoadBalancer]", "manage-security-groups=true")
		next, _ := w.newCluster(tooltest.Green, s.nodes, s.nodes+s.moreNodes)
		next.PrependReactor("*", "events", func(a kubetesting.Action) (bool, runtime.Object, error) {
			return a.GetVerb() != "list", &v1.Event{}, nil
		})
		next.PrependReactor("create", "persistentvolumeclaims", func(action kubetesting.Action) (bool, runtime.Object, error) {
			name := action.(kubetesting.CreateAction).GetObject().(*v1.PersistentVolumeClaim).Name
			time.AfterFunc(200*time.Millisecond, func() {
				kubetest.Update(w.t, next.CoreV1().PersistentVolumeClaims("shop"), name, func(c *v1.PersistentVolumeClaim) { c.Status.Phase = v1.ClaimBound })
			})
			return false, nil, nil
		})
		g := &green{w, next, w.serve(next)}
		defer func() { g.stop() }()
		for i := range s.services {
			kubetest.Create(w.t, next.CoreV1().Services("shop"), w.service(next, i, s.nodes))
		}
		time.Sleep(10 * time.Minute)
		test(g)
	})
}

func (g *green) handover(ctx context.Context, o handover.Options) *run {
	g.t.Helper()
	clusters := map[string]kubernetes.Interface{"blue": g.kube, "green": g.api}
	return g.run(func(target connect.Options, stdout io.Writer) error {
		target.Kubeconfig, target.ClusterName, target.ClusterCIDRs, target.ConfigureRoutes = "green", "green", []netip.Prefix{podCIDR}, new(true)
		target.Dial = func(name string) (kubernetes.Interface, error) { return clusters[name], nil }
		o.Target, o.FromKubeconfig = target, "blue"
		return handover.Run(ctx, o, stdout)
	})
}

func TestHandover_LargeCluster(t *testing.T) {
	skip.Large(t)
	withGreen(t, size{nodes: 30, services: 200, claims: 1000}, func(g *green) {
		r := g.handover(g.t.Context(), handover.Options{Apply: true})
		r.want(0, "1200 moved.")
		r.wantLargeRun(g.size)
	})
}

func TestHandover_PlanReadsEachPoolOnce(t *testing.T) {
	skip.Slow(t)
	withGreen(t, size{nodes: 3, services: 20, claims: 10}, func(g *green) {
		g.stop()
		g.handover(g.t.Context(), handover.Options{}).want(2, "30 to move", "after 10 PVCs in shop")
		if got, pools := g.cloud.Count("GET /v2/lbaas/pools/*/members"), 4*g.services; got > pools {
			g.t.Errorf("got %d lists of members for %d pools", got, pools)
		}
	})
}

func TestHandover_NeedsNoSpareQuota(t *testing.T) {
	skip.Slow(t)
	withGreen(t, size{nodes: 3, services: 40, claims: 10}, func(g *green) {
		project, balancers := g.cloud.ProjectID(), 2*g.services
		for resource, used := range map[string]int{"load_balancer": balancers, "listener": 2 * balancers, "pool": 2 * balancers, "member": 2 * balancers * g.nodes} {
			g.cloud.SetLoadBalancerQuota(project, resource, used)
		}
		for resource, used := range map[string]int{"floatingip": balancers, "port": len(g.cloud.Ports()), "security_group": len(g.cloud.SecurityGroups())} {
			g.cloud.SetQuota(project, resource, used)
		}
		g.cloud.SetVolumeQuota(project, "volumes", g.claims)
		g.handover(g.t.Context(), handover.Options{Apply: true}).want(0, "50 moved.")
	})
}

// Each move adds members, for which the quota has room only after the deletion of the load balancer that it replaces.
func TestHandover_ToMoreNodesWithFullQuota(t *testing.T) {
	skip.Slow(t)
	withGreen(t, size{nodes: 2, moreNodes: 4, services: 20}, func(g *green) {
		const pools = 2
		used := pools * g.services * (2*g.nodes + g.moreNodes)
		g.cloud.SetLoadBalancerQuota("", "member", used)
		g.handover(g.t.Context(), handover.Options{Apply: true}).want(0, "20 moved.")
	})
}

func TestHandover_ContinuesAfterInterruptions(t *testing.T) {
	skip.Slow(t)
	withGreen(t, size{nodes: 3, services: 20, claims: 80}, func(g *green) {
		for _, after := range []time.Duration{8 * time.Second, 12 * time.Second, 15 * time.Second, 20 * time.Second} {
			ctx, cancel := context.WithTimeout(g.t.Context(), after)
			g.handover(ctx, handover.Options{Apply: true}).want(1)
			cancel()
		}
		g.handover(g.t.Context(), handover.Options{Apply: true}).want(0, "100 moved.")
		if left := len(g.cloud.LoadBalancers()); left != g.services {
			g.t.Errorf("got %d load balancers, want %d", left, g.services)
		}
	})
}

func TestHandover_TimesOutOnlyWithoutProgress(t *testing.T) {
	skip.Slow(t)
	withGreen(t, size{nodes: 3, services: 2, claims: 100}, func(g *green) {
		g.stop()
		o := handover.Options{Apply: true, Timeout: 10 * time.Second}
		g.handover(g.t.Context(), o).want(1, "100 moved, 2 failed", "no progress within the --timeout of 10s; run the command again to continue")

		g.stop = g.serve(g.api)
		r := g.handover(g.t.Context(), handover.Options{Apply: true, JSON: true})
		r.want(0)
		r.wantJSON()
	})
}

func TestHandover_TimeoutWhileReading(t *testing.T) {
	withGreen(t, size{nodes: 1}, func(g *green) {
		g.cloud.SetLatency(simulator.LatencyProfile{Read: time.Hour})
		g.handover(g.t.Context(), handover.Options{Timeout: 20 * time.Second}).want(1, "--timeout of 20s")
	})
}
