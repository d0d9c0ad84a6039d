package cluster

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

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
	addresses map[string]string // addresses of listeners, by their ids
	pods      map[string]string // addresses of web servers, by those of members
	servers   []*http.Server
}

// ProxyTraffic makes the load balancers of the simulated cloud forward traffic until Close.
func (cl *Cluster) ProxyTraffic(ctx context.Context) {
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	t := &traffic{cluster: cl, stop: stop, addresses: map[string]string{}, pods: map[string]string{}}
	cl.mu.Lock()
	cl.traffic = t
	cl.mu.Unlock()
	t.work.Go(func() {
		cl.Cloud.ProxyTraffic(ctx, simulator.Traffic{
			Listen: func(_ simulator.LoadBalancerState, l simulator.ListenerState) string {
				return t.localAddress(ctx, l.ID)
			},
			Member: func(m simulator.MemberState) string { return t.pod(ctx, m.Address) },
		})
	})
}

// LocalAddress returns where a listener of the simulated cloud can be reached on this machine, or
// "".
func (cl *Cluster) LocalAddress(listenerID string) string {
	cl.mu.Lock()
	t := cl.traffic
	cl.mu.Unlock()
	if t == nil {
		return ""
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.addresses[listenerID]
}

func (t *traffic) localAddress(ctx context.Context, id string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.addresses[id] == "" {
		ports, err := kube.FreePorts(ctx, 1)
		if err != nil {
			return "" // it is asked again soon
		}
		t.addresses[id] = fmt.Sprintf("127.0.0.1:%d", ports[0])
	}
	return t.addresses[id]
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
