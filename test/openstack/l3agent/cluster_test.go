//go:build linux

// Package l3agent_test sends packets through Neutron with ML2/OVS and its own L3 agent on two
// hosts, as make test-l3agent starts them. Routes and address pairs are those of the product's
// binary.
package l3agent_test

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/skip"
	"underlay/test/internal/hosts"
	"underlay/test/internal/packets"
	"underlay/test/internal/testcluster"
)

const (
	// settleTime is more than a change of nodes needs on a busy machine.
	settleTime = 8 * time.Minute
	// agentTime is more than the agents need to follow the API there, or the product to repair.
	agentTime = 3 * time.Minute
	// holdTime is how long something must not happen: several times what the agents take.
	holdTime = 20 * time.Second
)

// cluster has servers of the cloud for nodes, with a pod of each address family on each.
type cluster struct {
	*testcluster.World
	// whole is the test with all steps, by whose end the pods end.
	whole  *testing.T
	cloud  *packets.Cloud
	kind   hosts.Kind
	ranges []netip.Prefix
	pods   map[string][]packets.Pod // by node, in the order of ranges
}

// onEachKind runs a test with each kind of router, one after the other: stopping the agents
// concerns all routers, and Nova alternates between the hosts only for one boot at a time.
func onEachKind(t *testing.T, test func(*testing.T, *cluster)) {
	if os.Getenv(hosts.Variable) == "" || skip.Meant("l3agent") {
		skip.Missing(t, "l3agent", "needs an OpenStack with Neutron's own agents; `make test-l3agent` starts one")
	}
	for _, kind := range hosts.Kinds {
		t.Run(string(kind), func(t *testing.T) {
			test(t, &cluster{whole: t, cloud: packets.OpenCloud(t, kind), kind: kind, pods: map[string][]packets.Pod{}})
		})
	}
}

// start runs Kubernetes and the product, and has node-1 and node-2 join, on different hosts.
func (c *cluster) start(t *testing.T, ranges ...netip.Prefix) {
	t.Helper()
	c.World, c.ranges = c.cloud.NewWorld(t, ranges...), ranges
	c.Lead()
	c.join(t, "node-1", "node-2")
	var on []string
	for name := range c.pods {
		host, err := c.cloud.Hosts.Of(t.Context(), c.Member(name).PortID)
		check(t, err)
		on = append(on, host)
	}
	if on[0] == on[1] {
		t.Fatalf("both nodes are on %s: no packet would go from host to host", on[0])
	}
}

// step is a subtest that begins with the cluster as the last one left it.
func (c *cluster) step(name string, run func(*testing.T, *cluster)) {
	if !c.whole.Run(name, func(t *testing.T) {
		within := *c
		within.World = c.In(t)
		run(t, &within)
	}) {
		c.whole.FailNow()
	}
}

// join waits until the API has the routes of new nodes, and gives the nodes their pods.
func (c *cluster) join(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		_, err := c.Join(t.Context(), name)
		check(t, err)
	}
	c.Settled(settleTime)
	for _, name := range names {
		node, err := c.Client.CoreV1().Nodes().Get(t.Context(), name, metav1.GetOptions{})
		check(t, err)
		server := packets.NewHost(t, name, c.Member(name).ServerID)
		server.Serve(c.whole, packets.PodPort)
		for _, cidr := range node.Spec.PodCIDRs {
			c.pods[name] = append(c.pods[name], packets.NewPod(t, server, netip.MustParsePrefix(cidr)))
		}
	}
}

// other is the node beside node-1.
func (c *cluster) other() string {
	for name := range c.pods {
		if name != "node-1" {
			return name
		}
	}
	return ""
}

// leave deletes the server of the other node, and waits until the API has nothing of it.
func (c *cluster) leave() {
	name := c.other()
	c.Remove(name)
	delete(c.pods, name)
	c.Settled(settleTime)
}

// replace puts a new node at an address in place of the other one; "" leaves the address to
// Neutron. The ranges have room for two nodes, so the pod CIDR is used again.
func (c *cluster) replace(t *testing.T, address string) {
	t.Helper()
	var number int
	_, err := fmt.Sscanf(c.other(), "node-%d", &number)
	check(t, err)
	c.leave()
	name := fmt.Sprintf("node-%d", number+1)
	c.cloud.Addresses[name] = address
	c.join(t, name)
}

// ask is a request from the first pod of node-1 to that of the other node.
func (c *cluster) ask() (string, error) {
	return c.pods["node-1"][0].Asks(c.pods[c.other()][0].Address)
}

// podsToPods waits until every pod answers every other one of its family, and sees who asked.
func podsToPods(t *testing.T, c *cluster) {
	t.Helper()
	for _, clients := range c.pods {
		for name, servers := range c.pods {
			for i, from := range clients {
				packets.Becomes(t, agentTime, from.Address.String()+" asked "+name, func() (string, error) { return from.Asks(servers[i].Address) })
			}
		}
	}
}

// staysSilent fails if a request is answered, or fails for another reason than a lost packet.
func staysSilent(t *testing.T, ask func() (string, error)) {
	t.Helper()
	for until := time.Now().Add(holdTime); time.Now().Before(until); time.Sleep(time.Second) {
		if got, err := ask(); !packets.Lost(err) {
			t.Fatalf("got %q (%v), want the packets lost", got, err)
		}
	}
}

// staleRoutes are those to pods that the router's kernels have and the API has not.
func (c *cluster) staleRoutes(t *testing.T) []string {
	t.Helper()
	listed, err := c.cloud.Routes(t.Context(), c.cloud.Net.RouterID)
	check(t, err)
	var stale []string
	for _, within := range c.ranges {
		found, err := c.cloud.Hosts.Routes(t.Context(), c.cloud.Net.RouterID, within)
		check(t, err)
		stale = append(stale, found...)
	}
	for _, route := range listed {
		stale = slices.DeleteFunc(stale, func(found string) bool { return found == route.Destination+" via "+route.NextHop })
	}
	return stale
}

// untilNoStaleRoutes waits until the kernels have no route that the API has not.
func (c *cluster) untilNoStaleRoutes(t *testing.T) {
	t.Helper()
	packets.Becomes(t, agentTime, "stale: ", func() (string, error) { return "stale: " + strings.Join(c.staleRoutes(t), ", "), nil })
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
