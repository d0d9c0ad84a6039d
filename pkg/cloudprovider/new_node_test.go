package cloudprovider

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

// realistic are the latencies of a small cloud. Neutron 2025.1 took a quarter of a second to add routes; a list of
// servers and a port update are the slow calls.
var realistic = simulator.LatencyProfile{
	Read: 100 * time.Millisecond, Write: 300 * time.Millisecond,
	Calls: map[string]time.Duration{
		"GET */servers/detail": 1500 * time.Millisecond,
		"GET /v2.0/ports":      200 * time.Millisecond,
		"PUT /v2.0/routers/*":  250 * time.Millisecond,
		"PUT /v2.0/ports/*":    400 * time.Millisecond,
	},
}

// register adds a Node as a kubelet does. It gets its pod CIDR a moment later, as from kube-controller-manager.
func (m *manager) register(name, systemUUID, podCIDR string) {
	m.t.Helper()
	node := kubetest.NewNode(name)
	node.Status.NodeInfo.SystemUUID = systemUUID
	kubetest.Create(m.t, m.api.CoreV1().Nodes(), node)
	time.Sleep(20 * time.Millisecond)
	kubetest.Update(m.t, m.api.CoreV1().Nodes(), name, func(n *v1.Node) { n.Spec.PodCIDR, n.Spec.PodCIDRs = podCIDR, []string{podCIDR} })
}

// timeToRoute registers a new server, and returns when its route and address pair exist and its network is available.
func (m *manager) timeToRoute(name, podCIDR string, withUUID bool) time.Duration {
	m.t.Helper()
	server, began := m.cloud.Boot(name), time.Now()
	systemUUID := ""
	if withUUID {
		systemUUID = strings.ToUpper(server.ID)
	}
	m.register(name, systemUUID, podCIDR)
	for kubetest.Condition(kubetest.Get(m.t, m.api.CoreV1().Nodes(), name), v1.NodeNetworkUnavailable) != v1.ConditionFalse {
		if time.Since(began) > time.Minute {
			m.t.Fatalf("%s has no route after a minute", name)
		}
		time.Sleep(10 * time.Millisecond)
	}
	route := simulator.RouteState{Destination: podCIDR, NextHop: server.Addresses[0]}
	if !slices.Contains(m.cloud.Router(m.cloud.RouterID).Routes, route) || len(m.cloud.Port(server.PortIDs[0]).AllowedAddressPairs) != 1 {
		m.t.Errorf("the network of %s is available before its route and address pair exist", name)
	}
	return time.Since(began)
}

// A node waits for one list of ports and one write, whatever else is going on.
func TestNewNode_RoutedAtOnce(t *testing.T) {
	// The framework's second error handler sleeps by a clock that the bubbles do not share.
	handlers := utilruntime.ErrorHandlers
	utilruntime.ErrorHandlers = handlers[:1]
	t.Cleanup(func() { utilruntime.ErrorHandlers = handlers })

	const limit = 700 * time.Millisecond
	for name, c := range map[string]struct {
		before      func(m *manager)
		withoutUUID bool
		limit       time.Duration
	}{
		"alone": {limit: limit},
		"three seconds after another": {limit: limit, before: func(m *manager) {
			m.timeToRoute("earlier", "10.244.8.0/24", true)
			time.Sleep(3 * time.Second)
		}},
		"beside a node without a server": {limit: limit, before: func(m *manager) {
			m.register("stray", "", "10.244.8.0/24")
			time.Sleep(time.Second)
		}},
		// It waits for the list of servers, and for one write of groups to its port.
		"known only by its name": {withoutUUID: true, limit: 2900 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			setup{config: "[LoadBalancer]\nmanage-security-groups=true"}.run(t, 3, 5, func(m *manager) {
				m.cloud.SetLatency(realistic)
				time.Sleep(41 * time.Second) // a second after the framework's reconcile
				if c.before != nil {
					c.before(m)
				}
				took := m.timeToRoute("new", "10.244.9.0/24", !c.withoutUUID)
				t.Logf("routed after %v", took)
				if took > c.limit {
					t.Errorf("want at most %v", c.limit)
				}
				time.Sleep(time.Minute)
				if slices.ContainsFunc(m.cloud.Calls(), func(c simulator.Call) bool { return c.Status == http.StatusPreconditionFailed }) {
					t.Error("the writes of address pairs and of groups have failed by each other")
				}
				if node := kubetest.Get(t, m.api.CoreV1().Nodes(), "new"); node.Spec.ProviderID == "" || kubetest.Condition(node, v1.NodeNetworkUnavailable) != v1.ConditionFalse {
					t.Errorf("got the provider ID %q and the conditions %v, want an initialized and open node", node.Spec.ProviderID, node.Status.Conditions)
				}
			})
		})
	}
}
