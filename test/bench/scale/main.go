// Command scale measures what a large cluster costs: the product's own binary
// between a real Kubernetes and a simulated OpenStack over HTTP, with many
// Services of type LoadBalancer on many nodes. `make bench-scale`.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"underlay/internal/testing/cloudtest"
)

// settings are the flags.
type settings struct {
	services, nodes, ports, joining    int
	memberNodes                        int
	others                             cloudtest.Crowd
	groups, monitors, allowClusterCIDR bool
	rest, create, update, quiet        time.Duration
	controller, profiles               string
	json                               bool
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	var s settings
	flag.IntVar(&s.services, "services", 500, "How many Services of type LoadBalancer.")
	flag.IntVar(&s.nodes, "nodes", 50, "How many nodes.")
	flag.IntVar(&s.joining, "join", 1, "How many nodes join later, and how many then leave. Those in the most pools leave.")
	flag.IntVar(&s.ports, "ports", 2, "How many ports a Service has.")
	flag.IntVar(&s.memberNodes, "max-member-nodes", 25, "How many nodes a pool takes; 0 lifts the limit.")
	flag.BoolVar(&s.groups, "security-groups", false, "Turn manage-security-groups on.")
	flag.BoolVar(&s.monitors, "monitors", false, "Turn create-monitor on.")
	flag.BoolVar(&s.allowClusterCIDR, "allow-cluster-cidr", false, "Turn address-pairs-only and allow-cluster-cidr on.")
	flag.IntVar(&s.others.Ports, "other-ports", 0, "How many ports of others the project has.")
	flag.IntVar(&s.others.Servers, "other-servers", 0, "How many servers of others it has.")
	flag.IntVar(&s.others.Balancers, "other-balancers", 0, "How many load balancers of others it has.")
	flag.IntVar(&s.others.FloatingIPs, "other-floating-ips", 0, "How many floating IPs of others it has.")
	flag.DurationVar(&s.quiet, "quiet", time.Minute, "A phase ends when the cloud has received only the lists of the rest for so long.")
	flag.StringVar(&s.controller, "controller", "", "The controller manager's binary; by default it is built from the source tree.")
	flag.DurationVar(&s.rest, "rest", 10*time.Minute, "How long nothing happens.")
	flag.DurationVar(&s.create, "create", 30*time.Second, "How long the cloud takes for a new load balancer.")
	flag.DurationVar(&s.update, "update", 2*time.Second, "How long the cloud takes to change a load balancer.")
	flag.StringVar(&s.profiles, "profiles", "", "A folder for a profile of the memory after each phase, and of the CPU in its first 30 seconds.")
	flag.BoolVar(&s.json, "json", false, "Write the figures as JSON instead of a table.")
	flag.Parse()
	if s.services < 0 || s.nodes < 2 || s.joining < 1 || s.nodes+s.joining > maxNodes || s.ports < 1 || s.services*s.ports > 2500 || flag.NArg() > 0 {
		return fmt.Errorf("there must be a port, two nodes and a joining node or more, at most %d nodes and 2500 ports in all, and no arguments", maxNodes)
	}
	if s.memberNodes < 0 {
		return errors.New("-max-member-nodes must not be negative")
	}
	dir, err := os.MkdirTemp("", "underlay-scale-")
	if err != nil {
		return err
	}
	phases, err := bench(ctx, s, dir)
	if err != nil {
		return fmt.Errorf("%w (logs are in %s)", err, filepath.Join(dir, "log"))
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if s.json {
		encoder := json.NewEncoder(os.Stdout)
		encoder.SetIndent("", "  ")
		return encoder.Encode(phases)
	}
	_, err = os.Stdout.WriteString(table(phases))
	return err
}

// bench lives through all phases.
func bench(ctx context.Context, s settings, dir string) (phases []phase, err error) {
	w, err := open(ctx, s, dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.Close(ctx)) }()
	join, leave := "a node joins", "a node leaves"
	if s.joining > 1 {
		join, leave = fmt.Sprintf("%d nodes join", s.joining), fmt.Sprintf("%d nodes leave", s.joining)
	}
	for _, part := range []struct {
		name          string
		run           func(context.Context) error
		needsServices bool
	}{
		{fmt.Sprintf("%d nodes start", s.nodes), w.initialize, false},
		{fmt.Sprintf("%d Services are made", s.services), w.serveAll, true},
		{"the process restarts", w.restart, true},
		{fmt.Sprintf("%s at rest", s.rest), w.rest, false},
		{join, w.join, false},
		{leave, w.leave, false},
		{"a Service is deleted", w.deleteService, true},
	} {
		if part.needsServices && s.services == 0 {
			continue
		}
		done, err := w.measure(ctx, part.name, part.run)
		if err != nil {
			return phases, fmt.Errorf("%s: %w", part.name, err)
		}
		phases = append(phases, done)
	}
	return phases, nil
}
