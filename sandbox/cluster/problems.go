package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"underlay/sandbox/pace"
)

// Problems returns the differences from the desired state: every machine is a ready node with
// routes for its pods, and nothing is left of deleted ones. families is the number of pod CIDRs of
// each node.
func (o Observation) Problems(families int) []string {
	var problems []string
	say := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	wanted := map[Route]bool{}
	for _, node := range o.Nodes {
		if !node.Booted {
			say("%s: its server was deleted, but its Node still exists", node.Name)
			continue
		}
		for _, problem := range node.problems(families) {
			say("%s: %s", node.Name, problem)
		}
		for _, cidr := range node.PodCIDRs {
			hop := node.addressFor(cidr)
			if hop == "" {
				say("%s: no address of the family of %s", node.Name, cidr)
				continue
			}
			wanted[Route{Destination: cidr, NextHop: hop, Node: node.Name, Ours: true}] = true
			if !slices.Contains(node.Pairs, cidr) {
				say("%s: its port has no allowed address pair %s", node.Name, cidr)
			}
		}
		for _, pair := range node.Pairs {
			if !slices.Contains(node.PodCIDRs, pair) {
				say("%s: its port has the allowed address pair %s, which is not its pod CIDR", node.Name, pair)
			}
		}
	}
	return append(problems, o.routeProblems(wanted)...)
}

func (o Observation) routeProblems(wanted map[Route]bool) []string {
	var problems []string
	for _, route := range o.Routes {
		if route.Ours && !wanted[route] {
			problems = append(problems, fmt.Sprintf("router: route %s via %s belongs to no node", route.Destination, route.NextHop))
		}
		delete(wanted, route)
	}
	for _, route := range o.Foreign {
		if !slices.Contains(o.Routes, route) {
			problems = append(problems, fmt.Sprintf("router: the foreign route %s via %s was removed", route.Destination, route.NextHop))
		}
	}
	var missing []string
	for route := range wanted {
		missing = append(missing, fmt.Sprintf("router: no route %s via %s for %s", route.Destination, route.NextHop, route.Node))
	}
	slices.Sort(missing)
	return append(problems, missing...)
}

// problems of the Node itself.
func (n Node) problems(families int) []string {
	if !n.Registered {
		return []string{"has no Node"}
	}
	var problems []string
	check := func(good bool, problem string) {
		if !good {
			problems = append(problems, problem)
		}
	}
	check(n.Initialized, "not initialized: it has the uninitialized taint")
	check(strings.HasSuffix(n.ProviderID, "/"+n.ServerID), fmt.Sprintf("provider ID %q is not that of server %s", n.ProviderID, n.ServerID))
	check(len(n.PodCIDRs) == families, fmt.Sprintf("has %d pod CIDRs, not %d", len(n.PodCIDRs), families))
	check(sameSet(n.InternalIPs, n.ServerAddresses), fmt.Sprintf("addresses %v are not the server's %v", n.InternalIPs, n.ServerAddresses))
	check(n.Ready, "not ready")
	check(n.NetworkAvailable, "its network is not available")
	return problems
}

// addressFor is the server's address of the CIDR's family: the legal next hop.
func (n Node) addressFor(cidr string) string {
	prefix, err := netip.ParsePrefix(cidr)
	if err != nil {
		return ""
	}
	for _, text := range n.ServerAddresses {
		if address, err := netip.ParseAddr(text); err == nil && address.Is4() == prefix.Addr().Is4() {
			return text
		}
	}
	return ""
}

func sameSet(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// ComparePrefixes orders prefixes by family and number; what is no prefix, as text.
func ComparePrefixes(a, b string) int {
	left, leftErr := netip.ParsePrefix(a)
	right, rightErr := netip.ParsePrefix(b)
	if leftErr != nil || rightErr != nil {
		return strings.Compare(a, b)
	}
	return left.Compare(right)
}

// Settle waits until there are no problems. seen, which may be nil, is called with every
// observation. If the context ends first, the error lists the remaining problems.
func (cl *Cluster) Settle(ctx context.Context, seen func(Observation)) error {
	var problems []string // as last seen: the time may end in the middle of a look
	var err error
	for range pace.Polls(ctx) {
		var observation Observation
		if observation, err = cl.Observe(ctx); err != nil {
			continue
		}
		if seen != nil {
			seen(observation)
		}
		if problems = observation.Problems(len(cl.opts.ClusterCIDRs)); len(problems) == 0 {
			return nil
		}
	}
	if problems == nil && errors.Is(ctx.Err(), context.DeadlineExceeded) { // no look was finished in time
		late, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalCheckTimeout)
		defer cancel()
		var observation Observation
		if observation, err = cl.Observe(late); err == nil {
			problems = observation.Problems(len(cl.opts.ClusterCIDRs))
		}
	}
	return &UnsettledError{Problems: problems, Cause: errors.Join(ctx.Err(), err)}
}

// finalCheckTimeout is how long Settle may take beyond its deadline to find out what is wrong.
const finalCheckTimeout = 20 * time.Second

// UnsettledError has the problems that remained when the time was over.
type UnsettledError struct {
	Problems []string
	Cause    error
}

func (e *UnsettledError) Error() string {
	return strings.Join(append([]string{"the expected state was not reached: " + e.Cause.Error()}, e.Problems...), "\n  ")
}

// Unwrap gives the cause to errors.Is.
func (e *UnsettledError) Unwrap() error { return e.Cause }
