package simulate

import (
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"

	simulator "underlay/sandbox/openstack"
)

// NewestOctavia is the minor number of the newest API version that is simulated.
const NewestOctavia = 30

// checkBalancers validates the options of Octavia and reports each result through the given function.
func (o *Options) checkBalancers(check func(ok bool, format string, args ...any)) {
	digits, isVersion2 := strings.CutPrefix(o.OctaviaVersion, "2.")
	minor, err := strconv.Atoi(digits)
	knownMinor := err == nil && minor >= 0 && minor <= NewestOctavia
	check(o.OctaviaVersion == "" || isVersion2 && knownMinor,
		"--octavia-version: %q is not one of 2.0 to 2.%d", o.OctaviaVersion, NewestOctavia)
	check(o.BalancerCreate >= 0 && o.BalancerUpdate >= 0, "--load-balancer-create and --load-balancer-update: must be 0 or more")
}

func (o *Options) balancerPace() simulator.LoadBalancerPace {
	return simulator.LoadBalancerPace{Create: o.BalancerCreate, Update: o.BalancerUpdate, Delete: o.BalancerUpdate}
}

// proxyTraffic carries the traffic of all load balancers until the context ends, and
// prints where each listener can be reached.
func (o *Options) proxyTraffic(ctx context.Context, out io.Writer, cloud *simulator.Cloud) {
	if !o.Traffic {
		<-ctx.Done()
		return
	}
	d := listenerAddresses{out: out, at: map[string]string{}}
	cloud.ProxyTraffic(ctx, simulator.Traffic{
		Listen: func(b simulator.LoadBalancerState, l simulator.ListenerState) string { return d.of(ctx, b, l) },
		Report: func(err error) { d.say("Traffic: %v", err) },
	})
}

// listenerAddresses are the addresses at which listeners are reached, by their ids.
type listenerAddresses struct {
	mu  sync.Mutex
	out io.Writer
	at  map[string]string
}

func (d *listenerAddresses) of(ctx context.Context, b simulator.LoadBalancerState, l simulator.ListenerState) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if at, known := d.at[l.ID]; known {
		return at
	}
	at, err := freeAddress(ctx, l.Protocol == "UDP")
	if err != nil {
		_, _ = fmt.Fprintf(d.out, "Traffic: no address for listener %s: %v\n", l.ID, err)
	} else {
		_, _ = fmt.Fprintf(d.out, "Traffic: %s %s/%d of %s is at %s\n", b.VIPAddress, l.Protocol, l.Port, b.Name, at)
	}
	d.at[l.ID] = at
	return at
}

func (d *listenerAddresses) say(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, _ = fmt.Fprintf(d.out, format+"\n", args...)
}

// freeAddress returns an unused local address.
func freeAddress(ctx context.Context, udp bool) (string, error) {
	var config net.ListenConfig
	if udp {
		socket, err := config.ListenPacket(ctx, "udp", "127.0.0.1:0")
		if err != nil {
			return "", err
		}
		return socket.LocalAddr().String(), socket.Close()
	}
	socket, err := config.Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return socket.Addr().String(), socket.Close()
}
