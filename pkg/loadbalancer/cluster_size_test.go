package loadbalancer_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/go-logr/logr"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"
	"k8s.io/klog/v2"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// These tests measure in virtual time how the cost of load balancers depends on the number of nodes.
// docs/developing/performance.md describes how to run them.

var (
	sizeNodes    = flag.Int("size.nodes", 60, "the number of nodes in the ClusterSize tests")
	sizeServices = flag.Int("size.services", 5, "the number of Services, each with two ports")
	sizeLimit    = flag.Int("size.limit", 25, "max-member-nodes; 0 lifts the limit")
	sizeReplace  = flag.Int("size.replace", 0, "replace only this many nodes; 0 replaces all")
	sizeProvider = flag.String("size.provider", "amphora", "the provider for node changes")
)

// sizedCluster is a cluster in three zones, on a cloud with typical latency.
type sizedCluster struct {
	*fixture
	nodes int
	cost  octaviaCost
}

// octaviaCost sums the requests to Octavia, including periodic checks.
type octaviaCost struct{ writes, reads, bytesRead int }

func (c octaviaCost) String() string {
	return fmt.Sprintf("%d writes, %d reads, %.1f MB read", c.writes, c.reads, float64(c.bytesRead)/1e6)
}

// withSizedCluster runs a measurement with a running controller. The nodes have joined ten seconds apart.
func withSizedCluster(t *testing.T, nodes int, provider string, measure func(t *testing.T, c *sizedCluster)) {
	klog.SetLogger(logr.Discard()) // -v shows the figures, which the log would bury
	inBubble(t, func(t *testing.T) {
		f := newFixture(t, 0, on("198.18.0.0/16"), configured("lb-provider="+provider, fmt.Sprint("max-member-nodes=", *sizeLimit)))
		f.cloud.SetLatency(simulator.LatencyProfile{Read: 80 * time.Millisecond, Write: 350 * time.Millisecond})
		f.kube.PrependReactor("*", "events", func(kubetesting.Action) (bool, runtime.Object, error) { return true, &v1.Event{}, nil })
		c := &sizedCluster{fixture: f, nodes: nodes}
		for i := range nodes {
			c.register(i, v1.ConditionTrue)
			time.Sleep(10 * time.Second)
		}
		p := f.start()
		defer p.end()
		go func() { // a full recorder would block the controller
			for {
				select {
				case <-p.events.Events:
				case <-t.Context().Done():
					return
				}
			}
		}()
		pass(5 * time.Second)
		measure(t, c)
	})
}

func (c *sizedCluster) register(i int, ready v1.ConditionStatus) {
	node := c.node(i)
	node.Labels = map[string]string{v1.LabelTopologyZone: fmt.Sprint("zone-", i%3)}
	node.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: ready}}
	kubetest.Create(c.t, c.kube.CoreV1().Nodes(), node)
}

// boot adds a node that becomes Ready after it has registered.
func (c *sizedCluster) boot(i int) {
	c.register(i, v1.ConditionFalse)
	c.awaitNoWrites()
	c.changeNode(i, func(n *v1.Node) { n.Status.Conditions[0].Status = v1.ConditionTrue })
	c.awaitNoWrites()
}

// serveAll creates the Services, and then resets the cost.
func (c *sizedCluster) serveAll() {
	for i := range *sizeServices {
		c.service(fmt.Sprint("web-", i), nil, tcp(80), tcp(443))
	}
	c.settle(3 * time.Hour)
	c.awaitNoWrites()
	c.cost = octaviaCost{}
}

// awaitNoWrites adds to the cost until Octavia has received no write for 15 seconds. Waiting for that after each change
// of a node keeps the controller from combining two changes in one write.
func (c *sizedCluster) awaitNoWrites() {
	for deadline := time.Now().Add(3 * time.Hour); time.Now().Before(deadline); {
		pass(15 * time.Second)
		before := c.cost.writes
		for _, call := range c.cloud.Calls() {
			if call.Service != "load-balancer" {
				continue
			}
			c.cost.bytesRead += call.Bytes
			if call.Method == http.MethodGet {
				c.cost.reads++
			} else {
				c.cost.writes++
			}
		}
		c.cloud.ResetCalls()
		c.kube.ClearActions()
		if c.cost.writes == before {
			return
		}
	}
	c.t.Fatal("the controller keeps writing")
}

// bounded reports whether the cluster has more nodes than a pool takes.
func (c *sizedCluster) bounded() bool { return 0 < *sizeLimit && *sizeLimit < c.nodes }

// checkPools fails unless all members are on existing servers, and bounded pools are full.
func (c *sizedCluster) checkPools() {
	exists := map[string]bool{}
	for _, server := range c.servers {
		exists[server.Addresses[0]] = true
	}
	for _, b := range c.cloud.LoadBalancers() {
		for _, pool := range b.Pools {
			if size := len(pool.Members); c.bounded() && (size < *sizeLimit || size > 2**sizeLimit) {
				c.t.Errorf("%s has %d members, want %d and at most as many again", pool.Name, len(pool.Members), *sizeLimit)
			}
			for _, m := range pool.Members {
				if !exists[m.Address] || m.Weight == 0 {
					c.t.Errorf("%s has the stale member %s", pool.Name, m.Name)
				}
			}
		}
	}
}

func addTaint(key string, effect v1.TaintEffect) func(*v1.Node) {
	return func(n *v1.Node) { n.Spec.Taints = append(n.Spec.Taints, v1.Taint{Key: key, Effect: effect}) }
}

// rollout is how a tool announces that it will delete a node, in addition to the cordon.
type rollout struct {
	name string
	// outdate changes all old nodes at the start, and announce each one when it is cordoned. Either can be nil.
	outdate, announce func(*v1.Node)
}

var rollouts = []rollout{
	{name: "cordon"},
	{name: "cluster-api", outdate: addTaint("node.cluster.x-k8s.io/outdated-revision", v1.TaintEffectPreferNoSchedule)},
	{name: "autoscaler", announce: addTaint("ToBeDeletedByClusterAutoscaler", v1.TaintEffectNoSchedule)},
	{name: "label", announce: func(n *v1.Node) { n.Labels[v1.LabelNodeExcludeBalancers] = "true" }},
}

// replace replaces the nodes one by one: a new node becomes Ready, the old one is drained, and its server and Node are deleted.
func (c *sizedCluster) replace(how rollout, old []int) {
	if how.outdate != nil {
		for i := range c.nodes {
			c.changeNode(i, how.outdate)
			pass(50 * time.Millisecond)
		}
	}
	for _, i := range old {
		c.boot(c.nodes + i)
		c.changeNode(i, func(n *v1.Node) {
			n.Spec.Unschedulable = true
			addTaint(v1.TaintNodeUnschedulable, v1.TaintEffectNoSchedule)(n)
			if how.announce != nil {
				how.announce(n)
			}
		})
		c.awaitNoWrites()
		c.cloud.DeleteServer(c.servers[nodeName(i)].ID)
		delete(c.servers, nodeName(i))
		pass(5 * time.Second)
		c.leave(i)
		c.awaitNoWrites()
	}
}

func TestClusterSize_ReplaceNodes(t *testing.T) {
	skip.Large(t)
	for _, how := range rollouts {
		for _, order := range []string{"oldest", "random"} {
			t.Run(how.name+"/"+order, func(t *testing.T) {
				withSizedCluster(t, *sizeNodes, *sizeProvider, func(t *testing.T, c *sizedCluster) {
					old := rand.New(rand.NewPCG(1, 1)).Perm(c.nodes)
					if order == "oldest" {
						slices.Sort(old)
					}
					if *sizeReplace > 0 {
						old = old[:min(len(old), *sizeReplace)]
					}
					c.serveAll()
					c.replace(how, old)
					c.checkPools()
					t.Logf("%d of %d nodes replaced under %d Services, limit %d: %s", len(old), c.nodes, *sizeServices, *sizeLimit, c.cost)
					// A member takes one write to drain it and add a substitute, and one to remove it. The sample of new
					// nodes and the places that change twice add up to three fifths.
					places := 2 * *sizeServices * *sizeLimit
					if most := 2 * places * 8 / 5; c.bounded() && *sizeProvider == "amphora" && c.cost.writes > most {
						t.Errorf("got %d writes, want at most %d", c.cost.writes, most)
					}
				})
			})
		}
	}
}

func TestClusterSize_NodeJoins(t *testing.T) {
	skip.Large(t)
	withSizedCluster(t, *sizeNodes, *sizeProvider, func(t *testing.T, c *sizedCluster) {
		c.serveAll()
		c.boot(c.nodes)
		t.Logf("a node joins %d nodes under %d Services, limit %d: %s", c.nodes, *sizeServices, *sizeLimit, c.cost)
		// The node joins the pools in whose sample it is. A factor of three allows for chance.
		pools := 2 * *sizeServices
		if most := max(3*pools*(*sizeLimit/2)/c.nodes, 2); c.bounded() && c.cost.writes > most {
			t.Errorf("got %d writes, want at most %d", c.cost.writes, most)
		}
	})
}

// The provider ovn takes a second for each member.
func TestClusterSize_TimeToAddress(t *testing.T) {
	skip.Large(t)
	var times []time.Duration
	for _, nodes := range []int{25, *sizeNodes} {
		withSizedCluster(t, nodes, "ovn", func(t *testing.T, c *sizedCluster) {
			c.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 2 * time.Second, Update: 2 * time.Second, Parts: 2 * time.Second, Member: time.Second})
			began := time.Now()
			c.service("web", nil, tcp(80), tcp(443))
			c.settle(3 * time.Hour)
			times = append(times, time.Since(began))
			t.Logf("a Service on %d nodes with ovn, limit %d: the address after %s", nodes, *sizeLimit, time.Since(began))
		})
	}
	if capped := 0 < *sizeLimit && *sizeLimit <= 25; capped && times[1] > times[0]*11/10 {
		t.Errorf("got %s on %d nodes, want the %s of 25 nodes", times[1], *sizeNodes, times[0])
	}
}
