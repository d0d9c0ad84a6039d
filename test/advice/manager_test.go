package advice

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	nodecontroller "k8s.io/cloud-provider/controllers/node"
	"k8s.io/cloud-provider/controllers/nodelifecycle"
	servicecontroller "k8s.io/cloud-provider/controllers/service"
	controllersmetrics "k8s.io/component-base/metrics/prometheus/controllers"
	_ "k8s.io/controller-manager/pkg/features/register" // the feature gates of the route controller

	"underlay/internal/lists"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/cloudprovider"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

var manageGroups = []string{"[LoadBalancer]", "manage-security-groups=true"}

// startManager starts the controller manager, with more lines of [LoadBalancer]. From then on, the Service web and the
// route of the healthy node must work.
func (w *world) startManager(lines ...string) {
	w.runManager(slices.Concat(manageGroups, lines)...)
	w.expose("web", nil)
	w.await("web is served", func() bool { return w.serves("web", 80) && w.hasRoute(podCIDR(2), healthyNode) })
	w.keep("the Service web", func() bool { return w.serves("web", 80) })
	w.keep("the route of "+healthyNode, func() bool { return w.hasRoute(podCIDR(2), healthyNode) })
}

// runManager starts the provider and the framework's controllers, with more lines of cloud.conf.
func (w *world) runManager(lines ...string) {
	const monitorPeriod = 5 * time.Second
	conf := cloudtest.Config(w.t, w.cloud, append([]string{"[Route]", "router-id=" + w.cloud.RouterID}, lines...)...)
	client, err := openstack.New(conf.Global, openstack.Options{Transport: w.cloud.Transport(), Nodes: openstack.NodesOf(w.api)})
	w.must(err)
	provider, err := cloudprovider.New(conf, client, w.api, &w.events, cloudprovider.Options{
		Routes:      cloudprovider.RouteFlags{ConfigureCloudRoutes: true, ClusterCIDR: clusterCIDR.String()},
		ClusterName: clusterName, DeletionBrake: 25, MonitorPeriod: monitorPeriod, FailoverGracePeriod: time.Minute,
	})
	w.must(err)
	ctx, cancel := context.WithCancel(w.t.Context())
	provider.Initialize(nil, ctx.Done())
	factory := informers.NewSharedInformerFactory(w.api, 0)
	provider.SetInformers(factory)
	w.stopManager = func() {
		err := provider.Stop(w.t.Context())
		cancel()
		factory.Shutdown()
		w.must(err)
	}

	nodes, metrics := factory.Core().V1().Nodes(), controllersmetrics.NewControllerManagerMetrics("advice")
	initializer, err := nodecontroller.NewCloudNodeController(nodes, w.api, provider, 5*time.Minute, 1, 1)
	w.must(err)
	lifecycle, err := nodelifecycle.NewCloudNodeLifecycleController(nodes, w.api, provider, monitorPeriod, 1)
	w.must(err)
	routes, err := provider.RouteController(w.api, nodes)
	w.must(err)
	services, err := servicecontroller.New(provider, w.api, kubetest.LateServices(factory.Core().V1().Services()), nodes, clusterName, utilfeature.DefaultFeatureGate)
	w.must(err)
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	go initializer.RunWithContext(ctx, metrics)
	go lifecycle.Run(ctx, metrics)
	go routes.Run(ctx, 10*time.Second, metrics)
	go services.Run(ctx, 2, metrics)
}

// eventLog records the controller manager's events, each as its reason and message.
type eventLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *eventLog) Event(_ runtime.Object, _, reason, message string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, reason+": "+message)
}

func (l *eventLog) Eventf(object runtime.Object, eventType, reason, format string, args ...any) {
	l.Event(object, eventType, reason, fmt.Sprintf(format, args...))
}

func (l *eventLog) AnnotatedEventf(object runtime.Object, _ map[string]string, eventType, reason, format string, args ...any) {
	l.Eventf(object, eventType, reason, format, args...)
}

func (l *eventLog) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.lines)
}

// event returns the message of a problem: the latest event that has all parts.
func (w *world) event(parts ...string) func() string {
	return func() string {
		for _, line := range slices.Backward(w.events.all()) {
			if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
				return line
			}
		}
		return ""
	}
}

func (w *world) hasRoute(cidr, node string) bool {
	return slices.Contains(w.cloud.Router(w.cloud.RouterID).Routes, simulator.RouteState{Destination: cidr, NextHop: w.servers[node].Addresses[0]})
}

// expose creates a Service with the port 80. change may be nil.
func (w *world) expose(name string, change func(*v1.Service)) {
	service := &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Annotations: map[string]string{}},
		Spec:       v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, Ports: []v1.ServicePort{{Name: "http", Port: 80}}},
	}
	if change != nil {
		change(service)
	}
	kubetest.Create(w.t, w.api.CoreV1().Services(namespace), service)
}

func (w *world) changeService(name string, change func(*v1.Service)) {
	kubetest.Update(w.t, w.api.CoreV1().Services(namespace), name, change)
}

// balancer returns what the load balancer behind the address of a Service really serves, or the zero value.
func (w *world) balancer(service string) simulator.LoadBalancerState {
	for _, ingress := range kubetest.Get(w.t, w.api.CoreV1().Services(namespace), service).Status.LoadBalancer.Ingress {
		for _, b := range w.cloud.LoadBalancers() {
			if w.floatingIP(ingress.IP).PortID == b.VIPPortID {
				return w.cloud.ServedLoadBalancer(b.ID)
			}
		}
	}
	return simulator.LoadBalancerState{}
}

// floatingIP returns the zero value for an address that is not allocated.
func (w *world) floatingIP(address string) simulator.FloatingIPState {
	if f := lists.First(w.cloud.FloatingIPs(), func(f simulator.FloatingIPState) bool { return f.Address == address }); f != nil {
		return *f
	}
	return simulator.FloatingIPState{}
}

// serves reports whether every client reaches the healthy node through a port of a Service.
func (w *world) serves(service string, port int) bool {
	b, node := w.balancer(service), w.servers[healthyNode]
	listener := lists.First(b.Listeners, func(l simulator.ListenerState) bool { return l.Port == port })
	if listener == nil || len(listener.AllowedCIDRs) > 0 && !slices.Contains(listener.AllowedCIDRs, "0.0.0.0/0") {
		return false
	}
	return slices.ContainsFunc(b.Pools, func(p simulator.PoolState) bool {
		return p.ID == listener.DefaultPoolID && slices.ContainsFunc(p.Members, func(m simulator.MemberState) bool {
			return m.Address == node.Addresses[0] && w.admits(w.cloud.Port(node.PortIDs[0]), netip.MustParseAddr(b.VIPAddress), m.Port)
		})
	})
}

// admits reports whether the security groups of a port allow connections from an address to a node port.
func (w *world) admits(port simulator.PortState, from netip.Addr, nodePort int) bool {
	allows := func(r simulator.SecurityRuleState) bool {
		remote, _ := netip.ParsePrefix(r.RemotePrefix)
		return r.Direction == "ingress" && remote.Contains(from) && r.PortMin <= nodePort && nodePort <= r.PortMax
	}
	return !port.PortSecurity || slices.ContainsFunc(w.cloud.SecurityGroups(), func(g simulator.SecurityGroupState) bool {
		return slices.Contains(port.SecurityGroups, g.ID) && slices.ContainsFunc(g.Rules, allows)
	})
}
