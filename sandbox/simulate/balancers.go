package simulate

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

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
	cloud.ProxyTraffic(ctx, simulator.Traffic{
		Listen: func(simulator.LoadBalancerState, simulator.ListenerState) string { return "127.0.0.1:0" },
		Listening: func(b simulator.LoadBalancerState, l simulator.ListenerState, address string) {
			_, _ = fmt.Fprintf(out, "Traffic: %s %s/%d of %s is at %s\n", b.VIPAddress, l.Protocol, l.Port, b.Name, address)
		},
		Report: func(err error) { _, _ = fmt.Fprintf(out, "Traffic: %v\n", err) },
	})
}
