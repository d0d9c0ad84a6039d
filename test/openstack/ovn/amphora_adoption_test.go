//go:build linux

package ovn_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// adoptionWithoutAgent: another controller has left two load balancers that serve, and whose agents do not answer.
func adoptionWithoutAgent(l *lab) {
	l.stopControllers(l.t)
	services := []string{"first", "second"}
	var watches []func(...string)
	for _, name := range services {
		l.create(name, nil, 80)
		balancer, address := l.layout(l.t, name, "amphora", "ROUND_ROBIN")
		web := client{on: l.away, to: address + ":80"}
		l.answers(web, allNodes...)
		l.settled()
		l.stopAgent(balancer.ID)
		watches = append(watches, l.watch(name, web.request))
	}

	l.Lead()
	l.Until(15*time.Minute, "one load balancer is kept in ERROR, and the other is not tagged", func(context.Context) bool {
		events := strings.Join(slices.Concat(l.events(services[0], "Warning"), l.events(services[1], "Warning")), "\n")
		return strings.Contains(events, "Underlay keeps it") && strings.Contains(events, "LoadBalancerAdoptionPaused")
	})
	l.stopControllers(l.t)
	l.Lead()
	time.Sleep(7 * time.Minute) // longer than the next process would wait for a dead one

	for _, only := range watches {
		only(allNodes...)
	}
	all, err := l.cloud.Balancers(l.t.Context(), l.cloud.Net.ID)
	must(l.t, err)
	var statuses []string
	for _, b := range all {
		statuses = append(statuses, b.Status)
	}
	slices.Sort(statuses)
	if want := []string{"ACTIVE", "ERROR"}; !slices.Equal(statuses, want) {
		l.t.Errorf("got load balancers that are %v, want %v", statuses, want)
	}
}

// stopAgent ends the API of an amphora's agent. HAProxy and the heartbeats go on, as with an expired certificate; without
// heartbeats Octavia would replace the amphora by itself.
func (l *lab) stopAgent(balancerID string) {
	l.t.Helper()
	_, first := l.amphoraOf(balancerID)
	agent := childrenOf(first)[0]
	command, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", agent))
	must(l.t, err)
	children := childrenOf(agent) // the sender of heartbeats, and Gunicorn's worker
	if len(children) != 2 {
		l.t.Fatalf("process %q has the children %v, want the agent with two", command, children)
	}
	must(l.t, unix.Kill(agent, unix.SIGKILL))
	must(l.t, unix.Kill(children[1], unix.SIGKILL))

	// The sender has inherited the API's socket, at which requests would wait instead of being refused.
	const apiSocket = 3
	sender, err := unix.PidfdOpen(children[0], 0)
	must(l.t, err)
	defer unix.Close(sender)
	socket, err := unix.PidfdGetfd(sender, apiSocket, 0)
	must(l.t, err)
	defer unix.Close(socket)
	must(l.t, unix.Shutdown(socket, unix.SHUT_RDWR))
}
