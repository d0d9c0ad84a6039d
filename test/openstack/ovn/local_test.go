//go:build linux

package ovn_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	"underlay/internal/testing/kubetest"
	"underlay/test/internal/packets"
	"underlay/test/internal/testcluster"
)

// The Services of TestOVN_LocalPolicy. Only the first has an EndpointSlice, so all nodes are members of the others.
const (
	followsPods = "follows-pods"
	unmonitored = "unmonitored"
	monitored   = "monitored"
)

const monitorAnnotation = testcluster.Annotation + "enable-health-monitor"

// TestOVN_LocalPolicy has one pod on three nodes. It checks that a Service with externalTrafficPolicy: Local and default
// settings answers every connection, and reports what it loses when the pod moves, compared with a health monitor.
func TestOVN_LocalPolicy(t *testing.T) {
	l := &localLab{suite: newSuite(t, openCloud(t), packets.PodsCIDR), t: t, addresses: map[string]string{}}
	l.Lead()
	l.join(t, 1, 3)
	for _, node := range l.nodes {
		node.Shell(t, "nft add table inet proxy; nft add chain inet proxy nodeports '{ type filter hook input priority 0; }'")
	}
	kubetest.Create(t, l.Client.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault), &discovery.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Name: followsPods, Labels: map[string]string{discovery.LabelServiceName: followsPods}},
		AddressType: discovery.AddressTypeIPv4,
		Ports:       []discovery.EndpointPort{{Name: new("tcp-80")}, {Name: new("udp-53"), Protocol: new(corev1.ProtocolUDP)}},
	})
	l.publish("node-1")
	l.create(followsPods, nil)
	l.create(unmonitored, nil)
	l.create(monitored, map[string]string{monitorAnnotation: "true"})
	for _, name := range []string{followsPods, unmonitored, monitored} {
		l.addresses[name] = l.Address(name)
	}
	l.startPod("node-1")
	l.stopPod("node-2")
	l.stopPod("node-3")
	l.untilServedBy("node-1")

	for flow, lost := range l.measure("at rest", 200, func() {}) {
		if flow.service == followsPods && lost > 0 {
			t.Errorf("%v: %d of 200 connections were not answered", flow, lost)
		}
	}
	l.measure("the pod stops, and another is ready on the next node at once", 400, func() {
		l.stopPod("node-1")
		l.startPod("node-2")
		l.publish("node-2")
	})
	l.untilServedBy("node-2")
	l.measure("a rolling update, in which the old pod serves for 15 more seconds", 500, func() {
		l.startPod("node-3")
		l.publish("node-3", "node-2")
		time.Sleep(15 * time.Second)
		l.stopPod("node-2")
		l.publish("node-3")
	})
	l.untilServedBy("node-3")
	l.checkOpenConnection("node-3", "node-1")

	// See the last of the scenarios for what happens if a load balancer is deleted with its monitors.
	ensured := l.Ensured(monitored)
	l.Edit(monitored, func(s *corev1.Service) { delete(s.Annotations, monitorAnnotation) })
	l.UntilEnsured(monitored, ensured)
	for name := range l.addresses {
		l.Forget(name)
	}
}

// localLab does the work of kube-proxy and of the EndpointSlice controller for one application with several Services.
type localLab struct {
	*suite
	t *testing.T
	// addresses has the floating IP of each Service.
	addresses map[string]string
}

func (l *localLab) create(name string, annotations map[string]string) {
	kubetest.Create(l.t, l.Client.CoreV1().Services(metav1.NamespaceDefault), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: annotations},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal,
			Ports: []corev1.ServicePort{testcluster.TCP(80), testcluster.UDP(53)},
		},
	})
}

// publish writes the EndpointSlice: a ready pod on the first node, and a terminating one on each of the others.
func (l *localLab) publish(nodes ...string) {
	kubetest.Update(l.t, l.Client.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault), followsPods, func(s *discovery.EndpointSlice) {
		s.Endpoints = lists.Map(nodes, func(name string) discovery.Endpoint {
			return discovery.Endpoint{
				Addresses: []string{l.nodes[name].Address.String()}, NodeName: &name,
				Conditions: discovery.EndpointConditions{Ready: new(name == nodes[0]), Serving: new(true), Terminating: new(name != nodes[0])},
			}
		})
	})
}

func (l *localLab) startPod(node string) {
	for name := range l.addresses {
		l.answer(name, node)
	}
	l.nodes[node].Shell(l.t, "nft flush chain inet proxy nodeports")
}

// stopPod makes a node drop the packets for its NodePorts, as kube-proxy does on a node without a pod.
func (l *localLab) stopPod(node string) {
	l.nodes[node].Shell(l.t, "nft add rule inet proxy nodeports meta l4proto '{ tcp, udp }' th dport 30000-32767 drop")
	l.silence(node)
}

func (l *localLab) untilServedBy(node string) {
	l.served(l.t, "tcp", packets.OutsideAddress, l.addresses[followsPods]+":80", node)
	l.served(l.t, "udp", packets.OutsideAddress, l.addresses[followsPods]+":53", node)
	l.served(l.t, "tcp", packets.OutsideAddress, l.addresses[monitored]+":80", node)
}

// flow is one port of a Service.
type flow struct{ service, network, port string }

// measure opens ten connections a second to each port of each Service while change runs. It logs and returns how many
// were not answered within packets.Patience.
func (l *localLab) measure(name string, connections int, change func()) map[flow]int {
	var flows []flow
	for _, service := range []string{unmonitored, monitored, followsPods} {
		flows = append(flows, flow{service, "tcp", "80"}, flow{service, "udp", "53"})
	}
	var mu sync.Mutex
	var clients sync.WaitGroup
	defer clients.Wait()
	lost, began := map[flow]int{}, time.Now()
	for i := range connections {
		for _, f := range flows {
			clients.Go(func() {
				time.Sleep(time.Until(began.Add(time.Duration(i) * 100 * time.Millisecond)))
				if _, err := l.away.Ask(f.network, packets.OutsideAddress, net.JoinHostPort(l.addresses[f.service], f.port)); err != nil {
					mu.Lock()
					defer mu.Unlock()
					lost[f]++
				}
			})
		}
	}
	change()
	clients.Wait()
	for _, f := range flows {
		l.t.Logf("%s: %v lost %d of %d", name, f, lost[f], connections)
	}
	return lost
}

// checkOpenConnection checks that a connection to a terminating pod stays open after a ready pod has started on another
// node. OVN cuts it if the member is removed.
func (l *localLab) checkOpenConnection(from, to string) {
	t, ctx := l.t, l.t.Context()
	l.silence(from)
	var listener net.Listener
	must(t, l.nodes[from].Within(func() (err error) {
		listener, err = new(net.ListenConfig).Listen(ctx, "tcp", fmt.Sprintf(":%d", l.Service(followsPods).Spec.Ports[0].NodePort))
		return err
	}))
	var client net.Conn
	must(t, l.away.Within(func() (err error) {
		client, err = (&net.Dialer{Timeout: packets.Soon}).DialContext(ctx, "tcp", l.addresses[followsPods]+":80")
		return err
	}))
	server, err := listener.Accept()
	must(t, err)
	must(t, listener.Close())
	defer func() { _, _ = client.Close(), server.Close() }()
	go func() { _, _ = io.Copy(server, server) }() // it ends when the connection is closed

	l.startPod(to)
	l.publish(to, from)
	l.Until(balancerTime, to+" answers", func(context.Context) bool {
		_, err := l.away.Ask("tcp", packets.OutsideAddress, l.addresses[followsPods]+":80")
		return err == nil
	})
	for i := range 15 {
		time.Sleep(time.Second)
		must(t, client.SetDeadline(time.Now().Add(5*time.Second)))
		_, err := client.Write([]byte{0})
		if err == nil {
			_, err = client.Read(make([]byte, 1))
		}
		if err != nil {
			t.Errorf("the connection to the terminating pod broke after %d s: %v", i+1, err)
			return
		}
	}
}
