package routes_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// soon is when a node that joins alone has its routes and an available network: one port list and two writes.
const soon = time.Second

func TestNodeEvents_Join(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron, dualStack)
		w.join(0, 3)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		pass(15 * time.Second) // past whatever the start left to do
		pass(time.Until(time.Now().Truncate(reconcile).Add(reconcile + 2*time.Second)))
		w.cloud.ResetCalls()
		w.join(3, 4)
		pass(soon)
		w.wantRoutes()
		w.wantPairs()
		w.wantNetwork(v1.ConditionFalse)
		pass(30 * time.Second)
		atMost(t, "router writes", w.routerWrites(), 1)
		atMost(t, "port writes", w.portWrites(), 1)
		atMost(t, "port lists", w.cloud.Count("GET /v2.0/ports"), 2)
	})
}

func TestNodeEvents_Leave(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 3)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		pass(15 * time.Second)
		pass(time.Until(time.Now().Truncate(reconcile).Add(reconcile + 2*time.Second)))
		w.leave(1, 2, true)
		pass(soon)
		w.wantRoutes()
	})
}

// Nodes that come one after the other are routed in batches.
func TestBudget_GradualJoins(t *testing.T) {
	skip.Large(t)
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		p := w.start()
		defer p.end()
		for i := range 200 {
			w.join(i, i+1)
			pass(60 * time.Millisecond)
		}
		w.settle(time.Minute)
		w.wantRoutes()
		w.wantPairs()
		atMost(t, "router writes", w.routerWrites(), 8) // four reconciles, whose first route may not wait for the others
		atMost(t, "port writes", w.portWrites(), 200)
	})
}

// A node that is being initialized when the framework asks for its route is no
// reason for a warning.
func TestNodeEvents_Initializing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		node := w.server(0)
		providerID, addresses := node.Spec.ProviderID, node.Status.Addresses
		node.Spec.ProviderID, node.Status.Addresses, node.Status.NodeInfo.SystemUUID = "", nil, ""
		node.Spec.Taints = []v1.Taint{{Key: cloudproviderapi.TaintExternalCloudProvider, Effect: v1.TaintEffectNoSchedule}}
		w.register(node)
		p := w.start()
		defer p.end()
		pass(2 * time.Second)
		w.node(node.Name, func(n *v1.Node) {
			n.Spec.ProviderID, n.Spec.Taints, n.Status.Addresses = providerID, nil, addresses
		})
		pass(3 * time.Second)
		w.wantRoutes()
		w.wantNetwork(v1.ConditionFalse)
		if output := p.warnings(); len(output) > 0 {
			t.Errorf("events about a node that only needed a moment: %v", output)
		}
	})
}

// uninitialize returns a node as its kubelet registers it, and the function that initializes it.
func (c *cluster) uninitialize(node *v1.Node) (registered *v1.Node, initialize func()) {
	registered = node.DeepCopy()
	registered.Spec.ProviderID, registered.Status.Addresses, registered.Spec.Taints = "", nil, []v1.Taint{uninitialized}
	return registered, func() {
		c.node(node.Name, func(n *v1.Node) {
			n.Spec.ProviderID, n.Spec.Taints, n.Status.Addresses = node.Spec.ProviderID, nil, node.Status.Addresses
		})
	}
}

// The first address that the node shows is its next hop, so a node with two has to wait for its initialization.
func TestNodeEvents_TwoAddressesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.join(0, 1)
		p := w.start()
		defer p.end()
		pass(reconcile + time.Second)
		node := w.server(1)
		w.cloud.SetPortFixedIPs(w.servers[node.Name].PortIDs[0], "10.0.7.7", "10.0.8.8")
		node.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: "10.0.8.8"}, {Type: v1.NodeInternalIP, Address: "10.0.7.7"}}
		registered, initialize := w.uninitialize(node)
		w.register(registered)
		w.join(2, 3) // whose write carries all routes that are certain
		pass(2 * time.Second)
		initialize()
		pass(soon)
		routes := w.cloud.Router(w.cloud.RouterID).Routes
		if want := route(node.Spec.PodCIDR, "10.0.8.8"); len(routes) != 3 || !slices.Contains(routes, want) {
			t.Errorf("got the routes %v, want three with %v", routes, want)
		}
		w.wantNetwork(v1.ConditionFalse)
	})
}

// A node that is never initialized holds up no other. It may be another provider's, so it gets no condition.
func TestNodeEvents_NeverInitialized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.register(func() *v1.Node {
			n := w.server(0)
			n.Spec.ProviderID, n.Status.Addresses, n.Status.NodeInfo.SystemUUID = "", nil, ""
			n.Spec.Taints = []v1.Taint{{Key: cloudproviderapi.TaintExternalCloudProvider, Effect: v1.TaintEffectNoSchedule}}
			return n
		}())
		p := w.start()
		defer p.end()
		pass(time.Minute)
		w.join(1, 2)
		pass(soon)
		if got := networkUnavailable(w.node(nodeName(1), nil)); got != v1.ConditionFalse {
			t.Errorf("the other node's NetworkUnavailable is %q, want False", got)
		}
		if got := networkUnavailable(w.node(nodeName(0), nil)); got != "" {
			t.Errorf("the waiting node's NetworkUnavailable is %q, want none", got)
		}
	})
}

// While the informer delivers its first list, it shows some of the nodes: the others' routes stay.
func TestNodeEvents_CacheSyncing(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 3)
		p := w.start()
		w.settle(time.Minute)
		p.end()
		first := w.node(nodeName(0), nil)
		controller := w.alone(first)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { controller.Run(ctx) })
		controller.NodeHandler().OnAdd(first, true)
		pass(10 * time.Second)
		w.wantRoutes()
		w.wantPairs()
		stop()
		running.Wait()
	})
}

// What fails in the quick way is tried again by the reconcile, which says why.
func TestNodeEvents_FailedWriteRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.join(0, 2)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.cloud.AddFault(simulator.Fault{Match: "PUT /v2.0/routers/*", Nth: 1, Times: 1, Kind: simulator.FailBefore, Status: 400, Type: "InvalidRoutes"})
		w.join(2, 3)
		w.settle(2 * time.Minute)
		w.wantRoutes()
		w.wantPairs()
	})
}

// warnings are the framework's own events about routes that it could not create.
func (p *process) warnings() []string {
	synctest.Wait()
	var found []string
	list, err := p.w.kube.CoreV1().Events("").List(p.w.t.Context(), metav1.ListOptions{})
	if err != nil {
		p.w.t.Fatal(err)
	}
	for _, e := range list.Items {
		if e.Type == v1.EventTypeWarning {
			found = append(found, e.Reason+": "+e.Message)
		}
	}
	return append(found, slices.DeleteFunc(p.recordedEvents(), func(e string) bool { return !strings.HasPrefix(e, "Warning") })...)
}
