package loadbalancer_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

const (
	// moveDowntime is the downtime allowed for one move of a floating IP.
	moveDowntime = 5 * time.Second
	// recreateDowntime is the downtime allowed for deleting a load balancer and creating it at the same address.
	recreateDowntime = 3 * time.Minute
	// recoveryLimit is how long a load balancer may stay down once the controller can replace it.
	recoveryLimit = 15 * time.Minute
)

// TestDowntime_Histories plays each history twice: with the controller running, and with the controller stopped at
// the fault. The controller must not add downtime. To repeat one case, use -run 'TestDowntime_Histories/^7$'.
func TestDowntime_Histories(t *testing.T) {
	skip.Slow(t)
	seeds := uint64(144)
	if testing.Short() || !skip.LabsRun() {
		seeds = 6
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { compareDowntime(t, newFaultHistory(seed)) })
	}
}

// The provider ovn reports no traffic for any load balancer, so an internal one that is OFFLINE may still have clients.
func TestDowntime_OfflineWithOVN(t *testing.T) { compareDowntime(t, newFaultHistory(35)) }

func compareDowntime(t *testing.T, h faultHistory) {
	var stopped, running downtimeRun
	defer func() {
		if t.Failed() {
			t.Logf("%s\nwith the controller running:\n%s", h, strings.Join(running.log, "\n"))
		}
	}()
	inBubble(t, func(t *testing.T) {
		defer stopped.stopController()
		stopped.setUp(t, h)
		stopped.stopController()
		stopped.play(time.Hour) // only events change what clients get
	})
	inBubble(t, func(t *testing.T) {
		defer running.stopController()
		running.setUp(t, h)
		running.play(5 * time.Second)
		for i, c := range running.clients {
			running.checkDowntime(c, stopped.clients[i])
			running.checkFinalState(c)
		}
		running.checkLeaks()
	})
}

// downtimeRun plays one history.
type downtimeRun struct {
	w       *fixture
	history faultHistory
	process *process // nil while the controller is stopped
	began   time.Time
	clients []*downtimeClient
	// The nodes from firstNode up to, but not including, nextNode exist.
	firstNode, nextNode int
	// written signals that the controller has written to the cloud.
	written chan struct{}
	// built is set once a load balancer that was created after the fault has started.
	built bool
	// ports and groups are the numbers of Neutron's objects that belong to no load balancer.
	ports, groups int
	log           []string
	lastState     string
}

// downtimeClient uses the first port of a Service, at the addresses that it had before the fault.
type downtimeClient struct {
	kind      serviceKind
	service   string
	port      v1.ServicePort
	addresses []string
	original  simulator.LoadBalancerState

	// answered has an entry for each second since the fault; answers is the latest result.
	answered []bool
	answers  bool
	// balancerID is the load balancer that had the addresses last; switches counts its changes.
	balancerID string
	switches   int
	// mustReplace is the load balancer whose replacement was requested while creates worked.
	mustReplace string
	// These are set once the original load balancer has shown an ERROR, and once its deletion has begun.
	failureVisible, deleted bool
	// repairable is set while the Service is down and the controller can replace its load balancer.
	repairable          bool
	waited, longestWait time.Duration
}

// initialNodes is the number of nodes before the fault.
const initialNodes = 2

func (r *downtimeRun) setUp(t *testing.T, h faultHistory) {
	w := newFixture(t, 0, configured(fmt.Sprint("manage-security-groups=", h.managedGroups)))
	*r = downtimeRun{w: w, history: h, nextNode: initialNodes, written: make(chan struct{}, 1)}
	w.admin, w.through = h.admin, r.signalWrites
	w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{
		Create: 75 * time.Second, Update: 2 * time.Second, Delete: 5 * time.Second, Parts: 5 * time.Second, Member: time.Second, Unreachable: 10 * time.Minute,
	})
	if slices.Contains(h.kinds, kindDualStack) {
		dual(w)
	} else {
		w.join(0)
		w.join(1)
	}
	r.ports, r.groups = len(w.cloud.Ports()), len(w.cloud.SecurityGroups())
	if slices.Contains(h.kinds, kindPortID) {
		r.ports++
	}
	r.process = w.start()
	for _, kind := range h.kinds {
		for _, name := range kind.create(w) {
			r.clients = append(r.clients, &downtimeClient{kind: kind, service: name})
		}
	}
	pass(4 * time.Minute)
	for _, c := range r.clients {
		c.port, c.addresses, c.original = w.get(c.service).Spec.Ports[0], r.published(c), w.balancer(string(c.kind))
		c.balancerID = c.original.ID
		if !r.probe(c, w.cloud.LoadBalancers()) {
			t.Fatalf("%s is not served before the fault: %+v", c.service, w.get(c.service).Status)
		}
	}
	r.process.said()
}

func (r *downtimeRun) signalWrites(next http.RoundTripper) http.RoundTripper {
	return tripper(func(request *http.Request) (*http.Response, error) {
		response, err := next.RoundTrip(request)
		if request.Method != http.MethodGet {
			select {
			case r.written <- struct{}{}:
			default: // a signal is already waiting
			}
		}
		return response, err
	})
}

func (r *downtimeRun) stopController() {
	if r.process != nil {
		r.process.end()
		r.process = nil
	}
}

// play injects the faults and runs the events. It samples after each event, after each write, and at an interval.
func (r *downtimeRun) play(interval time.Duration) {
	w, h := r.w, r.history
	r.began = time.Now()
	w.cloud.SetAmphoraBootFault(simulator.BootWithoutHost) // for the failovers that a fault starts
	for _, kind := range h.kinds {
		id := w.balancer(string(kind)).ID
		if kind.movable() {
			w.cloud.SetLoadBalancerOpenConnections(id, 3) // a dead amphora keeps showing them
		}
		h.fault.inject(w, kind, id)
	}
	h.creates.inject(w)
	if h.noStatistics {
		w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/*/stats"})
	}
	sampleUntil := func(end time.Duration) {
		for r.sample(); time.Since(r.began) < end; r.sample() {
			select {
			case <-r.written:
			case <-time.After(min(interval, end-time.Since(r.began))):
			}
		}
	}
	for _, e := range h.events {
		sampleUntil(e.at)
		r.record("* " + string(e.action))
		r.apply(e)
	}
	sampleUntil(h.end)
}

func (r *downtimeRun) apply(e historyEvent) {
	w := r.w
	switch e.action {
	case actionJoin:
		r.changeNodes(1, 0)
	case actionLeave:
		r.changeNodes(0, min(1, r.nextNode-r.firstNode-1))
	case actionReplaceNodes:
		r.changeNodes(initialNodes, r.nextNode-r.firstNode)
	case actionAddPort:
		for i, c := range r.clients {
			w.change(c.service, func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(int32(1000+10*i+len(s.Spec.Ports)))) })
		}
	case actionRestart:
		if r.process != nil {
			r.stopController()
			r.process = w.start()
		}
	case actionRequest:
		for _, kind := range r.history.kinds {
			w.change(string(kind), annotate("replace", e.at.String()))
		}
		for _, c := range r.clients {
			if e.at > r.history.createsWorkAt {
				c.mustReplace = c.balancerID
			}
		}
	case actionRecover:
		createsWork.inject(w)
	}
}

// changeNodes adds nodes, and then removes the oldest ones.
func (r *downtimeRun) changeNodes(add, remove int) {
	for range add {
		r.w.join(r.nextNode)
		r.nextNode++
		r.ports++
	}
	for range remove {
		r.w.leave(r.firstNode)
		r.firstNode++
	}
}

func (r *downtimeRun) record(line string) {
	r.log = append(r.log, fmt.Sprintf("%9s %.300s", time.Since(r.began).Truncate(time.Second), line))
}

// sample probes all Services, and logs what has changed.
func (r *downtimeRun) sample() {
	now, balancers := time.Since(r.began), r.w.cloud.LoadBalancers()
	var state []string
	for _, b := range balancers {
		r.built = r.built || b.Created.After(r.began) && b.OperatingStatus != "OFFLINE"
		state = append(state, fmt.Sprintf("%.4s %s %s", b.ID, b.VIPAddress, b.ProvisioningStatus))
	}
	for _, c := range r.clients {
		c.countUntil(now)
		r.watchOriginal(c, balancers)
		if c.answers = r.probe(c, balancers); !c.answers {
			state = slices.Insert(state, 0, c.service+" is DOWN")
		}
		c.repairable = !c.answers && c.failureVisible && now >= r.history.createsWorkAt && (c.kind.movable() || r.mayRecreate(c))
	}
	if line := strings.Join(state, ", "); line != r.lastState {
		r.lastState = line
		r.record(line)
	}
	if r.process != nil {
		r.recordEvents()
	}
}

func (r *downtimeRun) recordEvents() {
	for _, event := range r.process.said() {
		r.record(event)
	}
}

// countUntil applies the latest sample to the seconds that have passed since it was taken.
func (c *downtimeClient) countUntil(now time.Duration) {
	for len(c.answered) < int(now.Seconds()) {
		c.answered = append(c.answered, c.answers)
		if c.waited += time.Second; !c.repairable {
			c.waited = 0
		}
		c.longestWait = max(c.longestWait, c.waited)
	}
}

// watchOriginal notices when the original load balancer shows a failure, and checks that it is not deleted early.
func (r *downtimeRun) watchOriginal(c *downtimeClient, balancers []simulator.LoadBalancerState) {
	i := slices.IndexFunc(balancers, func(b simulator.LoadBalancerState) bool { return b.ID == c.original.ID })
	if i < 0 || balancers[i].ProvisioningStatus == "PENDING_DELETE" {
		if !c.deleted && !r.built {
			r.w.t.Errorf("%s: the load balancer was deleted before a new one was ACTIVE", c.service)
		}
		c.deleted = true
		return
	}
	statuses := []string{balancers[i].ProvisioningStatus}
	for _, l := range balancers[i].Listeners {
		statuses = append(statuses, l.ProvisioningStatus)
	}
	for _, p := range balancers[i].Pools {
		statuses = append(statuses, p.ProvisioningStatus)
		for _, m := range p.Members {
			statuses = append(statuses, m.ProvisioningStatus)
		}
	}
	c.failureVisible = c.failureVisible || slices.Contains(statuses, "ERROR")
}

// mayRecreate reports whether the controller has evidence that the original load balancer serves no clients.
// The statistics of the provider ovn are always zero, so they are not evidence.
func (r *downtimeRun) mayRecreate(c *downtimeClient) bool {
	h := r.history
	noTraffic := c.kind.hasAmphora() && !h.noStatistics && h.fault.freezesStatistics()
	noMembers := h.fault != faultNone && r.firstNode >= initialNodes
	return noTraffic || noMembers
}

func (r *downtimeRun) published(c *downtimeClient) []string {
	var addresses []string
	for _, ingress := range r.w.get(c.service).Status.LoadBalancer.Ingress {
		addresses = append(addresses, ingress.IP)
	}
	return addresses
}

// probe reports whether the Service still publishes its addresses, and each of them leads to a node.
func (r *downtimeRun) probe(c *downtimeClient, balancers []simulator.LoadBalancerState) bool {
	owners := map[string]string{}
	for _, b := range balancers {
		if r.w.cloud.Port(b.VIPPortID).ID == "" || b.ProvisioningStatus == "PENDING_DELETE" {
			continue
		}
		owners[b.VIPPortID], owners[b.VIPAddress] = b.ID, b.ID
		for _, vip := range b.AdditionalVIPs {
			owners[vip.Address] = b.ID
		}
	}
	for _, ip := range r.w.cloud.FloatingIPs() {
		owners[ip.Address] = owners[ip.PortID]
	}
	if len(c.addresses) == 0 || slices.ContainsFunc(c.addresses, func(address string) bool { return !r.forwards(owners[address], c.port) }) {
		return false
	}
	if id := owners[c.addresses[0]]; id != c.balancerID {
		c.balancerID = id
		c.switches++
	}
	return slices.Equal(r.published(c), c.addresses)
}

// forwards reports whether the configuration in effect on a load balancer sends a port to a node that exists.
func (r *downtimeRun) forwards(id string, port v1.ServicePort) bool {
	b := r.w.cloud.ServedLoadBalancer(id)
	i := slices.IndexFunc(b.Listeners, func(l simulator.ListenerState) bool {
		return l.AdminStateUp && l.Port == int(port.Port) && l.Protocol == string(port.Protocol)
	})
	return i >= 0 && b.AdminStateUp && slices.ContainsFunc(b.Pools, func(p simulator.PoolState) bool {
		return p.ID == b.Listeners[i].DefaultPoolID && slices.ContainsFunc(p.Members, func(m simulator.MemberState) bool {
			return m.AdminStateUp && m.Weight > 0 && m.Port == int(port.NodePort) && r.isNode(m.Address)
		})
	})
}

func (r *downtimeRun) isNode(address string) bool {
	for i := r.firstNode; i < r.nextNode; i++ {
		if slices.Contains(r.w.servers[nodeName(i)].Addresses, address) {
			return true
		}
	}
	return false
}

// checkDowntime compares second by second, so that a repair cannot make up for an outage that the controller caused.
func (r *downtimeRun) checkDowntime(c, stopped *downtimeClient) {
	t := r.w.t
	var added time.Duration
	for second, answered := range stopped.answered {
		if answered && !c.answered[second] {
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
	if allowed := time.Duration(min(c.switches, limit)) * cost; added > allowed {
		t.Errorf("%s: the controller added %s of downtime, want at most %s", c.service, added, allowed)
	}
	if c.longestWait > recoveryLimit {
		t.Errorf("%s: down for %s while a replacement was possible, want at most %s", c.service, c.longestWait, recoveryLimit)
	}
}

// replacementLimit returns how many replacements the history justifies.
func (r *downtimeRun) replacementLimit(c *downtimeClient) int {
	h := r.history
	limit := h.count(actionRequest)
	upToDate := h.count(actionJoin, actionLeave, actionReplaceNodes, actionAddPort) == 0
	showsTraffic := c.kind.hasAmphora() && !h.noStatistics && !h.fault.freezesStatistics()
	healthy := h.fault == faultNone || upToDate && showsTraffic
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
	return taken && !isVIP && strings.Contains(strings.Join(r.log, "\n"), address+" cannot be restored")
}

func (r *downtimeRun) checkFinalState(c *downtimeClient) {
	t, b := r.w.t, r.w.cloud.LoadBalancer(c.balancerID)
	if got := r.published(c); !slices.Equal(got, c.addresses) {
		t.Errorf("%s: got the addresses %v, want %v", c.service, got, c.addresses)
	}
	lost := b.VIPAddress != c.original.VIPAddress && !r.reportedAsTaken(c.original.VIPAddress)
	if lost || !slices.Equal(b.AdditionalVIPs, c.original.AdditionalVIPs) {
		t.Errorf("%s: got the private addresses %q %v, want %q %v", c.service, b.VIPAddress, b.AdditionalVIPs, c.original.VIPAddress, c.original.AdditionalVIPs)
	}
	if got := r.w.get(c.service).Annotations[idKey]; got != c.balancerID {
		t.Errorf("%s: the annotation names load balancer %s, want %s", c.service, got, c.balancerID)
	}
	if c.balancerID == c.mustReplace {
		t.Errorf("%s: the requested replacement did not happen", c.service)
	}
	for _, port := range r.w.get(c.service).Spec.Ports {
		if c.switches > 0 && !r.forwards(c.balancerID, port) {
			t.Errorf("%s: the new load balancer does not serve port %d", c.service, port.Port)
		}
	}
}

// checkLeaks counts the load balancers, deletes all Services, and checks that nothing of them is left.
func (r *downtimeRun) checkLeaks() {
	w := r.w
	if got, want := len(w.cloud.LoadBalancers()), len(r.history.kinds); got != want {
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
