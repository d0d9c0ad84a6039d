package cloudprovider

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"
	cloudprovider "k8s.io/cloud-provider"

	"underlay/internal/neutron"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/cloudprovider/lease"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

// process is the provider of a controller manager, between a simulated cloud with one server and a cluster with its Node.
type process struct {
	cloud    *cloudtest.Cloud
	server   simulator.Server
	cluster  *fake.Clientset
	provider *Provider
	stop     chan struct{}
}

const leaderIdentity = "node-1_leader"

func newProcess(t *testing.T, conf string, flags RouteFlags) *process {
	t.Helper()
	w := &process{cloud: cloudtest.New(simulator.Options{}), stop: make(chan struct{})}
	w.server = w.cloud.Boot("node-1")
	w.cluster = kubetest.NewAPI(kubetest.NewNode("node-1", "10.244.1.0/24"), &coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "ccm"},
		Spec:       coordinationv1.LeaseSpec{HolderIdentity: new(leaderIdentity)},
	})
	w.configure(t, conf, flags)
	return w
}

// configure creates the provider of a process with these lines in its cloud.conf.
func (p *process) configure(t *testing.T, conf string, flags RouteFlags) {
	t.Helper()
	cfg := cloudtest.Config(t, p.cloud, conf)
	client := cloudtest.Client(t, p.cloud, openstack.New, openstack.Options{})
	var err error
	p.provider, err = New(cfg, client, p.cluster, record.NewFakeRecorder(100), Options{
		Routes: flags, DeletionBrake: 25,
		Lease: lease.NewHolder(p.cluster.CoordinationV1().Leases("kube-system"), "ccm", "node-1"),
	})
	if err != nil {
		t.Fatal(err)
	}
}

// lead does what the framework does with the leader's provider, in its order.
func (p *process) lead(t *testing.T) {
	t.Helper()
	p.provider.Initialize(nil, p.stop)
	factory := informers.NewSharedInformerFactory(p.cluster, 0)
	p.provider.SetInformers(factory)
	informer := factory.Core().V1().Nodes().Informer()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	factory.Start(ctx.Done())
	for !informer.HasSynced() {
		time.Sleep(10 * time.Millisecond)
	}
}

func (p *process) node(t *testing.T) *v1.Node {
	t.Helper()
	return kubetest.Get(t, p.cluster.CoreV1().Nodes(), "node-1")
}

const routeSection = "\n[Route]\n"

var routesOn = RouteFlags{ConfigureCloudRoutes: true, ClusterCIDR: "10.244.0.0/16"}

func TestNewNode_UnavailableUntilRouted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newProcess(t, routeSection, routesOn)
		w.lead(t)
		defer func() {
			if err := w.provider.Stop(context.Background()); err != nil {
				t.Errorf("Stop: %v", err)
			}
		}()
		instances, ok := w.provider.InstancesV2()
		if !ok {
			t.Fatal("InstancesV2 is not served")
		}
		metadata, err := instances.InstanceMetadata(t.Context(), w.node(t))
		if err != nil {
			t.Fatal(err)
		}
		if want := "openstack:///" + w.server.ID; metadata.ProviderID != want {
			t.Errorf("provider ID: got %q, want %q", metadata.ProviderID, want)
		}
		closed := w.node(t)
		if !slices.ContainsFunc(closed.Spec.Taints, func(t v1.Taint) bool { return t.Key == v1.TaintNodeNetworkUnavailable }) {
			t.Errorf("taints: got %v, want network-unavailable among them", closed.Spec.Taints)
		}
		closed.Spec.ProviderID, closed.Status.Addresses = metadata.ProviderID, metadata.NodeAddresses
		kubetest.Update(t, w.cluster.CoreV1().Nodes(), "node-1", func(n *v1.Node) { *n = *closed })
		synctest.Wait()

		routes, ok := w.provider.Routes()
		if !ok {
			t.Fatal("Routes are not served")
		}
		if err := routes.CreateRoute(t.Context(), "", "", &cloudprovider.Route{TargetNode: "node-1", DestinationCIDR: "10.244.1.0/24"}); err != nil {
			t.Fatal(err)
		}
		if got := w.cloud.Router(w.cloud.RouterID).Routes; len(got) != 1 || got[0].Destination != "10.244.1.0/24" {
			t.Errorf("routes: got %v, want the node's", got)
		}
	})
}

func TestNewNode_InitializedStaysAvailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newProcess(t, routeSection, routesOn)
		w.lead(t)
		defer func() { _ = w.provider.Stop(context.Background()) }()
		node := w.node(t)
		node.Spec.Taints = nil
		instances, _ := w.provider.InstancesV2()
		if _, err := instances.InstanceMetadata(t.Context(), node); err != nil {
			t.Fatal(err)
		}
		for _, taint := range w.node(t).Spec.Taints {
			if taint.Key == v1.TaintNodeNetworkUnavailable {
				t.Error("a node that serves pods was closed")
			}
		}
	})
}

func TestStop_ReleasesLeaderLease(t *testing.T) {
	for name, tc := range map[string]struct {
		leads bool
		want  string
	}{
		"leader":  {leads: true, want: ""},
		"standby": {leads: false, want: leaderIdentity},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newProcess(t, "", RouteFlags{})
				if tc.leads {
					w.lead(t)
				}
				if err := w.provider.Stop(context.Background()); err != nil {
					t.Fatal(err)
				}
				if l := kubetest.Get(t, w.cluster.CoordinationV1().Leases("kube-system"), "ccm"); *l.Spec.HolderIdentity != tc.want {
					t.Errorf("holder: got %q, want %q", *l.Spec.HolderIdentity, tc.want)
				}
			})
		})
	}
}

// Background work that does not end in time holds up the end no longer, and keeps the lease.
func TestStop_Timeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newProcess(t, "", RouteFlags{})
		w.lead(t)
		stuck := make(chan struct{})
		defer close(stuck)
		w.provider.running.Go(func() { <-stuck })
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		if err := w.provider.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want that it gave up", err)
		}
		if l := kubetest.Get(t, w.cluster.CoordinationV1().Leases("kube-system"), "ccm"); *l.Spec.HolderIdentity != leaderIdentity {
			t.Errorf("lease: got %v", l)
		}
	})
}

// aDistributions are flags that distributions give for every network. Our section names no router.
var aDistributions = RouteFlags{ConfigureCloudRoutes: true, Explicit: true, ClusterCIDR: "10.244.0.0/16", AllocateNodeCIDRs: true}

func TestRoutes_KeptWithDistributionFlags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newProcess(t, routeSection, aDistributions)
		ledger := routes.NewConfigMapLedger(w.cluster)
		if err := ledger.Save(t.Context(), []neutron.Route{{Destination: "10.244.1.0/24", NextHop: "10.0.0.2"}}); err != nil {
			t.Fatal(err)
		}
		away := 3 // the API server is away for a moment
		w.cluster.PrependReactor("get", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
			away--
			return away >= 0, nil, apierrors.NewServiceUnavailable("restarting")
		})
		w.lead(t)
		if _, ok := w.provider.Routes(); !ok {
			t.Error("routes that Underlay has written are nobody's now")
		}
		if err := w.provider.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// TestRoutes_KeptWithoutLedger: if the API server forbids the ledger, the nodes'
// conditions decide.
func TestRoutes_KeptWithoutLedger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newProcess(t, routeSection, aDistributions)
		w.cluster.PrependReactor("*", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(v1.Resource("configmaps"), routes.LedgerName, nil)
		})
		node := w.node(t)
		node.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionFalse, Reason: "RouteCreated"}}
		if _, err := w.cluster.CoreV1().Nodes().UpdateStatus(t.Context(), node, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		w.lead(t)
		if _, ok := w.provider.Routes(); !ok {
			t.Error("routes that Underlay has written are nobody's now")
		}
		if err := w.provider.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

func TestRoutes_Disabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, flags := range map[string]RouteFlags{
			"not wanted":           {ConfigureCloudRoutes: false},
			"--cluster-cidr empty": {ConfigureCloudRoutes: true},
			"an overlay":           aDistributions,
		} {
			w := newProcess(t, routeSection, flags)
			w.lead(t)
			if _, ok := w.provider.Routes(); ok {
				t.Errorf("%s: routes are served, so the framework would end the process", name)
			}
			instances, _ := w.provider.InstancesV2()
			if _, err := instances.InstanceMetadata(t.Context(), w.node(t)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			for _, taint := range w.node(t).Spec.Taints {
				if taint.Key == v1.TaintNodeNetworkUnavailable {
					t.Errorf("%s: a node was closed that nobody would open", name)
				}
			}
			if err := w.provider.Stop(context.Background()); err != nil {
				t.Errorf("%s: Stop: %v", name, err)
			}
		}
	})
}

func TestStart_InvalidFlags(t *testing.T) {
	cfg, _ := config.Read(strings.NewReader("[Route]\n"), "cloud.conf", config.Env{})
	if _, err := New(cfg, nil, nil, nil, Options{Routes: RouteFlags{ConfigureCloudRoutes: true, ClusterCIDR: "x"}}); err == nil {
		t.Error("want an error for --cluster-cidr=x")
	}
}

func TestProvider_UnsupportedInterfaces(t *testing.T) {
	p := &Provider{}
	_, lb := p.LoadBalancer()
	_, v1instances := p.Instances()
	_, zones := p.Zones()
	_, clusters := p.Clusters()
	if lb || v1instances || zones || clusters || p.ProviderName() != "openstack" || !p.HasClusterID() {
		t.Error("want no load balancers where they are off, none of Instances, Zones and Clusters, and the name openstack")
	}
	if p.listNodes() != nil {
		t.Error("want no nodes before SetInformers")
	}
}
