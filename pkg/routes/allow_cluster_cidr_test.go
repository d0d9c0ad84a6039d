package routes_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"
	nodecontroller "k8s.io/cloud-provider/controllers/node"
	controllersmetrics "k8s.io/component-base/metrics/prometheus/controllers"

	"underlay/internal/lists"
	"underlay/internal/nodestate"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/cloudprovider"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

const (
	addressPairsOnly = "address-pairs-only=true\n"
	allowClusterCIDR = addressPairsOnly + "allow-cluster-cidr=true\n"
	range4, range6   = "10.244.0.0/16", "fd00:244::/48"
)

// ipamCluster is a cluster whose network plugin assigns its own addresses.
type ipamCluster struct {
	t      *testing.T
	cloud  *cloudtest.Cloud
	api    *fake.Clientset
	events *record.FakeRecorder
	stop   func()
}

func withOwnIPAM(t *testing.T, options simulator.Options, test func(c *ipamCluster)) {
	t.Helper()
	// The framework's second error handler sleeps by a clock that the bubbles do not share.
	handlers := utilruntime.ErrorHandlers
	utilruntime.ErrorHandlers = handlers[:1]
	defer func() { utilruntime.ErrorHandlers = handlers }()
	synctest.Test(t, func(t *testing.T) {
		c := &ipamCluster{t: t, cloud: cloudtest.New(options), api: kubetest.NewAPI(), stop: func() {}}
		c.cloud.SetLatency(simulator.LatencyProfile{Read: 20 * time.Millisecond, Write: time.Second, AfterWrite: time.Second})
		defer func() { c.stop() }()
		test(c)
	})
}

// restart starts a controller manager with these lines of [Route], and lets it work.
func (c *ipamCluster) restart(route, clusterCIDR string) {
	c.stop()
	c.stop = c.start(route, clusterCIDR)
	time.Sleep(time.Minute)
}

// start runs the framework's node controller beside its route controller, because the first one calls PrepareNode.
func (c *ipamCluster) start(route, clusterCIDR string) (stop func()) {
	must := func(err error) {
		if err != nil {
			c.t.Fatal(err)
		}
	}
	c.events = record.NewFakeRecorder(100000)
	cfg := cloudtest.Config(c.t, c.cloud, "[Route]", route, "[LoadBalancer]", "enabled=false")
	provider, err := cloudprovider.New(cfg, cloudtest.Client(c.t, c.cloud, openstack.New, openstack.Options{}), c.api, c.events, cloudprovider.Options{
		Routes: cloudprovider.RouteFlags{ConfigureCloudRoutes: true, ClusterCIDR: clusterCIDR}, DeletionBrake: 25, MonitorPeriod: 5 * time.Second,
	})
	must(err)
	ctx, cancel := context.WithCancel(c.t.Context())
	provider.Initialize(nil, ctx.Done())
	factory := informers.NewSharedInformerFactory(c.api, 0)
	provider.SetInformers(factory)
	nodes, metrics := factory.Core().V1().Nodes(), controllersmetrics.NewControllerManagerMetrics("test")
	initializer, err := nodecontroller.NewCloudNodeController(nodes, c.api, provider, 5*time.Minute, 1, 1)
	must(err)
	routeController, err := provider.RouteController(c.api, nodes)
	must(err)
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	go initializer.RunWithContext(ctx, metrics)
	if routeController != nil {
		go routeController.Run(ctx, reconcile, metrics)
	}
	return func() {
		must(provider.Stop(context.Background()))
		cancel()
		factory.Shutdown()
		time.Sleep(time.Minute)
	}
}

// add registers the node of a server, and returns the ID of its first port.
func (c *ipamCluster) add(server simulator.Server, podCIDRs ...string) string {
	node := kubetest.NewNode(server.Name, podCIDRs...)
	node.Status.NodeInfo.SystemUUID = server.ID
	kubetest.Create(c.t, c.api.CoreV1().Nodes(), node)
	return server.PortIDs[0]
}

func (c *ipamCluster) remove(name string) {
	if err := c.api.CoreV1().Nodes().Delete(c.t.Context(), name, metav1.DeleteOptions{}); err != nil {
		c.t.Fatal(err)
	}
}

func (c *ipamCluster) node(name string) *v1.Node {
	return kubetest.Get(c.t, c.api.CoreV1().Nodes(), name)
}

func (c *ipamCluster) pairs(portID string) []string {
	return lists.Unique(lists.Map(c.cloud.Port(portID).AllowedAddressPairs, func(p simulator.AddressPairState) string { return p.IPAddress }))
}

func (c *ipamCluster) wantPairs(portID string, want ...string) {
	c.t.Helper()
	if got := c.pairs(portID); !slices.Equal(got, lists.Unique(want)) {
		c.t.Errorf("got the address pairs %q, want %q", got, want)
	}
}

// wantWarnings checks the Warnings since the last call, each by a part of its text.
func (c *ipamCluster) wantWarnings(want ...string) {
	c.t.Helper()
	var got []string
	for len(c.events.Events) > 0 {
		if event := <-c.events.Events; strings.HasPrefix(event, "Warning") {
			got = append(got, event)
		}
	}
	if !slices.EqualFunc(got, want, strings.Contains) {
		c.t.Errorf("got the Warnings %q, want %q", got, want)
	}
}

func (c *ipamCluster) wantLedger(entries int) {
	c.t.Helper()
	if got, err := routes.NewConfigMapLedger(c.api).Load(c.t.Context()); err != nil || len(got) != entries {
		c.t.Errorf("got the ledger %v (%v), want %d entries", got, err, entries)
	}
}

func (c *ipamCluster) addNetwork(cidr string) string {
	return c.cloud.AddNetwork(simulator.NetworkSpec{Name: cidr, Subnets: []string{cidr}}).ID
}

func (c *ipamCluster) bootOn(name string, networkIDs ...string) simulator.Server {
	return c.cloud.AddServer(simulator.ServerSpec{Name: name, Networks: lists.Map(networkIDs, func(id string) simulator.NIC { return simulator.NIC{NetworkID: id} })})
}

func TestAllowClusterCIDR_PairsBeforeInitialization(t *testing.T) {
	for name, join := range map[string]func(c *ipamCluster) []string{
		"without a pod CIDR":        func(c *ipamCluster) []string { return []string{c.add(c.cloud.Boot("new"))} },
		"with an ignored pod CIDR":  func(c *ipamCluster) []string { return []string{c.add(c.cloud.Boot("new"), "10.244.3.0/24")} },
		"with a pod CIDR elsewhere": func(c *ipamCluster) []string { return []string{c.add(c.cloud.Boot("new"), "172.30.3.0/24")} },
		"on another subnet":         func(c *ipamCluster) []string { return []string{c.add(c.bootOn("new", c.addNetwork("192.168.7.0/24")))} },
		"with two internal ports": func(c *ipamCluster) []string {
			server := c.bootOn("new", c.cloud.Nodes.ID, c.addNetwork("192.168.7.0/24"))
			c.add(server)
			return server.PortIDs
		},
		"known only by its name": func(c *ipamCluster) []string {
			server := c.cloud.Boot("new")
			kubetest.Create(c.t, c.api.CoreV1().Nodes(), kubetest.NewNode("new"))
			return server.PortIDs
		},
	} {
		t.Run(name, func(t *testing.T) {
			withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
				c.add(c.cloud.Boot("old"))
				c.restart(allowClusterCIDR, range4+","+range6)
				ports := join(c)
				for began := time.Now(); nodestate.Uninitialized(c.node("new")); time.Sleep(10 * time.Millisecond) {
					if time.Since(began) > 10*time.Second {
						c.t.Fatal("the node is not initialized after ten seconds")
					}
				}
				for _, port := range ports {
					c.wantPairs(port, range4, range6)
				}
				time.Sleep(5 * time.Minute)
				if node := c.node("new"); kubetest.Condition(node, v1.NodeNetworkUnavailable) != "" || len(node.Spec.Taints) > 0 {
					c.t.Errorf("got the conditions %v and the taints %v", node.Status.Conditions, node.Spec.Taints)
				}
				if got := c.cloud.Count("PUT *"); got != 1+len(ports) {
					c.t.Errorf("got %d writes, want one for each port", got)
				}
				c.wantLedger(2 + 2*len(ports))
				c.wantWarnings()
			})
		})
	}
}

func TestAllowClusterCIDR_OnlyOnPortsWithInternalIP(t *testing.T) {
	withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
		server := c.bootOn("node", c.addNetwork("192.168.7.0/24"), c.addNetwork("192.168.8.0/24"))
		c.add(server)
		c.restart(allowClusterCIDR+"[Networking]\ninternal-network-name=192.168.8.0/24\n", range4)
		c.wantPairs(server.PortIDs[0])
		c.wantPairs(server.PortIDs[1], range4)
	})
}

func TestAllowClusterCIDR_KeepsTaintUntilWritten(t *testing.T) {
	tenPairs := make([]simulator.AddressPairState, 10)
	for i := range tenPairs {
		tenPairs[i].IPAddress = fmt.Sprintf("192.0.2.%d", i+1)
	}
	refuse := func(status int) func(c *ipamCluster, port string) {
		return func(c *ipamCluster, _ string) {
			c.cloud.AddFault(simulator.Fault{Match: "PUT /v2.0/ports/*", Status: status})
		}
	}
	const event = "ClusterCIDRNotAllowed The node stays uninitialized"
	for name, tt := range map[string]struct {
		hinder   func(c *ipamCluster, port string)
		warnings []string
	}{
		"the cloud refuses a CIDR": {refuse(http.StatusBadRequest), []string{event}},
		"its policy denies pairs":  {refuse(http.StatusForbidden), []string{event}},
		"Neutron is down":          {refuse(http.StatusServiceUnavailable), []string{event}},
		"the port is full": {
			func(c *ipamCluster, port string) { c.cloud.SetAddressPairs(port, tenPairs...) }, []string{"AddressPairLimitReached", event},
		},
	} {
		t.Run(name, func(t *testing.T) {
			withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
				port := c.add(c.cloud.Boot("node"))
				tt.hinder(c, port)
				c.restart(allowClusterCIDR, range4)
				time.Sleep(3 * time.Minute)
				if !nodestate.Uninitialized(c.node("node")) {
					c.t.Error("the node is initialized without its address pair")
				}
				c.wantWarnings(tt.warnings...)
				c.cloud.ClearFaults()
				c.cloud.SetAddressPairs(port)
				time.Sleep(10 * time.Minute)
				if c.wantPairs(port, range4); nodestate.Uninitialized(c.node("node")) {
					c.t.Error("the node is still uninitialized")
				}
			})
		})
	}
}

func TestAllowClusterCIDR_NoPairsNeeded(t *testing.T) {
	withOwnIPAM(t, simulator.Options{AddressPairs: new(false)}, func(c *ipamCluster) {
		c.add(c.cloud.Boot("node"))
		c.restart(allowClusterCIDR, range4)
		if c.wantWarnings(); nodestate.Uninitialized(c.node("node")) {
			c.t.Error("the node is not initialized")
		}
	})
}

func TestAllowClusterCIDR_NeverOverlapsSubnet(t *testing.T) {
	for name, tt := range map[string]struct {
		subnet, named string
		unreadable    bool
	}{
		"contains the subnet":          {subnet: "10.244.7.0/24", named: "10.244.7.0/24"},
		"is an empty part of a subnet": {subnet: "10.240.0.0/12", named: "10.240.0.0/12"},
		"subnets cannot be read":       {subnet: "10.244.7.0/24", named: "10.244.7.", unreadable: true},
	} {
		t.Run(name, func(t *testing.T) {
			withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
				if tt.unreadable {
					c.cloud.AddFault(simulator.Fault{Match: "GET /v2.0/subnets", Status: http.StatusForbidden})
				}
				old := c.add(c.cloud.Boot("old"))
				c.restart(allowClusterCIDR, range4)
				network := c.addNetwork(tt.subnet)
				byName, server := c.bootOn("by-name", network), c.bootOn("inside", network)
				kubetest.Create(c.t, c.api.CoreV1().Nodes(), kubetest.NewNode("by-name"))
				time.Sleep(time.Minute)
				message := "the cluster CIDR " + range4 + " overlaps the subnet " + tt.named
				c.wantWarnings(message)
				c.wantPairs(byName.PortIDs[0])
				c.remove("by-name")
				c.add(server)
				time.Sleep(time.Minute)
				other := c.add(c.cloud.Boot("other"))
				time.Sleep(3 * time.Minute)
				c.wantWarnings(message, "of node inside; set --allow-cluster-cidr")
				c.cloud.SetAddressPairs(old)
				time.Sleep(time.Minute)
				c.wantPairs(old, range4)
				c.wantPairs(server.PortIDs[0])
				c.wantPairs(other)
				if !nodestate.Uninitialized(c.node("inside")) || !nodestate.Uninitialized(c.node("other")) {
					c.t.Error("a node is initialized without its address pair")
				}
			})
		})
	}
}

func TestAllowClusterCIDR_RestoresPair(t *testing.T) {
	withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
		port := c.add(c.cloud.Boot("node"))
		c.restart(allowClusterCIDR, range4)
		c.cloud.SetAddressPairs(port, simulator.AddressPairState{IPAddress: "192.0.2.1"})
		time.Sleep(time.Minute)
		c.wantPairs(port, range4, "192.0.2.1")
		c.wantWarnings("AddressPairRestored Another client removed " + range4)
	})
}

func TestAllowClusterCIDR_LeavesConditionToPlugin(t *testing.T) {
	withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
		c.add(c.cloud.Boot("node"), "10.244.1.0/24")
		c.restart(allowClusterCIDR, range4)
		node := c.node("node")
		node.Status.Conditions = append(node.Status.Conditions, v1.NodeCondition{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionTrue, Reason: "CalicoIsDown"})
		if _, err := c.api.CoreV1().Nodes().UpdateStatus(c.t.Context(), node, metav1.UpdateOptions{}); err != nil {
			c.t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		if got := c.node("node").Status.Conditions; !slices.Equal(got, node.Status.Conditions) {
			c.t.Errorf("got %v, want the plugin's condition", got)
		}
	})
}

func TestAllowClusterCIDR_OnAndOff(t *testing.T) {
	withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
		const podCIDR = "10.244.1.0/24"
		with, without := c.add(c.cloud.Boot("with"), podCIDR), c.add(c.cloud.Boot("without"))
		c.restart(addressPairsOnly, range4)
		wantAll := func() {
			c.t.Helper()
			time.Sleep(5 * time.Minute)
			c.wantPairs(with, podCIDR, range4)
			c.wantPairs(without, range4)
		}
		c.restart(allowClusterCIDR, range4)
		wantAll()
		c.wantWarnings()
		for _, route := range []string{addressPairsOnly, ""} {
			c.restart(route, range4)
			wantAll()
			c.wantWarnings("AllowClusterCIDROff allow-cluster-cidr is off, so new nodes get no allowed address pair for " + range4)
		}
		c.cloud.SetAddressPairs(with, simulator.AddressPairState{IPAddress: podCIDR})
		c.cloud.SetAddressPairs(without)
		time.Sleep(3 * time.Hour)
		c.wantWarnings()
		c.wantLedger(1)
	})
}

func TestAllowClusterCIDR_RemovesOnlyOwnPairs(t *testing.T) {
	withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
		own, users := c.add(c.cloud.Boot("own")), c.add(c.cloud.Boot("users"))
		deleted := c.cloud.Boot("deleted")
		c.add(deleted)
		stays := c.add(c.cloud.Boot("stays"))
		c.cloud.SetAddressPairs(own, simulator.AddressPairState{IPAddress: "192.0.2.1"})
		c.cloud.SetAddressPairs(users, simulator.AddressPairState{IPAddress: range4})
		c.restart(allowClusterCIDR, range4+","+range6)
		c.stop()
		c.stop = func() {}
		c.cloud.DeleteServer(deleted.ID)
		for _, name := range []string{"own", "users", "deleted"} {
			c.remove(name)
		}
		// This node may be on any of the servers.
		kubetest.Create(c.t, c.api.CoreV1().Nodes(), kubetest.NewNode("unmatched"))
		c.restart(allowClusterCIDR, range4+","+range6)
		c.wantPairs(own, "192.0.2.1", range4, range6)
		c.remove("unmatched")
		time.Sleep(time.Minute)
		c.wantPairs(own, "192.0.2.1")
		c.wantPairs(users, range4)
		c.wantPairs(stays, range4, range6)
		c.wantLedger(2)
	})
}

// The removals of the pairs are in progress when the kubelets register again.
func TestAllowClusterCIDR_NodesRegisterAgain(t *testing.T) {
	withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
		c.add(c.cloud.Boot("stays"))
		var servers []simulator.Server
		for i := range 30 {
			servers = append(servers, c.cloud.Boot(fmt.Sprint("node-", i)))
			c.add(servers[i])
		}
		c.restart(allowClusterCIDR, range4)
		time.Sleep(time.Minute)
		for _, s := range servers {
			c.remove(s.Name)
		}
		time.Sleep(500 * time.Millisecond)
		for _, s := range servers {
			c.add(s)
		}
		for i := 0; i < 200 && !c.t.Failed(); i++ {
			time.Sleep(500 * time.Millisecond)
			for _, s := range servers {
				if !nodestate.Uninitialized(c.node(s.Name)) {
					c.wantPairs(s.PortIDs[0], range4)
				}
			}
		}
		c.wantLedger(len(servers) + 1)
	})
}

func TestAllowClusterCIDR_OpensNodeThatWaitedForRoute(t *testing.T) {
	withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
		c.add(c.cloud.Boot("node"))
		c.restart(addressPairsOnly, range4)
		c.cloud.AddFault(simulator.Fault{Match: "PUT /v2.0/ports/*"})
		c.restart(allowClusterCIDR, range4)
		for _, want := range []v1.ConditionStatus{v1.ConditionTrue, v1.ConditionFalse} {
			time.Sleep(3 * time.Minute)
			if got := kubetest.Condition(c.node("node"), v1.NodeNetworkUnavailable); got != want {
				c.t.Errorf("NetworkUnavailable is %q, want %q", got, want)
			}
			c.cloud.ClearFaults()
		}
	})
}

// The ledger has the pod CIDR from before, and no port is known to be a node's.
func TestAllowClusterCIDR_OnlyNodeKnownByName(t *testing.T) {
	withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
		port := c.add(c.cloud.Boot("node"), "10.244.1.0/24")
		c.restart(addressPairsOnly, range4)
		c.stop()
		c.stop = func() {}
		c.remove("node")
		kubetest.Create(c.t, c.api.CoreV1().Nodes(), kubetest.NewNode("node", "10.244.1.0/24"))
		c.restart(allowClusterCIDR, range4)
		c.wantPairs(port, "10.244.1.0/24", range4)
	})
}

func TestAllowClusterCIDR_WaitsForSubnets(t *testing.T) {
	withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
		c.cloud.AddFault(simulator.Fault{Match: "GET /v2.0/subnets", Status: http.StatusServiceUnavailable})
		port := c.add(c.bootOn("node", c.addNetwork("10.240.0.0/12")))
		c.restart(allowClusterCIDR, range4)
		c.wantPairs(port)
	})
}

// The entries of pairs that cannot be written yet stay, and so do all entries while no node has a visible port.
func TestAllowClusterCIDR_LedgerIsStable(t *testing.T) {
	withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
		initialized, waiting := c.cloud.Boot("initialized"), c.bootOn("waiting", c.cloud.Nodes.ID, c.addNetwork("192.168.7.0/24"))
		kubetest.Create(c.t, c.api.CoreV1().Nodes(), kubetest.Node(initialized))
		c.add(waiting)
		c.cloud.AddFault(simulator.Fault{Match: "PUT /v2.0/ports/*", Status: http.StatusForbidden})
		c.restart(allowClusterCIDR, range4)
		c.api.ClearActions()
		time.Sleep(10 * time.Minute)
		c.remove(waiting.Name)
		time.Sleep(time.Minute)
		c.cloud.DeleteServer(initialized.ID)
		time.Sleep(10 * time.Minute)
		saves := lists.Filter(c.api.Actions(), func(a clienttesting.Action) bool { return a.Matches("update", "configmaps") })
		if c.wantLedger(1); len(saves) != 1 {
			c.t.Errorf("got %d writes of the ledger, want one for the deleted Node", len(saves))
		}
	})
}

// The pods may still have addresses of the former range.
func TestAllowClusterCIDR_KeepsFormerRange(t *testing.T) {
	withOwnIPAM(t, simulator.Options{}, func(c *ipamCluster) {
		port := c.add(c.cloud.Boot("node"))
		c.restart(allowClusterCIDR, range4)
		c.restart(allowClusterCIDR, "172.30.0.0/16")
		c.wantPairs(port, range4, "172.30.0.0/16")
	})
}
