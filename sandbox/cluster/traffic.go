package cluster

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"underlay/internal/lists"
	kube "underlay/sandbox/kubernetes"
	simulator "underlay/sandbox/openstack"
)

// traffic makes the load balancers of the simulated cloud forward traffic: each listener has an
// address on this machine, and each member a web server that responds with the name of its node.
type traffic struct {
	cluster *Cluster
	stop    context.CancelFunc
	work    sync.WaitGroup

	mu        sync.Mutex
	addresses map[endpoint]string // addresses on this machine
	pods      map[string]string   // addresses of web servers, by those of members
	servers   []*http.Server
}

// endpoint is where clients in the cloud reach a listener. A load balancer that is recreated or replaced has the same
// endpoints, and therefore the same addresses on this machine.
type endpoint struct {
	networkID, address string
	protocol           string
	port               int
}

// endpointOf prefers the floating IP to the VIP.
func (t *traffic) endpointOf(b simulator.LoadBalancerState, l simulator.ListenerState) endpoint {
	for _, ip := range t.cluster.Cloud.FloatingIPs() {
		if ip.PortID == b.VIPPortID {
			return endpoint{ip.NetworkID, ip.Address, l.Protocol, l.Port}
		}
	}
	return endpoint{b.VIPNetworkID, b.VIPAddress, l.Protocol, l.Port}
}

// ProxyTraffic makes the load balancers of the simulated cloud forward traffic until Close.
func (cl *Cluster) ProxyTraffic(ctx context.Context) {
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	t := &traffic{cluster: cl, stop: stop, addresses: map[endpoint]string{}, pods: map[string]string{}}
	cl.mu.Lock()
	cl.traffic = t
	cl.mu.Unlock()
	t.work.Go(func() {
		cl.Cloud.ProxyTraffic(ctx, simulator.Traffic{
			Listen: func(b simulator.LoadBalancerState, l simulator.ListenerState) string {
				return t.localAddress(ctx, t.endpointOf(b, l))
			},
			Member: func(m simulator.MemberState) string { return t.pod(ctx, m.Address) },
		})
	})
}

// LocalAddress returns where a listener of the simulated cloud can be reached on this machine, or
// "". The address depends only on the listener's port and on the floating IP or, without one, the VIP.
func (cl *Cluster) LocalAddress(listenerID string) string {
	cl.mu.Lock()
	t := cl.traffic
	cl.mu.Unlock()
	if t == nil {
		return ""
	}
	for _, b := range cl.Cloud.LoadBalancers() {
		if l := lists.First(b.Listeners, func(l simulator.ListenerState) bool { return l.ID == listenerID }); l != nil {
			at := t.endpointOf(b, *l)
			t.mu.Lock()
			defer t.mu.Unlock()
			return t.addresses[at]
		}
	}
	return ""
}

func (t *traffic) localAddress(ctx context.Context, at endpoint) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.addresses[at] == "" {
		ports, err := kube.FreePorts(ctx, 1)
		if err != nil {
			return "" // it is asked again soon
		}
		t.addresses[at] = fmt.Sprintf("127.0.0.1:%d", ports[0])
	}
	return t.addresses[at]
}

// pod returns the address of the web server behind a member. It is started for the first request.
func (t *traffic) pod(ctx context.Context, member string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pods[member] != "" {
		return t.pods[member]
	}
	listener, err := kube.Listen(ctx, "127.0.0.1:0")
	if err != nil {
		return "" // the visitor is turned away
	}
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, "Hello from %s\n", t.cluster.NodeAt(member))
	})}
	server.SetKeepAlivesEnabled(false) // every visit is a new choice of the load balancer
	t.servers = append(t.servers, server)
	t.pods[member] = listener.Addr().String()
	t.work.Go(func() { _ = server.Serve(listener) }) // it ends with close, and with nothing else
	return t.pods[member]
}

func (t *traffic) close() {
	t.stop()
	t.mu.Lock()
	for _, server := range t.servers {
		_ = server.Close()
	}
	t.mu.Unlock()
	t.work.Wait()
}

// NodeAt is the name of the machine that has an address in the simulated cloud,
// or had it last; "" for none.
func (cl *Cluster) NodeAt(address string) string {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	for _, member := range cl.members {
		for _, fixed := range cl.Cloud.Port(member.PortID).FixedIPs {
			cl.machines[fixed.Address] = member.Name
		}
	}
	return cl.machines[address]
}
