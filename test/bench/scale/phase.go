package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"underlay/internal/testing/process"
	simulator "underlay/sandbox/openstack"
)

// phase is what a part of the life of the cluster cost the controller manager.
type phase struct {
	Name string `json:"name"`
	// Seconds is the time until the last work (see isWork).
	Seconds float64 `json:"seconds"`
	// FirstUsable and LastUsable are the seconds until the first and the last new node accepted pods.
	FirstUsable float64 `json:"first_usable_seconds,omitempty"`
	LastUsable  float64 `json:"last_usable_seconds,omitempty"`
	// CPU is the processor time of the process, in seconds; Memory and Peak are
	// its resident memory in MiB, at the end and at most since its start. Own is
	// the anonymous part of Memory, which is no page of the binary.
	CPU    float64 `json:"cpu_seconds"`
	Memory float64 `json:"memory_mib"`
	Own    float64 `json:"own_mib"`
	Peak   float64 `json:"peak_mib"`
	// Departure is set if nodes have left.
	Departure *departure `json:"departure,omitempty"`
	counts
}

// departure is how quickly deleted nodes left the pools.
type departure struct {
	// Members is the number of deleted nodes that were in a pool.
	Members int `json:"members"`
	// Seconds is the longest time from the deletion of a Node until it was in no pool.
	Seconds float64 `json:"seconds"`
}

func (d *departure) String() string {
	return fmt.Sprintf("%d of the deleted nodes were members, for at most %.0f s after the deletion of their Node", d.Members, d.Seconds)
}

// counts are all calls that the cloud has received in a phase, until it was quiet.
type counts struct {
	// Reads and Writes are for load balancers and what belongs to them, Polls
	// those of the one waiter, Other for nodes, routes and tokens.
	Reads  int `json:"reads"`
	Writes int `json:"writes"`
	Polls  int `json:"polls"`
	Other  int `json:"other"`
	// Refused are those of them that got the status 409.
	Refused int `json:"refused"`
	// Bytes is the length of all answers.
	Bytes int `json:"bytes"`
}

// measure lives through a phase.
func (c *cluster) measure(ctx context.Context, name string, run func(context.Context) error) (phase, error) {
	c.say(name)
	c.Cloud.ResetCalls()
	before, err := c.usage()
	if err != nil {
		return phase{}, err
	}
	ccm, began := c.ccm, time.Now()
	var profiling sync.WaitGroup
	defer profiling.Wait()
	if ccm != nil {
		profiling.Go(func() { _ = c.profile(ctx, name, "profile", ".cpu") }) // a restart ends it
	}
	if err := run(ctx); err != nil {
		return phase{}, err
	}
	if err := c.awaitQuiet(ctx, began); err != nil {
		return phase{}, err
	}
	after, err := c.usage()
	if err != nil {
		return phase{}, err
	}
	if c.ccm != ccm {
		before = process.Use{}
	}
	calls := c.Cloud.Calls()
	done := phase{
		Name: name, Seconds: ended(calls, began).Seconds(),
		CPU: after.CPU - before.CPU, Memory: after.Memory, Own: after.Own, Peak: after.Peak, counts: count(calls),
	}
	if done.Departure, c.departure = c.departure, nil; done.Departure != nil {
		c.say(done.Departure.String())
	}
	if done.FirstUsable, done.LastUsable = c.nodes.usableAfter(began); done.LastUsable > 0 {
		c.say(done.describeUsable())
	}
	c.say(fmt.Sprintf("%.0f s, CPU %.1f s, %.0f MiB own, %.0f resident, %+v", done.Seconds, done.CPU, done.Own, done.Memory, done.counts))
	return done, c.profile(ctx, name, "heap", ".heap")
}

func (p *phase) describeUsable() string {
	return fmt.Sprintf("%s: the first is usable after %.0f s, and the last after %.0f s", p.Name, p.FirstUsable, p.LastUsable)
}

// usage returns what the controller manager has used, or zero before its first start.
func (c *cluster) usage() (process.Use, error) {
	if c.ccm == nil {
		return process.Use{}, nil
	}
	return process.Usage(c.ccm.PID())
}

// profile keeps one of the controller's profiles, if profiles are asked for.
func (c *cluster) profile(ctx context.Context, name, kind, suffix string) error {
	if c.settings.profiles == "" {
		return nil
	}
	if err := os.MkdirAll(c.settings.profiles, 0o755); err != nil {
		return err
	}
	return c.page(ctx, "/debug/pprof/"+kind, strings.ReplaceAll(name, " ", "-")+suffix)
}

// ended is when the last work was asked for.
func ended(calls []simulator.Call, began time.Time) time.Duration {
	var last time.Duration
	for _, call := range calls {
		if isWork(call) {
			last = max(last, call.At.Sub(began))
		}
	}
	return last
}

// isWork reports whether a call is a write, a poll, or about one object of Octavia. None of these occurs at rest.
func isWork(call simulator.Call) bool {
	if call.Service == "load-balancer" && (isPoll(call) || strings.Contains(call.Pattern, "{")) {
		return true
	}
	return call.Method != http.MethodGet && call.Service != "identity"
}

func isPoll(call simulator.Call) bool {
	return strings.Contains(call.Path, "/loadbalancers") && call.Query.Has("fields")
}

// count tells the calls for load balancers from others.
func count(calls []simulator.Call) counts {
	var c counts
	for _, call := range calls {
		octavia := call.Service == "load-balancer"
		c.Bytes += call.Bytes
		if call.Status == http.StatusConflict {
			c.Refused++
		}
		switch {
		case octavia && isPoll(call):
			c.Polls++
		case !octavia && !strings.Contains(call.Path, "/floatingips") && !strings.Contains(call.Path, "/security-group"):
			c.Other++
		case call.Method == http.MethodGet:
			c.Reads++
		default:
			c.Writes++
		}
	}
	return c
}

// table is the phases as text for people.
func table(phases []phase) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-26s %8s %7s %8s %8s %8s %7s %7s %6s %6s %6s %8s\n",
		"", "seconds", "CPU, s", "own MiB", "resident", "its peak", "reads", "writes", "polls", "other", "409", "MB read")
	for _, p := range phases {
		fmt.Fprintf(&b, "%-26s %8.0f %7.2f %8.1f %8.1f %8.1f %7d %7d %6d %6d %6d %8.2f\n",
			p.Name, p.Seconds, p.CPU, p.Own, p.Memory, p.Peak, p.Reads, p.Writes, p.Polls, p.Other, p.Refused, float64(p.Bytes)/1e6)
	}
	for i := range phases {
		if phases[i].LastUsable > 0 {
			fmt.Fprintln(&b, phases[i].describeUsable())
		}
		if phases[i].Departure != nil {
			fmt.Fprintln(&b, phases[i].Departure)
		}
	}
	return b.String()
}
