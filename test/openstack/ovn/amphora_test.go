//go:build linux

package ovn_test

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/testing/kubetest"
	"underlay/test/internal/packets"
	"underlay/test/internal/testcluster"
)

var amphoraScenarios = []scenario{
	{"HAProxy serves TCP, and on while ports come and go", plainTCP},
	{"HAProxy's new port is never open beyond the source ranges", rangesOfAmphora},
	{"an internal Service is not reached through another one's floating IP", internalBesideFloatingIP},
	{"a renewal loses no request", renewal},
	{"a key that would be refused leaves the last certificate serving", refusedKeys},
	{"ciphers that HAProxy refuses hold up no other change", refusedCiphers},
	{"a member with a certificate of another CA gets no request", verifiedMembers},
	{"a node that is excluded loses no request", excludedNode},
	{"the readiness gate stays closed for a pod that never answers", gateOfSilentPod},
	{"affinity outlasts a reload of HAProxy", affinityAcrossChanges},
	{"with the Local policy nodes without a pod soon get no requests", localAcrossChanges},
	{"the path and the codes of an HTTP check choose the members", httpCheck},
}

func TestAmphora_Scenarios(t *testing.T) { runScenarios(t, amphoraScenarios) }

// deadAmphoraScenarios mostly wait for Octavia to give up, so they run beside the others.
var deadAmphoraScenarios = []scenario{
	{"a dead amphora that a change has met is replaced, at the same address", deadAmphora},
	{"after a failed failover a dead load balancer comes back, and one with traffic stays", failedFailover},
	{"a failed tag of adoption loses no request, and is the last", adoptionWithoutAgent}, // last: it replaces the controller manager
}

func TestAmphora_Dead(t *testing.T) { runScenarios(t, deadAmphoraScenarios) }

func plainTCP(l *lab) {
	l.create("tcp", nil, 80)
	web := l.client("tcp", 80)
	l.answers(web, allNodes...)
	request, hangUp := web.connect()
	defer hangUp()
	fresh, open := l.watch("new connections", web.request), l.watch("an open connection", request)
	l.edit("tcp", func(s *corev1.Service) { s.Spec.Ports = slices.Insert(s.Spec.Ports, 0, testcluster.TCP(79)) })
	l.answers(l.client("tcp", 79), allNodes...)
	l.edit("tcp", func(s *corev1.Service) { s.Spec.Ports = s.Spec.Ports[1:] })
	l.answers(l.client("tcp", 79), failed)
	l.settled()
	fresh(allNodes...)
	open(allNodes...)
	if got := l.events("tcp", corev1.EventTypeWarning); len(got) > 0 {
		l.t.Errorf("got %q, want no Warning", got)
	}
}

func httpCheck(l *lab) {
	const path, codes = "health-monitor-http-path", "health-monitor-expected-codes"
	l.create("checked", annotated(path, "/only/node-2?deep=1", codes, "200-299", "health-monitor-delay", "2", "health-monitor-timeout", "1"), 80)
	web := l.client("checked", 80)
	l.answers(web, "node-2")
	l.edit("checked", annotated(codes, "200, 404"))
	l.answers(web, "node-1", "node-3")
	l.edit("checked", annotated(path, "/only/node-1"))
	l.answers(web, "node-2", "node-3")
	l.edit("checked", annotated(path, "", codes, ""))
	l.answers(web, allNodes...)
}

// otherClient is a client with one of the addresses behind the router's gateway.
func (l *lab) otherClient(c client, n int) client {
	l.t.Helper()
	c.from = netip.AddrFrom4([4]byte{198, 51, 100, byte(n)})
	l.away.IP(l.t, "addr replace "+c.from.String()+"/32 dev lo")
	return c
}

func rangesOfAmphora(l *lab) {
	l.create("ranges", func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"198.51.100.1/32"} }, 80)
	first, added := l.client("ranges", 80), l.client("ranges", 81)
	others := []func(...string){l.watch("another client", first.request), l.watch("another client of the new port", added.request)}
	l.answers(l.otherClient(first, 1), allNodes...)
	l.edit("ranges", func(s *corev1.Service) { s.Spec.Ports = append(s.Spec.Ports, testcluster.TCP(81)) })
	l.answers(l.otherClient(added, 1), allNodes...)
	l.edit("ranges", func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"198.51.100.2/32"} })
	l.answers(l.otherClient(added, 2), allNodes...)
	l.answers(l.otherClient(first, 1), failed)
	for _, only := range others {
		only(failed)
	}
}

// internalBesideFloatingIP: a floating IP leads to all ports of a load balancer. The internal Service
// is refused with a Warning, or served to the inside alone.
func internalBesideFloatingIP(l *lab) {
	l.create("public", nil, 80)
	public := l.client("public", 80)
	l.answers(public, allNodes...)
	served, exposed := l.watch("the public port", public.request), l.watch("the internal port from outside", l.client("public", 81).request)
	l.create("private", func(s *corev1.Service) {
		annotated("load-balancer-id", l.balancerID("public"))(s)
		s.Annotations["service.beta.kubernetes.io/openstack-internal-load-balancer"] = "true"
	}, 81)
	l.Until(balancerTime, "the internal Service has an address or a Warning", func(context.Context) bool {
		return len(l.Service("private").Status.LoadBalancer.Ingress) > 0 || len(l.events("private", corev1.EventTypeWarning)) > 0
	})
	l.settled()
	if len(l.Service("private").Status.LoadBalancer.Ingress) > 0 {
		inside := l.client("private", 81)
		inside.on = l.nodes["node-1"].Host
		l.answers(inside, allNodes...)
	}
	served(allNodes...)
	exposed(failed)
}

func excludedNode(l *lab) {
	l.create("leaving", nil, 80)
	web := l.client("leaving", 80)
	l.answers(web, allNodes...)
	var request func() string
	l.Until(packets.Soon, "a connection leads to node-3", func(context.Context) bool {
		var hangUp func()
		request, hangUp = web.connect()
		l.t.Cleanup(hangUp)
		return request() == "node-3"
	})
	fresh, open := l.watch("new connections", web.request), l.watch("an open connection to the node", request)
	defer l.exclude("node-3")()
	l.answers(web, "node-1", "node-2")
	time.Sleep(15 * time.Second) // a request that takes its time
	open("node-3")
	l.Until(balancerTime, "the node has lost the security group", func(ctx context.Context) bool {
		time.Sleep(time.Second)
		port, err := l.cloud.Port(ctx, l.Member("node-3").PortID)
		return err == nil && slices.Equal(port.Groups, []string{l.cloud.Group})
	})
	fresh(allNodes...)
}

// deadAmphora is a hypervisor that fails with an amphora and a node. The write of members marks the
// amphora as failed, and Octavia's health manager then never replaces it.
func deadAmphora(l *lab) {
	l.create("dying", nil, 80)
	web := l.client("dying", 80)
	l.answers(web, allNodes...)
	l.settled()
	l.killAmphora("dying")
	began := time.Now()
	defer l.exclude("node-3")()
	l.answers(web, failed)
	l.warned("dying", "ERROR", balancerTime)
	l.t.Logf("a Warning after %.0f s", time.Since(began).Seconds())
	l.answersWithin(20*time.Minute, web, "node-1", "node-2")
	l.t.Logf("served again after %.0f s", time.Since(began).Seconds())
	if got := l.client("dying", 80); got != web {
		l.t.Errorf("got address %s, want %s as before", got.to, web.to)
	}
}

// gateOfSilentPod: HAProxy counts a new server as up until its first check fails. Whether a heartbeat
// falls into that time is a matter of chance, so there are several pods.
func gateOfSilentPod(l *lab) {
	gate := corev1.PodReadinessGate{ConditionType: testcluster.Annotation + "member"}
	open := func(name string) bool {
		conditions := kubetest.Get(l.t, l.Client.CoreV1().Pods(metav1.NamespaceDefault), name).Status.Conditions
		return slices.ContainsFunc(conditions, func(c corev1.PodCondition) bool {
			return c.Type == gate.ConditionType && c.Status == corev1.ConditionTrue
		})
	}
	good := l.nodes["node-1"]
	backend(l.t, good.Host, good.Address.String()+":8081", func() bool { return true })
	l.addPod("direct", "good", "node-1", good.Address.String(), gate)
	l.create("direct", func(s *corev1.Service) {
		annotated("enable-health-monitor", "true")(s)
		s.Spec.AllocateLoadBalancerNodePorts, s.Spec.Ports[0].TargetPort = new(false), intstr.FromInt32(8081)
	}, 80)
	l.Until(balancerTime, "the gate of the pod that answers is open", func(context.Context) bool { return open("good") })
	pods, ready := l.Client.CoreV1().Pods(metav1.NamespaceDefault), `{"status":{"conditions":[{"type":"Ready","status":"True","reason":""}]}}`
	if _, err := pods.Patch(l.t.Context(), "good", types.StrategicMergePatchType, []byte(ready), metav1.PatchOptions{}, "status"); err != nil {
		l.t.Fatal(err) // as its kubelet does
	}
	l.answers(l.client("direct", 80), "node-1")

	const silent = 8
	address := l.nodes["node-2"].Address
	for i := range silent {
		address = address.Next()
		l.addPod("direct", fmt.Sprint("silent-", i), "node-2", address.String(), gate)
		time.Sleep(7 * time.Second) // against the rhythm of the heartbeats
	}
	time.Sleep(time.Minute)
	l.settled()
	if got := l.onlyBalancer(l.t).Pools[0].Serving; len(got) != 1+silent {
		l.t.Errorf("got members %+v, want all %d pods", got, 1+silent)
	}
	for i := range silent {
		if name := fmt.Sprint("silent-", i); open(name) {
			l.t.Errorf("the gate of %s is open", name)
		}
	}
}

// affinityAcrossChanges: HAProxy forgets its table of clients with each change of the load balancer.
func affinityAcrossChanges(l *lab) {
	l.create("sticky", func(s *corev1.Service) { s.Spec.SessionAffinity = corev1.ServiceAffinityClientIP }, 80, 81)
	web := l.client("sticky", 80)
	l.Until(balancerTime, "it answers", func(context.Context) bool { return web.request() != failed })
	l.settled()
	nodesOf := func(clients ...int) map[int]string {
		nodes := map[int]string{}
		for _, n := range clients {
			nodes[n] = l.otherClient(web, n).request()
		}
		return nodes
	}
	before := nodesOf(1, 2, 3, 4, 5, 6, 7, 8, 9)
	if nodes := slices.Compact(slices.Sorted(maps.Values(before))); len(nodes) < 2 || slices.Contains(nodes, failed) {
		l.t.Fatalf("got %v, want the clients spread over nodes", before)
	}
	l.edit("sticky", func(s *corev1.Service) { s.Spec.Ports = s.Spec.Ports[:1] })
	l.answers(l.client("sticky", 81), failed)
	l.settled()
	if after := nodesOf(9, 8, 7, 6, 5, 4, 3, 2, 1); !maps.Equal(before, after) {
		l.t.Errorf("got nodes %v, want %v as before", after, before)
	}
}

// localAcrossChanges: HAProxy counts the servers of a new pool as up until it has checked them, and checks
// no pool that is not in use. So other nodes get requests for a while, and a Warning says so.
func localAcrossChanges(l *lab) {
	l.addPod("local", "local", "node-2", l.nodes["node-2"].Address.String())
	l.create("local", nil, 80, 81)
	ports := []client{l.client("local", 80), l.client("local", 81)}
	l.answers(ports[0], allNodes...)
	l.edit("local", func(s *corev1.Service) { s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal })
	began := time.Now()
	for _, port := range ports {
		l.answers(port, "node-2")
	}
	l.t.Logf("only the pod's node answers after %.0f s", time.Since(began).Seconds())
	l.settled()

	suffix := " for " + packets.OutsideAddress.String()
	proxied := "node-2" + suffix
	var watches []func(...string)
	for _, port := range ports {
		watches = append(watches, l.watch("while the pool of "+port.to+" is replaced", port.request))
	}
	l.edit("local", annotated("proxy-protocol", "v1"))
	for _, port := range ports {
		l.answers(port, proxied)
	}
	l.settled()
	for _, only := range watches {
		only("node-2", proxied, "node-1"+suffix, "node-3"+suffix)
	}
	if got := l.events("local", corev1.EventTypeWarning); len(got) == 0 || !slices.Equal(got, l.events("local", "Warning UnwatchedTraffic")) {
		l.t.Errorf("got %q, want UnwatchedTraffic and no other Warning", got)
	}
}
