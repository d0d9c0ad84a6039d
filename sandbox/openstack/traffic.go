package openstack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// Traffic configures how load balancers forward traffic, for demos in which a Service must respond.
// It is a plain proxy for TCP and UDP: it supports members with their states and weights of 0,
// SOURCE_IP and allowed CIDRs, but neither HTTP headers nor the PROXY protocol nor TLS, so
// TERMINATED_HTTPS is not forwarded.
type Traffic struct {
	// Listen returns the address and port on this machine for a listener, e.g. "127.0.0.1:18080";
	// "" leaves it out. It may be called often. Port 0 is any free one, which the listener then keeps.
	Listen func(LoadBalancerState, ListenerState) string
	// Listening is called with the address of a listener when it first takes traffic there. May be nil.
	Listening func(LoadBalancerState, ListenerState, string)
	// Member returns where a member can be reached from here; nil uses its own address and port.
	Member func(MemberState) string
	// Report is called with errors to listen; nil ignores them.
	Report func(error)
}

// trafficSyncInterval is how often the listeners are compared with what there should be.
const trafficSyncInterval = 100 * time.Millisecond

// ProxyTraffic carries the traffic of every load balancer until the context
// ends. It is for a cloud in real time only: it opens sockets.
func (c *Cloud) ProxyTraffic(ctx context.Context, t Traffic) {
	p := &trafficProxy{cloud: c, Traffic: t, open: map[trafficKey]io.Closer{}, bound: map[trafficKey]string{}}
	defer p.close()
	ticker := time.NewTicker(trafficSyncInterval)
	defer ticker.Stop()
	for {
		p.follow(ctx)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// trafficKey is one socket: of which listener, over what and where.
type trafficKey struct{ balancer, listener, network, address string }

// servedListener is a listener with its load balancer.
type servedListener struct {
	balancer LoadBalancerState
	listener ListenerState
}

type trafficProxy struct {
	Traffic
	cloud *Cloud
	open  map[trafficKey]io.Closer
	bound map[trafficKey]string // the addresses of sockets, of closed ones too
	turn  atomic.Uint64
	work  sync.WaitGroup
}

// follow opens and closes sockets so that they are what the listeners are.
func (p *trafficProxy) follow(ctx context.Context) {
	wanted := p.wanted()
	for key, socket := range p.open {
		if _, stays := wanted[key]; !stays {
			_ = socket.Close()
			delete(p.open, key)
		}
	}
	for key, served := range wanted {
		if p.open[key] != nil {
			continue
		}
		socket, address, err := p.listen(ctx, key)
		if err != nil {
			p.report(fmt.Errorf("listen at %s for listener %s: %w", key.address, key.listener, err))
			continue
		}
		if p.bound[key] == "" && p.Listening != nil {
			p.Listening(served.balancer, served.listener, address.String())
		}
		p.open[key], p.bound[key] = socket, address.String()
	}
}

// wanted are the sockets that the listeners of now need.
func (p *trafficProxy) wanted() map[trafficKey]servedListener {
	wanted := map[trafficKey]servedListener{}
	for _, b := range p.cloud.LoadBalancers() {
		for _, l := range p.cloud.ServedLoadBalancer(b.ID).Listeners {
			network := map[string]string{"TCP": "tcp", "UDP": "udp"}[lbL4[l.Protocol]]
			if network == "" || l.Protocol == "TERMINATED_HTTPS" || l.OperatingStatus != lbOnline || !b.AdminStateUp {
				continue
			}
			if at := p.Listen(b, l); at != "" {
				wanted[trafficKey{b.ID, l.ID, network, at}] = servedListener{b, l}
			}
		}
	}
	return wanted
}

func (p *trafficProxy) report(err error) {
	if p.Report != nil {
		p.Report(err)
	}
}

func (p *trafficProxy) listen(ctx context.Context, key trafficKey) (io.Closer, net.Addr, error) {
	address := cmp.Or(p.bound[key], key.address)
	var config net.ListenConfig
	if key.network == "udp" {
		socket, err := config.ListenPacket(ctx, key.network, address)
		if err != nil {
			return nil, nil, err
		}
		p.work.Go(func() { p.serveUDP(ctx, key, socket) })
		return socket, socket.LocalAddr(), nil
	}
	socket, err := config.Listen(ctx, key.network, address)
	if err != nil {
		return nil, nil, err
	}
	p.work.Go(func() { p.serveTCP(ctx, key, socket) })
	return socket, socket.Addr(), nil
}

// close ends everything and waits for it.
func (p *trafficProxy) close() {
	for _, socket := range p.open {
		_ = socket.Close()
	}
	p.work.Wait()
}

var errNoMember = errors.New("no member serves")

// choose takes the member for a client: the next one, or with SOURCE_IP always
// the same one.
func (p *trafficProxy) choose(key trafficKey, client netip.Addr) (string, error) {
	b := p.cloud.ServedLoadBalancer(key.balancer)
	at := slices.IndexFunc(b.Listeners, func(l ListenerState) bool { return l.ID == key.listener })
	if at < 0 || !allowed(b.Listeners[at], client) {
		return "", errNoMember
	}
	pool := slices.IndexFunc(b.Pools, func(v PoolState) bool { return v.ID == b.Listeners[at].DefaultPoolID })
	if pool < 0 {
		return "", errNoMember
	}
	serving := slices.DeleteFunc(slices.Clone(b.Pools[pool].Members), func(m MemberState) bool {
		return m.Weight == 0 || m.OperatingStatus != lbOnline && m.OperatingStatus != lbNoMonitor
	})
	if len(serving) == 0 {
		return "", errNoMember
	}
	turn := p.turn.Add(1)
	if v := b.Pools[pool]; v.Algorithm == "SOURCE_IP" || v.Persistence == "SOURCE_IP" {
		hash := fnv.New64a()
		_, _ = hash.Write(client.AsSlice()) // it never fails
		turn = hash.Sum64()
	}
	m := serving[turn%uint64(len(serving))]
	if p.Member != nil {
		return p.Member(m), nil
	}
	return net.JoinHostPort(m.Address, strconv.Itoa(m.Port)), nil
}

func allowed(l ListenerState, client netip.Addr) bool {
	return len(l.AllowedCIDRs) == 0 || slices.ContainsFunc(l.AllowedCIDRs, func(text string) bool {
		prefix, err := netip.ParsePrefix(text)
		return err == nil && prefix.Contains(client)
	})
}

// addressOf is the address of a client.
func addressOf(a net.Addr) netip.Addr {
	at, err := netip.ParseAddrPort(a.String())
	if err != nil {
		return netip.Addr{}
	}
	return at.Addr().Unmap()
}
