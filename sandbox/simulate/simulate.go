// Package simulate is `underlay simulate`: it serves a simulated OpenStack on a port, with seeded objects and faults.
package simulate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"underlay/cli/report"
	simulator "underlay/sandbox/openstack"
)

// stopGrace is how long calls in progress may take after Ctrl-C.
const stopGrace = 3 * time.Second

// Options are the flags of `underlay simulate`, whose help describes them.
type Options struct {
	// Listen is the address. WriteConfig is a folder for cloud.conf and clouds.yaml, which are else printed.
	Listen, WriteConfig string
	Name, Region        string
	// Seed is "demo", with so many Servers, or "empty".
	Seed     string
	Servers  int
	TokenTTL time.Duration

	// Neutron's extensions and limits.
	AtomicRoutes, AddressPairs, PortSecurity bool
	MaxRoutes, RouteQuota                    int

	OctaviaVersion                 string
	BalancerCreate, BalancerUpdate time.Duration
	// Traffic has the load balancers forward packets.
	Traffic bool
	// VolumeDevices is a folder for volumes that are block devices.
	VolumeDevices string

	// Latency is "none" or "real". RateLimit is in calls per second. Faults are MATCH:WHAT[:KEY=VALUE...].
	Latency   string
	RateLimit int
	Faults    []string
}

// Defaults returns the options of a simulation without flags.
func Defaults() Options {
	pace := simulator.DefaultLoadBalancerPace()
	return Options{
		Listen: "127.0.0.1:5000", Name: "simulator", Region: "RegionOne", Seed: "demo", Servers: 3, TokenTTL: time.Hour, Latency: "none",
		AtomicRoutes: true, AddressPairs: true, PortSecurity: true, MaxRoutes: 30,
		OctaviaVersion: fmt.Sprintf("2.%d", NewestOctavia), BalancerCreate: pace.Create, BalancerUpdate: pace.Update,
	}
}

// Run prints how to use the cloud, and serves it until the context ends. The error has the exit code, for
// report.ExitCode: 2 for invalid options.
func Run(ctx context.Context, o Options, out io.Writer) error {
	cloud, routerID, err := o.cloud()
	if err != nil {
		return &report.ExitError{Code: 2, Err: err}
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", o.Listen)
	if err != nil {
		return fmt.Errorf("listen on %s (--listen 127.0.0.1:0 takes any free port): %w", o.Listen, err)
	}
	devices, err := o.openDevices(out, cloud)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	intro := usageText{cloud: cloud, name: o.Name, routerID: routerID, url: reachableURL(listener.Addr()), devices: devices}
	if err := intro.print(out, o.WriteConfig); err != nil {
		return errors.Join(err, listener.Close(), devices.close())
	}
	ctx, stop := context.WithCancel(ctx)
	var carrying sync.WaitGroup
	carrying.Go(func() { o.proxyTraffic(ctx, out, cloud) })
	carrying.Go(func() { devices.run(ctx) })
	err = serveUntil(ctx, out, listener, cloud)
	stop()
	carrying.Wait()
	return errors.Join(err, devices.close())
}

// cloud returns the cloud for the flags. routerID is that of the demo seed.
func (o *Options) cloud() (cloud *simulator.Cloud, routerID string, err error) {
	faults, problems := parseFaults(o.Faults)
	check := func(ok bool, format string, args ...any) {
		if !ok {
			problems = append(problems, fmt.Errorf(format, args...))
		}
	}
	profile, known := latencyProfiles[o.Latency]
	check(known, "--latency: %q is neither none nor real", o.Latency)
	check(o.Seed == "demo" || o.Seed == "empty", "--seed: %q is neither demo nor empty", o.Seed)
	check(o.Servers >= 0 && o.Servers <= maxSeedServers, "--servers: must be 0 to %d", maxSeedServers)
	check(o.MaxRoutes > 0, "--max-routes: must be 1 or more")
	check(o.RouteQuota >= 0, "--route-quota: must be 0 (none) or more")
	check(o.RateLimit >= 0, "--rate-limit: must be 0 (no limit) or more")
	check(o.TokenTTL > 0, "--token-ttl: must be more than 0")
	check(o.Name != "" && o.Region != "", "--name and --region: must not be empty")
	o.checkBalancers(check)
	if err := errors.Join(problems...); err != nil {
		return nil, "", err
	}
	cloud = simulator.New(simulator.Options{
		Name: o.Name, Region: o.Region, AtomicRoutes: &o.AtomicRoutes, AddressPairs: &o.AddressPairs, PortSecurity: &o.PortSecurity,
		MaxRoutes: o.MaxRoutes, RouterRouteQuota: o.RouteQuota, TokenTTL: o.TokenTTL,
		OctaviaVersion: o.OctaviaVersion,
	})
	if o.Seed == "demo" {
		routerID = o.seedDemo(cloud)
	}
	cloud.SetLatency(profile)
	cloud.SetRateLimit(o.RateLimit)
	cloud.SetLoadBalancerPace(o.balancerPace())
	for _, fault := range faults {
		cloud.AddFault(fault)
	}
	return cloud, routerID, nil
}

// serveUntil serves until the context ends, then lets calls in progress finish. Requests that may never complete, such
// as those of the live page or a hanging call, are ended immediately.
func serveUntil(ctx context.Context, out io.Writer, listener net.Listener, handler http.Handler) error {
	waiting, sendAway := context.WithCancel(context.WithoutCancel(ctx))
	defer sendAway()
	server := &http.Server{
		Handler: handler, ReadHeaderTimeout: 10 * time.Second,
		BaseContext: func(net.Listener) context.Context { return waiting },
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(listener) }()
	select {
	case err := <-ended:
		return fmt.Errorf("serve the simulated cloud: %w", err)
	case <-ctx.Done():
	}
	sendAway()
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopGrace)
	defer cancel()
	if err := server.Shutdown(grace); err != nil {
		_ = server.Close() // the grace is over
	}
	if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the simulated cloud: %w", err)
	}
	_, err := fmt.Fprintln(out, "Stopped.")
	return err
}

// reachableURL is the base URL for clients on this machine.
func reachableURL(at net.Addr) string {
	host, port, err := net.SplitHostPort(at.String())
	if err != nil {
		return "http://" + at.String()
	}
	switch ip := net.ParseIP(host); {
	case ip == nil || !ip.IsUnspecified():
	case ip.To4() != nil:
		host = "127.0.0.1"
	default:
		host = "localhost" // an IPv6 wildcard takes both families
	}
	return "http://" + net.JoinHostPort(host, port)
}
