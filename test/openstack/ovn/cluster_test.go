//go:build linux

package ovn_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/test/internal/packets"
	"underlay/test/internal/tenant"
	"underlay/test/internal/testcluster"
)

// settleTime is more than a cluster of three nodes needs on a busy machine, and
// repairTime a minute and what such a machine takes to show it.
const (
	settleTime = 8 * time.Minute
	repairTime = 2 * time.Minute
)

// suite is a cluster whose nodes are servers of the cloud, with the product between them.
type suite struct {
	*testcluster.World
	// whole is the test with all scenarios, by whose end what answers ends.
	whole *testing.T
	cloud *packets.Cloud
	nodes map[string]packets.Pod // by the name of the node; each has one pod
	away  packets.Host
	// stops end what answers at NodePorts, by the name of the node.
	stops map[string][]func()
}

// scenarios of the suite. Each begins with the world as the last one left it.
var scenarios = []struct {
	name string
	run  func(*testing.T, *suite)
}{
	{"pods reach pods, and see who asked", podsToPods},
	{"pods reach the outside by the router's address", podsToOutside},
	{"a route removed by hand is back, and its packets", routeDrift},
	{"an address pair removed by hand is back, and its packets", pairDrift},
	{"TCP and UDP through the floating IP, to every node", throughFloatingIP},
	{"clients of the source ranges, and no others", sourceRanges},
	{"a port of a load balancer removed by hand is back, and the others serve on", listenerDrift},
	{"a load balancer deleted by hand is back at its address", deletedByHand},
	{"a load balancer in ERROR is replaced, with its address, and serves", inError},
	{"a node whose server is shut off gets no requests until it is back", nodeShutOff},
	{"a node that leaves gets no requests", nodeLeaves},
	{"a load balancer of openstack-cloud-controller-manager serves on when it is taken over", takeOver},
	// The last one: when a load balancer with monitors is deleted, the provider's agent may report its members
	// in vain for eleven minutes, and sees to no floating IP meanwhile
	// (ovn_octavia_provider/helper.py, _update_status_to_octavia).
	{"with the Local policy only the pod's node answers, and the next one when the pod moves", localPolicy},
}

func TestOVN_Cluster(t *testing.T) {
	c := openCloud(t)
	s := newSuite(t, c, packets.PodsCIDR)
	s.away.Serve(t, packets.PodPort)
	s.Lead()
	s.join(t, 1, 3)
	for _, scenario := range scenarios {
		if !t.Run(scenario.name, func(t *testing.T) {
			within := *s
			within.World = s.In(t)
			scenario.run(t, &within)
		}) {
			t.Fatalf("the scenarios after %q need what it leaves", scenario.name)
		}
	}
}

// newSuite is a cluster without nodes, whose Services have load balancers of the provider ovn.
func newSuite(t *testing.T, on *packets.Cloud, pods ...netip.Prefix) *suite {
	t.Helper()
	return newSuiteWith(t, on, "lb-provider=ovn\nmanage-security-groups=true", pods...)
}

// newSuiteWith is that with other keys in [LoadBalancer].
func newSuiteWith(t *testing.T, on *packets.Cloud, keys string, pods ...netip.Prefix) *suite {
	t.Helper()
	on.Conf = fmt.Sprintf("\n[LoadBalancer]\n%s\nfloating-network-id=%s\n", keys, on.External)
	return &suite{
		World: on.NewWorld(t, pods...), whole: t, cloud: on,
		nodes: map[string]packets.Pod{}, stops: map[string][]func(){}, away: packets.NewHost(t, packets.Outside, packets.Outside),
	}
}

// join has nodes join, and gives each a pod with an address of its pod CIDR.
func (s *suite) join(t *testing.T, from, to int) {
	t.Helper()
	s.JoinAll(from, to)
	s.Settled(settleTime)
	for n := from; n <= to; n++ {
		name := fmt.Sprintf("node-%d", n)
		on := packets.NewHost(t, name, s.Member(name).ServerID)
		on.Serve(t, packets.PodPort)
		s.nodes[name] = packets.NewPod(t, on, netip.MustParsePrefix(s.node(t, name).Spec.PodCIDR))
	}
}

func (s *suite) node(t *testing.T, name string) *corev1.Node {
	t.Helper()
	node, err := s.Client.CoreV1().Nodes().Get(t.Context(), name, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return node
}

func podsToPods(t *testing.T, s *suite) {
	for _, from := range s.nodes {
		for _, to := range s.nodes {
			packets.Becomes(t, packets.Soon, from.Address.String()+" asked "+to.Name, func() (string, error) { return from.Asks(to.Address) })
		}
	}
}

func podsToOutside(t *testing.T, s *suite) {
	from := s.nodes["node-1"]
	var got string
	s.Until(packets.Soon, "the outside answers", func(context.Context) bool {
		var err error
		got, err = from.Ask("tcp", from.Address, fmt.Sprintf("%s:%d", packets.OutsideAddress, packets.PodPort))
		return err == nil
	})
	client, _, _ := strings.Cut(got, " ")
	if address, err := netip.ParseAddr(client); err != nil || !packets.ExternalCIDR.Contains(address) {
		t.Errorf("the outside says %q, want the router's address of %s", got, packets.ExternalCIDR)
	}
}

func routeDrift(t *testing.T, s *suite) {
	from, to := s.nodes["node-1"], s.nodes["node-2"]
	routes, err := s.cloud.Routes(t.Context(), s.cloud.Net.RouterID)
	if err != nil {
		t.Fatal(err)
	}
	rest := slices.DeleteFunc(slices.Clone(routes), func(r tenant.Route) bool {
		return netip.MustParsePrefix(r.Destination).Contains(to.Address)
	})
	if len(rest) != len(routes)-1 {
		t.Fatalf("got routes %v, want one to %s", routes, to.Address)
	}
	comesBack(t, from, to, func() error { return s.cloud.SetRoutes(t.Context(), s.cloud.Net.RouterID, rest) })
}

func pairDrift(t *testing.T, s *suite) {
	from, to := s.nodes["node-1"], s.nodes["node-2"]
	comesBack(t, from, to, func() error { return s.cloud.SetPairs(t.Context(), s.Member(to.Name).PortID, nil) })
}

// comesBack does damage until packets are dropped, and waits until they arrive again. Once may not
// be enough: the repair can be quicker than the next packet.
func comesBack(t *testing.T, from, to packets.Pod, damage func() error) {
	t.Helper()
	ask := func() (string, error) { return from.Asks(to.Address) }
	packets.Becomes(t, packets.Soon, "", func() (string, error) {
		if err := damage(); err != nil {
			t.Fatal(err)
		}
		return ask()
	})
	begun := time.Now()
	packets.Becomes(t, repairTime, from.Address.String()+" asked "+to.Name, ask)
	t.Logf("nothing arrived for %.0f s", time.Since(begun).Seconds())
}
