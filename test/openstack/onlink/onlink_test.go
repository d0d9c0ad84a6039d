//go:build linux

// Package onlink_test sends packets over the routes of `underlay node-config --on-link`, through a real Neutron with
// OVN or ML2/OVS. Servers and pods are network namespaces; the product's binary writes the address pairs.
package onlink_test

import (
	"context"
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
	"underlay/test/internal/onlink"
	"underlay/test/internal/packets"
	"underlay/test/internal/tenant"
	"underlay/test/internal/testcluster"
)

// These are more than a busy machine needs to settle a cluster, and to follow a change or repair it.
const (
	settleTime = 8 * time.Minute
	followTime = 3 * time.Minute
)

type cluster struct {
	*testcluster.World
	t        *testing.T
	cloud    *packets.Cloud
	script   string
	families int
}

// node is a server with a pod, which is listed once for each address family.
type node struct {
	packets.Host
	pods []packets.Pod
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openCloud(t *testing.T) *packets.Cloud {
	t.Helper()
	if os.Getenv(packets.Namespaces) == "" {
		skip.Missing(t, "ovn", "needs an OpenStack that moves packets; `make test-onlink` starts one")
	}
	skip.Program(t, "nodes", "containernetworking-plugins", packets.PTP)
	return packets.OpenCloud(t, hosts.Legacy)
}

func start(t *testing.T, cloud *packets.Cloud, pods, subnets []netip.Prefix) *cluster {
	t.Helper()
	files, err := onlink.Build(pods, subnets)
	check(t, err)
	cloud.Conf = onlink.Keys + "[LoadBalancer]\nenabled=false\n"
	c := &cluster{World: cloud.NewWorld(t, pods...), t: t, cloud: cloud, script: files.Script, families: len(pods)}
	c.Lead()
	return c
}

// settle waits until all nodes are ready and have their address pairs. The router must have no route meanwhile.
func (c *cluster) settle() {
	c.t.Helper()
	c.Until(settleTime, "the nodes are ready and have their address pairs", func(ctx context.Context) bool {
		seen, err := c.Observe(ctx)
		if len(seen.Routes) > 0 {
			c.t.Fatalf("the router has the routes %v", seen.Routes)
		}
		matters := func(problem string) bool { return !strings.HasPrefix(problem, "router: no route") }
		return err == nil && !slices.ContainsFunc(seen.Problems(c.families), matters)
	})
}

// configure runs the script as a node does: at boot, and by the timer after the first pod has started.
func (c *cluster) configure(number int) node {
	c.t.Helper()
	name := fmt.Sprint("node-", number)
	object, err := c.Client.CoreV1().Nodes().Get(c.t.Context(), name, metav1.GetOptions{})
	check(c.t, err)
	n := node{Host: packets.NewHost(c.t, name, c.Member(name).ServerID)}
	n.Shell(c.t, c.script)
	pod := n.StartPod(c.t, object.Spec.PodCIDRs)
	pod.Serve(c.t, packets.PodPort)
	n.Shell(c.t, c.script)
	for _, cidr := range object.Spec.PodCIDRs {
		n.pods = append(n.pods, packets.Pod{Host: pod, Address: netip.MustParsePrefix(cidr).Addr().Next().Next()})
	}
	return n
}

// reaches waits until a pod gets an answer that names its own address, in each family.
func (c *cluster) reaches(from, to node) {
	c.t.Helper()
	for i, pod := range from.pods {
		packets.Becomes(c.t, followTime, pod.Address.String()+" asked "+to.Name, func() (string, error) { return pod.Asks(to.pods[i].Address) })
	}
}

func TestOnLink_TwoNodes(t *testing.T) {
	// The ranges have room for two nodes, so a third gets a pod CIDR that was in use.
	pods := []netip.Prefix{netip.MustParsePrefix("10.244.0.0/23"), netip.MustParsePrefix("fd00:10:244::/63")}
	subnets := []netip.Prefix{packets.NodesCIDR, netip.MustParsePrefix("fd00:11::/64")}
	cloud := openCloud(t)
	check(t, cloud.AddIPv6(t.Context(), &cloud.Net, subnets[1]))
	check(t, cloud.AddRule(t.Context(), tenant.Rule{GroupID: cloud.Group, Direction: "ingress", EtherType: "IPv6", RemoteCIDR: pods[1].String()}))
	c := start(t, cloud, pods, subnets)
	c.JoinAll(1, 2)
	c.settle()
	c.wantTwoHosts()
	first := c.configure(1)
	second := c.configure(2)
	c.reaches(first, second)
	c.reaches(second, first)
	t.Log("pods reach each other in both families")

	// The repair can be quicker than the next packet.
	packets.Becomes(t, followTime, "", func() (string, error) {
		check(t, cloud.SetPairs(t.Context(), c.Member(second.Name).PortID, nil))
		time.Sleep(time.Second)
		return first.pods[0].Asks(second.pods[0].Address)
	})
	c.reaches(first, second)
	t.Log("a removed address pair drops packets until it is repaired")

	c.Remove(second.Name)
	c.settle()
	c.JoinAll(3, 3)
	c.settle()
	c.reaches(first, c.configure(3))
	t.Log("another server takes over the pod CIDRs")
}

// TestOnLink_HundredNodes has more than three times the nodes that a router with Neutron's defaults has routes for.
func TestOnLink_HundredNodes(t *testing.T) {
	const size = 100
	cloud := openCloud(t)
	c := start(t, cloud, []netip.Prefix{packets.PodsCIDR}, []netip.Prefix{packets.NodesCIDR})
	for last := 10; last <= size; last += 10 {
		c.JoinAll(last-9, last)
		t.Logf("%d nodes have joined", last)
	}
	c.settle()
	var nodes []node
	for number := 1; number <= size; number++ {
		nodes = append(nodes, c.configure(number))
	}

	// All pairs would need more neighbor entries than one kernel allows by default for all of its namespaces.
	began := time.Now()
	for i, n := range nodes {
		c.reaches(n, nodes[(i+1)%size])
		if i > 0 {
			c.reaches(nodes[0], n)
		}
	}
	t.Logf("each pod reaches the next, and the first pod reaches all: %s", time.Since(began).Round(time.Millisecond))
	c.settle()
}

// wantTwoHosts checks that packets go from host to host, where the cloud has two.
func (c *cluster) wantTwoHosts() {
	c.t.Helper()
	if c.cloud.Hosts == nil {
		return
	}
	first, err := c.cloud.Hosts.Of(c.t.Context(), c.Member("node-1").PortID)
	check(c.t, err)
	second, err := c.cloud.Hosts.Of(c.t.Context(), c.Member("node-2").PortID)
	check(c.t, err)
	if first == second {
		c.t.Fatalf("both nodes are on %s", first)
	}
}
