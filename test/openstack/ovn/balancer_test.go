//go:build linux

package ovn_test

import (
	"context"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/packets"
	"underlay/test/internal/tenant"
	"underlay/test/internal/testcluster"
)

// balancerTime is more than Octavia takes for a few changes on a busy machine.
const balancerTime = 5 * time.Minute

// answer has nodes answer at the NodePorts of a Service, as kube-proxy has them do it
// for a Service with a pod on each of these nodes.
func (s *suite) answer(service string, nodes ...string) {
	for _, name := range nodes {
		for _, port := range s.Service(service).Spec.Ports {
			s.stops[name] = append(s.stops[name], s.nodes[name].Serve(s.whole, port.NodePort))
		}
	}
}

// silence ends what answer began on a node.
func (s *suite) silence(name string) {
	for _, stop := range s.stops[name] {
		stop()
	}
	delete(s.stops, name)
}

// served waits until exactly these nodes serve a client outside, and see its address.
// Twenty connections reach each of three nodes, but once in a thousand times.
func (s *suite) served(t *testing.T, network string, from netip.Addr, to string, nodes ...string) {
	t.Helper()
	var want []string
	for _, name := range nodes {
		want = append(want, from.String()+" asked "+name)
	}
	slices.Sort(want)
	var got []string
	for until := time.Now().Add(balancerTime); time.Now().Before(until); time.Sleep(200 * time.Millisecond) {
		seen := map[string]bool{}
		for range 20 {
			answer, err := s.away.Ask(network, from, to)
			if err != nil {
				answer = err.Error()
			}
			seen[answer] = true
			if err != nil {
				break
			}
		}
		if got = slices.Sorted(maps.Keys(seen)); slices.Equal(got, want) {
			return
		}
	}
	t.Fatalf("%s %s after %s (-want +got):\n%s", network, to, balancerTime, cmp.Diff(want, got))
}

func throughFloatingIP(t *testing.T, s *suite) {
	begun := time.Now()
	s.Serve("web", nil, testcluster.TCP(80), testcluster.UDP(53))
	s.answer("web", "node-1", "node-2", "node-3")
	address := s.Address("web")
	t.Logf("the Service has its address after %.0f s", time.Since(begun).Seconds())
	s.served(t, "tcp", packets.OutsideAddress, address+":80", "node-1", "node-2", "node-3")
	s.served(t, "udp", packets.OutsideAddress, address+":53", "node-1", "node-2", "node-3")
	t.Logf("and all nodes answer after %.0f s", time.Since(begun).Seconds())
}

// elsewhere is an address behind the router's gateway.
var elsewhere = netip.MustParseAddr("198.51.100.9")

func sourceRanges(t *testing.T, s *suite) {
	s.away.IP(t, "addr replace "+elsewhere.String()+"/32 dev lo")
	address := s.Address("web")
	s.Edit("web", func(v *corev1.Service) { v.Spec.LoadBalancerSourceRanges = []string{"198.51.100.0/24"} })
	packets.Becomes(t, balancerTime, "", func() (string, error) { return s.away.Ask("tcp", packets.OutsideAddress, address+":80") })
	s.served(t, "tcp", elsewhere, address+":80", "node-1", "node-2", "node-3")
	s.Edit("web", func(v *corev1.Service) { v.Spec.LoadBalancerSourceRanges = nil })
	s.served(t, "tcp", packets.OutsideAddress, address+":80", "node-1", "node-2", "node-3")
}

// localPolicy: OVN cannot ask kube-proxy where a pod is. It tries the NodePorts, which
// nodes without a pod do not answer.
func localPolicy(t *testing.T, s *suite) {
	s.Serve("local", map[string]string{testcluster.Annotation + "enable-health-monitor": "true"}, testcluster.TCP(80), testcluster.UDP(53))
	s.Edit("local", func(v *corev1.Service) { v.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal })
	address := s.Address("local")
	s.answer("local", "node-1")
	s.served(t, "tcp", packets.OutsideAddress, address+":80", "node-1")
	s.served(t, "udp", packets.OutsideAddress, address+":53", "node-1")
	s.silence("node-1")
	s.answer("local", "node-2")
	s.served(t, "tcp", packets.OutsideAddress, address+":80", "node-2")
	s.served(t, "udp", packets.OutsideAddress, address+":53", "node-2")
	s.Forget("local")
}

// listenerDrift: nobody touches the Service, and its other port serves on.
func listenerDrift(t *testing.T, s *suite) {
	address := s.Address("web")
	web := s.onlyBalancer(t)
	at := slices.IndexFunc(web.Listeners, func(l tenant.Listener) bool { return l.Protocol == "UDP" })
	if at < 0 {
		t.Fatalf("got listeners %+v, want one for UDP", web.Listeners)
	}
	watched, stop := context.WithCancel(t.Context())
	lost := make(chan []string, 1)
	go func() { lost <- s.watch(watched, address+":80") }()
	if err := s.cloud.DeleteListener(t.Context(), web.Listeners[at].ID); err != nil {
		t.Fatal(err)
	}
	packets.Becomes(t, packets.Soon, "", func() (string, error) { return s.away.Ask("udp", packets.OutsideAddress, address+":53") })
	begun := time.Now()
	s.served(t, "udp", packets.OutsideAddress, address+":53", "node-1", "node-2", "node-3")
	t.Logf("UDP is back after %.0f s", time.Since(begun).Seconds())
	stop()
	if failed := <-lost; len(failed) > 0 {
		t.Errorf("%d requests over TCP were not answered: %s", len(failed), strings.Join(failed, "\n"))
	}
}

// onlyBalancer is the one load balancer of the network, with what is in it.
func (s *suite) onlyBalancer(t *testing.T) tenant.Balancer {
	t.Helper()
	all, err := s.cloud.Balancers(t.Context(), s.cloud.Net.ID)
	if err != nil || len(all) != 1 {
		t.Fatalf("got load balancers %+v (%v), want one", all, err)
	}
	if err := s.cloud.ReadBalancer(t.Context(), &all[0]); err != nil {
		t.Fatal(err)
	}
	return all[0]
}

// inError: Octavia's database alone can say so. What OVN forwards does not end with it.
func inError(t *testing.T, s *suite) {
	address, old := s.Address("web"), s.onlyBalancer(t)
	setInDatabase(t, old.ID, "provisioning_status = 'ERROR', operating_status = 'OFFLINE'")
	s.touch("web")
	s.untilReplaced(old)
	s.served(t, "tcp", packets.OutsideAddress, address+":80", "node-1", "node-2", "node-3")
	s.served(t, "udp", packets.OutsideAddress, address+":53", "node-1", "node-2", "node-3")
}

// setInDatabase writes columns of a load balancer, which the API does not allow.
func setInDatabase(t *testing.T, id, columns string) {
	t.Helper()
	client := exec.CommandContext(t.Context(), "chroot", os.Getenv("UNDERLAY_OPENSTACK_ROOT"), "/usr/bin/mariadb", "--no-defaults", "-uroot",
		"-S", "/srv/underlay/run/mysqld.sock", "octavia", "-e", "UPDATE load_balancer SET "+columns+" WHERE id = '"+id+"'")
	if out, err := client.CombinedOutput(); err != nil {
		t.Fatalf("write into Octavia's database: %v\n%s", err, out)
	}
}

func deletedByHand(t *testing.T, s *suite) {
	address := s.Address("web")
	if err := s.cloud.RemoveBalancers(t.Context(), s.cloud.Net.ID); err != nil {
		t.Fatal(err)
	}
	packets.Becomes(t, packets.Soon, "", func() (string, error) { return s.away.Ask("tcp", packets.OutsideAddress, address+":80") })
	s.touch("web")
	s.served(t, "tcp", packets.OutsideAddress, address+":80", "node-1", "node-2", "node-3")
}

// touch has the controller look at a Service at once, and not when it next looks for drift.
func (s *suite) touch(service string) {
	s.Edit(service, func(v *corev1.Service) { metav1.SetMetaDataAnnotation(&v.ObjectMeta, "touched", time.Now().String()) })
}

func nodeShutOff(t *testing.T, s *suite) {
	address, member := s.Address("web"), s.Member("node-3")
	must(t, s.cloud.SetPower(t.Context(), member.ServerID, false))
	must(t, member.Node.Shutdown(t.Context()))
	begun := time.Now()
	s.served(t, "tcp", packets.OutsideAddress, address+":80", "node-1", "node-2")
	s.served(t, "udp", packets.OutsideAddress, address+":53", "node-1", "node-2")
	t.Logf("the node gets no requests %.0f s after it became NotReady", time.Since(begun).Seconds())

	must(t, s.cloud.SetPower(t.Context(), member.ServerID, true))
	restarted, err := kube.JoinNode(t.Context(), s.Client, member.Node.Spec)
	must(t, err)
	member.Node = restarted
	begun = time.Now()
	s.served(t, "tcp", packets.OutsideAddress, address+":80", "node-1", "node-2", "node-3")
	t.Logf("it gets requests again after %.0f s", time.Since(begun).Seconds())
}

func nodeLeaves(t *testing.T, s *suite) {
	address := s.Address("web")
	s.Remove("node-3")
	delete(s.nodes, "node-3")
	s.served(t, "tcp", packets.OutsideAddress, address+":80", "node-1", "node-2")
	s.served(t, "udp", packets.OutsideAddress, address+":53", "node-1", "node-2")
	s.Settled(settleTime)
	s.Forget("web")
	left, err := s.cloud.Balancers(t.Context(), s.cloud.Net.ID)
	if err != nil || len(left) > 0 {
		t.Errorf("left load balancers: %+v (%v)", left, err)
	}
	floating, err := s.cloud.FloatingIPs(t.Context(), s.cloud.Net.RouterID)
	if err != nil || len(floating) > 0 {
		t.Errorf("left floating IPs: %+v (%v)", floating, err)
	}
}

// takeOver: what openstack-cloud-controller-manager has made with lb-provider=ovn is
// neither recreated nor interrupted.
func takeOver(t *testing.T, s *suite) {
	s.stopControllers(t)
	s.Serve("peer", nil, testcluster.TCP(80))
	s.answer("peer", "node-1", "node-2")
	before, address := s.layout(t, "peer", "ovn", "SOURCE_IP_PORT")
	s.served(t, "tcp", packets.OutsideAddress, address+":80", "node-1", "node-2")

	watched, stop := context.WithCancel(t.Context())
	lost := make(chan []string, 1)
	go func() { lost <- s.watch(watched, address+":80") }()
	s.Lead()
	if got := s.Address("peer"); got != address {
		t.Errorf("address: got %s, want %s as before", got, address)
	}
	s.UntilEnsured("peer", 0)
	s.served(t, "tcp", packets.OutsideAddress, address+":80", "node-1", "node-2")
	stop()
	if failed := <-lost; len(failed) > 0 {
		t.Errorf("%d requests were not answered: %s", len(failed), strings.Join(failed, "\n"))
	}
	after := before
	if err := s.cloud.ReadBalancer(t.Context(), &after); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(before, after); diff != "" {
		t.Errorf("-before +after:\n%s", diff)
	}
	s.Forget("peer")
}

func (s *suite) stopControllers(t *testing.T) {
	t.Helper()
	for _, c := range s.Controllers() {
		if err := c.Stop(sandbox.StopGrace); err != nil {
			t.Fatal(err)
		}
	}
}

// watch asks until the context ends, and gives what was not answered.
func (s *suite) watch(ctx context.Context, to string) (lost []string) {
	for ctx.Err() == nil {
		if _, err := s.away.Ask("tcp", packets.OutsideAddress, to); err != nil {
			lost = append(lost, time.Now().Format(time.TimeOnly)+" "+err.Error())
		}
		time.Sleep(100 * time.Millisecond)
	}
	return lost
}

// layout makes what kubernetes/cloud-provider-openstack makes for a Service with port 80,
// with its floating IP.
func (s *suite) layout(t *testing.T, service, provider, method string) (tenant.Balancer, string) {
	t.Helper()
	name := "kube_service_kubernetes_default_" + service
	nodePort := s.Service(service).Spec.Ports[0].NodePort
	rule := tenant.Rule{
		GroupID: s.cloud.Group, Direction: "ingress", EtherType: "IPv4", Protocol: "tcp",
		PortMin: int(nodePort), PortMax: int(nodePort), RemoteCIDR: "0.0.0.0/0",
	}
	if err := s.cloud.AddRule(t.Context(), rule); err != nil { // its operator has done so
		t.Fatal(err)
	}
	type object = map[string]any
	ports, err := s.cloud.Ports(t.Context(), s.cloud.Net.ID)
	if err != nil {
		t.Fatal(err)
	}
	var members []object
	for node := range s.nodes {
		for _, port := range ports {
			if port.ID == s.Member(node).PortID {
				members = append(members, object{
					"name": node, "address": port.FixedIPs[0].Address, "protocol_port": nodePort, "subnet_id": s.cloud.Net.SubnetID,
				})
			}
		}
	}
	created, err := s.cloud.MakeBalancer(t.Context(), object{
		"name": name, "description": "Kubernetes external service default/" + service + " from cluster kubernetes", "provider": provider,
		"vip_subnet_id": s.cloud.Net.SubnetID, "tags": []string{name}, "listeners": []object{{
			"name": "listener_0_" + name, "protocol": "TCP", "protocol_port": 80, "tags": []string{name},
			"default_pool": object{"name": "pool_0_" + name, "protocol": "TCP", "lb_algorithm": method, "members": members},
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	floating, err := s.cloud.MakeFloatingIP(t.Context(), s.cloud.External, created.PortID,
		"Floating IP for Kubernetes external service default/"+service+" from cluster kubernetes")
	if err != nil {
		t.Fatal(err)
	}
	return created, floating.Address
}
