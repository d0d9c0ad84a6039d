package loadbalancer_test

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

var (
	downtimeHistories = flag.Uint64("histories", 0, "how many histories TestDowntime_Histories plays; 0 is 300, or a few with -short")
	firstDowntimeSeed = flag.Uint64("first-seed", 0, "the seed of the first history")
)

const (
	// moveDowntime is the downtime allowed for one move of a floating IP.
	moveDowntime = 5 * time.Second
	// recreateDowntime is the downtime allowed for deleting a load balancer and creating it at the same address.
	recreateDowntime = 3 * time.Minute
	// recoveryLimit is how long a load balancer may stay down once the controller can replace it.
	recoveryLimit = 15 * time.Minute
	// requestLimit is how long a request may stay open once the controller can fulfill it. In the worst case, the
	// request waits for a backoff of 5 minutes, a repair, and another such backoff.
	requestLimit = 16 * time.Minute
	// retryLimit is how long a Service whose load balancer was deleted may wait for the next create.
	retryLimit = time.Minute
	// failedCreateTime is the time allowed for each create that a recreateFault makes fail.
	failedCreateTime = createTime + retryLimit
)

// quickSeeds are the histories that run with -short. After a change of newPartialOutage, choose the odd ones again.
var quickSeeds = []uint64{
	0, 2, 4, 6, 8, 10,
	125, // an amphora without heartbeats still forwards, and new ones reach no node
	431, // the same for one that accepts no change, when a node joins
	719, // a host is shut off with a node and an amphora
	503, // two creates fail after an internal load balancer was deleted
	707, // a request leaves the zone in which a create hangs
	211, // a request hangs in one zone while a load balancer in another needs a repair
	11,  // all nodes are replaced, and new amphorae reach none of them
	507, // a dead load balancer has a guest with an invalid annotation
}

// TestDowntime_Histories plays each history twice: with the controller running, and with the controller stopped at
// the fault. Octavia's health manager runs in both. It checks that
//
//   - the controller adds no downtime, apart from that of the replacements which the history justifies;
//   - a Service that is down returns within recoveryLimit once a working load balancer can be built for it;
//   - a request is fulfilled within requestLimit once that is possible;
//   - a Service without a load balancer waits at most retryLimit for the next create;
//   - all addresses are kept, and nothing leaks.
//
// To repeat one case, use -first-seed 7 -histories 1.
func TestDowntime_Histories(t *testing.T) {
	skip.Slow(t)
	for _, seed := range downtimeSeeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if seed%2 == 0 {
				compareDowntime(t, newFaultHistory(seed/2))
			} else {
				compareDowntime(t, newPartialOutage(seed/2))
			}
		})
	}
}

func downtimeSeeds() (seeds []uint64) {
	count := *downtimeHistories
	if count == 0 {
		if testing.Short() || !skip.LabsRun() {
			return quickSeeds
		}
		count = 300
	}
	for i := range count {
		seeds = append(seeds, *firstDowntimeSeed+i)
	}
	return seeds
}

// The provider ovn reports no traffic for any load balancer, so an internal one that is OFFLINE may still have clients.
func TestDowntime_OfflineWithOVN(t *testing.T) { compareDowntime(t, newFaultHistory(35)) }

func compareDowntime(t *testing.T, h faultHistory) {
	var stopped, running downtimeRun
	defer func() {
		if t.Failed() || testing.Verbose() {
			t.Logf("%s\nwith the controller running:\n%s", h, strings.Join(running.log, "\n"))
		}
	}()
	inBubble(t, func(t *testing.T) {
		defer stopped.stopController()
		stopped.setUp(t, h)
		stopped.stopController()
		stopped.play()
	})
	inBubble(t, func(t *testing.T) {
		defer running.stopController()
		running.setUp(t, h)
		running.play()
		for i, c := range running.clients {
			running.checkDowntime(c, stopped.clients[i])
			running.checkWaits(c)
			running.checkFinalState(c)
		}
		running.checkLeaks()
	})
}

// checkDowntime compares second by second, so that a repair cannot make up for an outage that the controller caused.
func (r *downtimeRun) checkDowntime(c, stopped *downtimeClient) {
	t := r.w.t
	first := 0
	if r.mustLockDeadAmphora(c) {
		if first = slices.Index(c.answered, true); first < 0 {
			first = len(c.answered)
		}
	}
	var added time.Duration
	for second, answered := range stopped.answered {
		if second >= first && answered && !c.answered[second] {
			added += time.Second
		}
	}
	limit, cost := r.replacementLimit(c), recreateDowntime
	if c.kind.movable() {
		limit, cost = 2*limit, moveDowntime // the second move restores the private address
	}
	if c.switches > limit {
		t.Errorf("%s: the load balancer was replaced %d times, want at most %d", c.service, c.switches, limit)
	}
	failedCreates := min(max(0, len(c.creates)-c.switches), r.failedCreates)
	allowed := time.Duration(min(c.switches, limit))*cost + time.Duration(failedCreates)*failedCreateTime
	if added > allowed {
		t.Errorf("%s: the controller added %s of downtime, want at most %s", c.service, added, allowed)
	}
}

// mustLockDeadAmphora reports whether the ports or members change after an amphora has died, and before its failover.
// Nothing shows the controller that it is dead, and the write delays the failover. Only recoveryLimit applies to that outage.
func (r *downtimeRun) mustLockDeadAmphora(c *downtimeClient) bool {
	return c.fault == faultDead && slices.ContainsFunc(r.history.events, func(e historyEvent) bool {
		return e.at <= failoverDelay && slices.Contains(configurationChanges, e.action)
	})
}

// configurationChanges are the actions after which a load balancer needs other ports or members.
var configurationChanges = []historyAction{actionJoin, actionLeave, actionReplaceNodes, actionAddPort}

func (r *downtimeRun) checkWaits(c *downtimeClient) {
	t, lost := r.w.t, time.Duration(r.failedCreates)*failedCreateTime
	if got := c.repairWait.longest; got > recoveryLimit+lost {
		t.Errorf("%s: down for %s while a replacement was possible, want at most %s", c.service, got, recoveryLimit+lost)
	}
	if got := c.requestWait.longest; got > requestLimit+lost {
		t.Errorf("%s: a request that could be fulfilled was open for %s, want at most %s", c.service, got, requestLimit+lost)
	}
	if got := c.retryWait.longest; got > retryLimit {
		t.Errorf("%s: no load balancer existed or was being created for %s, want at most %s", c.service, got, retryLimit)
	}
}

// replacementLimit returns how many replacements the history justifies.
func (r *downtimeRun) replacementLimit(c *downtimeClient) int {
	h := r.history
	limit := h.count(c.kind, actionRequest)
	upToDate := h.count(c.kind, configurationChanges...) == 0
	showsTraffic := c.kind.hasAmphora() && !h.noStatistics && !c.fault.freezesStatistics()
	healthy := c.fault == faultNone || upToDate && showsTraffic
	if !healthy && (c.kind.movable() || r.mayRecreate(c)) {
		limit++
	}
	return limit
}

// reportedAsTaken reports whether Neutron has given a private address to another port, such as that of an amphora, in the
// moment when it was free, and a Warning names it. The controller must prevent that only for the VIPs that it creates.
func (r *downtimeRun) reportedAsTaken(address string) bool {
	taken := slices.ContainsFunc(r.w.cloud.Ports(), func(p simulator.PortState) bool {
		return slices.ContainsFunc(p.FixedIPs, func(ip simulator.FixedIPState) bool { return ip.Address == address })
	})
	isVIP := slices.ContainsFunc(r.w.cloud.LoadBalancers(), func(b simulator.LoadBalancerState) bool { return b.VIPAddress == address })
	log := strings.Join(r.log, "\n")
	return taken && !isVIP && (strings.Contains(log, address+" cannot be restored") || strings.Contains(log, address+" is in use"))
}

func (r *downtimeRun) checkFinalState(c *downtimeClient) {
	t, b := r.w.t, r.w.cloud.LoadBalancer(c.current.ID)
	if got := r.published(c); !slices.Equal(got, c.addresses) {
		t.Errorf("%s: got the addresses %v, want %v", c.service, got, c.addresses)
	}
	lost := b.VIPAddress != c.original.VIPAddress && !r.reportedAsTaken(c.original.VIPAddress)
	if lost || !slices.Equal(b.AdditionalVIPs, c.original.AdditionalVIPs) {
		t.Errorf("%s: got the private addresses %q %v, want %q %v", c.service, b.VIPAddress, b.AdditionalVIPs, c.original.VIPAddress, c.original.AdditionalVIPs)
	}
	if got := spec.BalancerID(r.w.get(c.service)); got != c.current.ID {
		t.Errorf("%s: the annotation names load balancer %s, want %s", c.service, got, c.current.ID)
	}
	if c.hasOpenRequest() {
		t.Errorf("%s: the requested replacement did not happen", c.service)
	}
	for _, port := range r.w.get(c.service).Spec.Ports {
		if c.switches > 0 && !r.forwards(c.current.ID, port) {
			t.Errorf("%s: the new load balancer does not serve port %d", c.service, port.Port)
		}
	}
}

// checkLeaks counts the load balancers, deletes all Services, and checks that nothing of them is left.
func (r *downtimeRun) checkLeaks() {
	w := r.w
	if got, want := len(w.cloud.LoadBalancers()), len(r.history.balancers); got != want {
		w.t.Errorf("got %d load balancers at the end, want %d", got, want)
	}
	r.record("* the Services are deleted")
	for _, c := range r.clients {
		w.delete(c.service)
	}
	for i := 0; i < 20 && slices.ContainsFunc(r.clients, func(c *downtimeClient) bool { return w.get(c.service) != nil }); i++ {
		pass(2 * time.Minute)
		r.recordEvents()
	}
	left := map[string]int{
		"load balancers": len(w.cloud.LoadBalancers()), "floating IPs": len(w.cloud.FloatingIPs()),
		"ports": len(w.cloud.Ports()) - r.ports, "security groups": len(w.cloud.SecurityGroups()) - r.groups,
	}
	if maps.DeleteFunc(left, func(_ string, n int) bool { return n == 0 }); len(left) > 0 {
		w.t.Errorf("left after the Services were deleted: %v", left)
	}
}
