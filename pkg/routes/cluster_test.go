package routes_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/record"
	routecontroller "k8s.io/cloud-provider/controllers/route"
	controllersmetrics "k8s.io/component-base/metrics/prometheus/controllers"
	_ "k8s.io/controller-manager/pkg/features/register" // the route controller asks its gates

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

const (
	clusterCIDR4 = "10.240.0.0/12"
	clusterCIDR6 = "fd00:244::/48"
	reconcile    = 10 * time.Second
)

// cluster is one on a simulated cloud, with an API server's node store, and this package between them, driven by the
// framework's own route controller. It runs in a synctest bubble: an hour of it takes no time.
type cluster struct {
	t       *testing.T
	cloud   *cloudtest.Cloud
	kube    *fake.Clientset
	servers map[string]simulator.Server

	dual      bool
	routerID  string // as configured
	pairsOnly bool
	clusterID func(context.Context) (string, error)
	login     []string // more lines of [Global]
	through   func(http.RoundTripper) http.RoundTripper
}

type clusterOption func(*cluster, *simulator.Options)

func dualStack(w *cluster, _ *simulator.Options) { w.dual = true }

func withoutAtomic(_ *cluster, o *simulator.Options) { o.AtomicRoutes = new(bool) }

func findsRouter(w *cluster, _ *simulator.Options) { w.routerID = "find" }

func maxRoutes(n int) clusterOption {
	return func(_ *cluster, o *simulator.Options) { o.MaxRoutes = n }
}

func newCluster(t *testing.T, options ...clusterOption) *cluster {
	t.Helper()
	w := &cluster{t: t, kube: kubetest.NewAPI(), servers: map[string]simulator.Server{}}
	o := simulator.Options{MaxRoutes: 1000}
	for _, option := range options {
		option(w, &o)
	}
	subnets := []string{"10.0.0.0/16"}
	if w.dual {
		subnets = append(subnets, "fd00:10::/64")
	}
	w.cloud = cloudtest.New(o, subnets...)
	w.cloud.SetLatency(simulator.LatencyProfile{Read: 40 * time.Millisecond, Write: 50 * time.Millisecond, AfterWrite: 100 * time.Millisecond})
	if w.routerID == "" {
		w.routerID = w.cloud.RouterID
	} else {
		w.routerID = ""
	}
	return w
}

// nodeName and podCIDRs number the nodes from 0.
func nodeName(i int) string { return fmt.Sprintf("node-%03d", i) }

func (c *cluster) podCIDRs(i int) []string {
	cidrs := []string{fmt.Sprintf("10.%d.%d.0/24", 244+i/256, i%256)}
	if c.dual {
		cidrs = append(cidrs, fmt.Sprintf("fd00:244:0:%x::/64", i+1))
	}
	return cidrs
}

// server creates a server and the Node that its kubelet would register.
func (c *cluster) server(i int) *v1.Node {
	s := c.cloud.Boot(nodeName(i))
	c.servers[s.Name] = s
	return kubetest.Node(s, c.podCIDRs(i)...)
}

// join adds nodes from..to-1, each with its server.
func (c *cluster) join(from, to int) {
	c.t.Helper()
	for i := from; i < to; i++ {
		c.register(c.server(i))
	}
}

func (c *cluster) register(node *v1.Node) {
	c.t.Helper()
	kubetest.Create(c.t, c.kube.CoreV1().Nodes(), node)
}

// leave removes the nodes and, where gone, their servers.
func (c *cluster) leave(from, to int, gone bool) {
	c.t.Helper()
	for i := from; i < to; i++ {
		name := nodeName(i)
		if gone {
			c.cloud.DeleteServer(c.servers[name].ID)
		}
		if err := c.kube.CoreV1().Nodes().Delete(c.t.Context(), name, metav1.DeleteOptions{}); err != nil {
			c.t.Fatal(err)
		}
	}
}

// node reads a Node, and changes it if change is not nil.
func (c *cluster) node(name string, change func(*v1.Node)) *v1.Node {
	c.t.Helper()
	if change == nil {
		return kubetest.Get(c.t, c.kube.CoreV1().Nodes(), name)
	}
	return kubetest.Update(c.t, c.kube.CoreV1().Nodes(), name, change)
}

// nodes are all Nodes.
func (c *cluster) nodes() []v1.Node {
	c.t.Helper()
	list, err := c.kube.CoreV1().Nodes().List(c.t.Context(), metav1.ListOptions{})
	if err != nil {
		c.t.Fatal(err)
	}
	return list.Items
}

// process is one running controller manager.
type process struct {
	w          *cluster
	controller *routes.Controller
	events     *record.FakeRecorder
	stop       context.CancelFunc
	done       sync.WaitGroup
}

// client speaks to the cloud as the product does.
func (c *cluster) client() *openstack.Client {
	c.t.Helper()
	transport := c.cloud.Transport()
	if c.through != nil {
		transport = c.through(transport)
	}
	return cloudtest.Client(c.t, c.cloud, openstack.New, openstack.Options{Transport: transport}, c.login...)
}

// start runs a controller manager of which only routes are on.
func (c *cluster) start() *process {
	c.t.Helper()
	ctx, stop := context.WithCancel(c.t.Context())
	p := &process{w: c, stop: stop, events: record.NewFakeRecorder(10000)}
	factory := informers.NewSharedInformerFactory(c.kube, 0)
	nodes := factory.Core().V1().Nodes()
	client := c.client()
	list := func() []*v1.Node {
		all, err := nodes.Lister().List(labels.Everything())
		if err != nil {
			c.t.Error(err)
		}
		return all
	}
	p.controller = routes.New(client, list, routes.NewConfigMapLedger(c.kube), p.events, routes.Options{
		RouterID: c.routerID, AddressPairsOnly: c.pairsOnly, Region: "RegionOne",
		ClusterCIDRs: []netip.Prefix{netip.MustParsePrefix(clusterCIDR4), netip.MustParsePrefix(clusterCIDR6)},
		Gate:         routes.NewGate(c.kube), ClusterID: c.clusterID,
	})
	if _, err := nodes.Informer().AddEventHandler(p.controller.NodeHandler()); err != nil {
		c.t.Fatal(err)
	}
	_, range4, _ := net.ParseCIDR(clusterCIDR4)
	_, range6, _ := net.ParseCIDR(clusterCIDR6)
	framework, err := routecontroller.New(p.controller, c.kube, p.controller.Informer(nodes), "kubernetes", []*net.IPNet{range4, range6})
	if err != nil {
		c.t.Fatal(err)
	}
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	p.done.Go(func() { p.controller.Run(ctx) })
	p.done.Go(func() {
		framework.Run(ctx, reconcile, controllersmetrics.NewControllerManagerMetrics("test"))
	})
	p.done.Go(func() {
		<-ctx.Done()
		factory.Shutdown()
	})
	return p
}

// alone is a controller that nobody drives, and that knows these nodes.
func (c *cluster) alone(nodes ...*v1.Node) *routes.Controller {
	c.t.Helper()
	return routes.New(c.client(), func() []*v1.Node { return nodes }, routes.NewConfigMapLedger(c.kube), nil, routes.Options{
		RouterID: c.routerID, ClusterCIDRs: []netip.Prefix{netip.MustParsePrefix(clusterCIDR4)},
	})
}

// end stops the process and waits for all that it started.
func (p *process) end() {
	p.stop()
	p.done.Wait()
	synctest.Wait()
}

// settle lets time go by until every node's routes are said to be there, and
// fails the test when they are not within the given time.
func (c *cluster) settle(within time.Duration) {
	c.t.Helper()
	deadline := time.Now().Add(within)
	for {
		pass(time.Second)
		waiting := slices.DeleteFunc(c.nodes(), func(node v1.Node) bool {
			return networkUnavailable(&node) == v1.ConditionFalse
		})
		if len(waiting) == 0 {
			return
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("after %v %d nodes still wait for their routes, the first is %s", within, len(waiting), waiting[0].Name)
		}
	}
}

// pass lets time go by.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// route is a route as the router has it, for comparison.
func route(destination, hop string) simulator.RouteState {
	return simulator.RouteState{Destination: destination, NextHop: hop}
}

// wantRoutes checks the whole router: a route a pod CIDR of the nodes, and extra.
func (c *cluster) wantRoutes(extra ...simulator.RouteState) {
	c.t.Helper()
	want := slices.Clone(extra)
	for _, node := range c.nodes() {
		for _, cidr := range node.Spec.PodCIDRs {
			want = append(want, route(cidr, c.addressOf(node.Name, strings.Contains(cidr, ":"))))
		}
	}
	if diff := cmp.Diff(sortRoutesByNodePriority(want), sortRoutesByNodePriority(c.cloud.Router(c.cloud.RouterID).Routes)); diff != "" {
		c.t.Errorf("routes of the router (-want +got):\n%s", diff)
	}
}

func (c *cluster) addressOf(name string, six bool) string {
	port := c.cloud.Port(c.servers[name].PortIDs[0])
	for _, fixed := range port.FixedIPs {
		if strings.Contains(fixed.Address, ":") == six {
			return fixed.Address
		}
	}
	c.t.Fatalf("node %s has no such address: %v", name, port.FixedIPs)
	return ""
}

// wantPairs checks that each node's port has the pairs of its pod CIDRs, and extra.
func (c *cluster) wantPairs(extra ...string) {
	c.t.Helper()
	for _, node := range c.nodes() {
		want := append(slices.Clone(extra), node.Spec.PodCIDRs...)
		slices.Sort(want)
		if diff := cmp.Diff(want, c.pairsOf(node.Name)); diff != "" {
			c.t.Errorf("pairs of %s (-want +got):\n%s", node.Name, diff)
		}
	}
}

func (c *cluster) pairsOf(name string) []string {
	var got []string
	for _, pair := range c.cloud.Port(c.servers[name].PortIDs[0]).AllowedAddressPairs {
		got = append(got, pair.IPAddress)
	}
	slices.Sort(got)
	return got
}

func sortRoutesByNodePriority(all []simulator.RouteState) []simulator.RouteState {
	return slices.SortedFunc(slices.Values(all), func(a, b simulator.RouteState) int {
		return strings.Compare(a.Destination+" "+a.NextHop, b.Destination+" "+b.NextHop)
	})
}

// wantNetwork checks NetworkUnavailable of every node.
func (c *cluster) wantNetwork(status v1.ConditionStatus) {
	c.t.Helper()
	for _, node := range c.nodes() {
		if got := networkUnavailable(&node); got != status {
			c.t.Errorf("NetworkUnavailable of %s is %q, want %q", node.Name, got, status)
		}
	}
}

func networkUnavailable(node *v1.Node) v1.ConditionStatus {
	return kubetest.Condition(node, v1.NodeNetworkUnavailable)
}

// recordedEvents collects the events so far.
func (p *process) recordedEvents() []string {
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

func (c *cluster) portWrites() int   { return c.cloud.Count("PUT /v2.0/ports/*") }
func (c *cluster) routerWrites() int { return c.cloud.Count("PUT /v2.0/routers/*") }
