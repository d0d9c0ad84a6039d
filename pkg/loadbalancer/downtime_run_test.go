package loadbalancer_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"

	simulator "underlay/sandbox/openstack"
)

const (
	// initialNodes is the number of nodes before the fault.
	initialNodes = 2
	// createTime is how long a create or a failover takes.
	createTime = 75 * time.Second
	// samplePeriod is the longest time between two samples while anything can change.
	samplePeriod = 5 * time.Second
	// failoverDelay is the longest time from the death of an amphora until the health manager starts its failover.
	failoverDelay = 63 * time.Second
)

// downtimeRun plays one history.
type downtimeRun struct {
	w        *fixture
	history  faultHistory
	process  *process // nil while the controller is stopped
	began    time.Time
	clients  []*downtimeClient
	flavorID string
	// The nodes from firstNode up to, but not including, nextNode exist.
	firstNode, nextNode int
	// These are the faults that hold now.
	creates               createFault
	shutOff, invalidGuest bool
	quotaTakenUntil       time.Time
	// recreate is the fault that the next recreation meets. failedCreates is its number once it has struck.
	recreate      recreateFault
	failedCreates int
	// written signals that the controller has written to the cloud.
	written chan struct{}
	// built is set once a load balancer that was created after the fault has started.
	built bool
	// ports and groups are the numbers of Neutron's objects that belong to no load balancer.
	ports, groups int
	log           []string
	lastState     string
}

func (r *downtimeRun) setUp(t *testing.T, h faultHistory) {
	w := newFixture(t, 0, configured(fmt.Sprint("manage-security-groups=", h.managedGroups), fmt.Sprint("create-monitor=", h.monitors)))
	*r = downtimeRun{w: w, history: h, nextNode: initialNodes, recreate: h.recreate, written: make(chan struct{}, 1)}
	w.admin, w.through = h.admin, r.signalWrites
	w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{
		Create: createTime, Update: 2 * time.Second, Delete: 5 * time.Second, Parts: 5 * time.Second, Member: time.Second, Unreachable: 10 * time.Minute,
	})
	w.cloud.AddLoadBalancerZone(brokenZone)
	w.cloud.AddLoadBalancerZone(workingZone)
	r.flavorID = w.cloud.AddLoadBalancerFlavor("large", "amphora")
	if h.has(kindDualStack) {
		dual(w)
	} else {
		w.join(0)
		w.join(1)
	}
	r.ports, r.groups = len(w.cloud.Ports()), len(w.cloud.SecurityGroups())
	if h.has(kindPortID) {
		r.ports++
	}
	r.process = w.start()
	for _, b := range h.balancers {
		for _, name := range b.kind.create(w, r.place(b.placement)) {
			r.clients = append(r.clients, &downtimeClient{historyBalancer: b, service: name, wanted: b.placement})
		}
	}
	pass(4 * time.Minute)
	for _, c := range r.clients {
		c.port, c.addresses, c.original = w.get(c.service).Spec.Ports[0], r.published(c), w.balancer(string(c.kind))
		c.current = c.original
		if !r.probe(c, w.cloud.LoadBalancers()) {
			t.Fatalf("%s is not served before the fault: %+v", c.service, w.get(c.service).Status)
		}
	}
	r.process.said()
}

// place returns the change that gives a Service the annotations of a placement.
func (r *downtimeRun) place(p placement) func(*v1.Service) {
	return func(s *v1.Service) {
		set := func(key, value string, wanted bool) {
			if delete(s.Annotations, prefix+key); wanted {
				s.Annotations[prefix+key] = value
			}
		}
		set("availability-zone", p.zone, p.zone != "")
		set("flavor-id", r.flavorID, p.flavor)
		set("lb-provider", "ovn", p.ovn)
	}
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

// play injects the faults and runs the events. It samples after each event, after each write, and at fixed times.
func (r *downtimeRun) play() {
	w, h := r.w, r.history
	r.began = time.Now()
	w.cloud.StartHealthManager()
	w.cloud.SetAmphoraBootFault(simulator.BootWithoutHost) // for the failovers that a fault starts
	for _, b := range h.balancers {
		id := w.balancer(string(b.kind)).ID
		if b.kind.movable() {
			w.cloud.SetLoadBalancerOpenConnections(id, 3) // a dead amphora keeps showing them
		}
		b.fault.inject(w, b.kind, id)
	}
	w.cloud.SetAmphoraBootFault(simulator.NoBootFault)
	r.setCreateFault(h.creates)
	if h.noStatistics {
		w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/*/stats"})
	}
	for _, e := range h.events {
		r.sampleUntil(e.at)
		r.record("* " + e.String())
		r.apply(e)
	}
	r.sampleUntil(h.end)
}

func (r *downtimeRun) sampleUntil(end time.Duration) {
	for r.sample(); time.Since(r.began) < end; r.sample() {
		now := time.Since(r.began)
		next := min(end, now.Truncate(samplePeriod)+samplePeriod)
		if r.process == nil && now > failoverDelay+createTime {
			next = end // only events still change what clients get
		}
		select {
		case <-r.written:
		case <-time.After(next - now):
		}
	}
}

// setCreateFault replaces the previous createFault.
func (r *downtimeRun) setCreateFault(f createFault) {
	switch r.creates = f; r.history.scope {
	case scopeCloud:
		r.w.cloud.SetAmphoraBootFault(f.bootFault())
	case scopeZone:
		r.w.cloud.SetZoneBootFault(brokenZone, f.bootFault())
	case scopeFlavor:
		r.w.cloud.SetFlavorBootFault(r.flavorID, f.bootFault())
	}
	if f == createsNoQuota {
		r.setQuota(len(r.w.cloud.LoadBalancers()))
	} else if r.quotaTakenUntil.IsZero() {
		r.setQuota(-1)
	}
}

func (r *downtimeRun) setQuota(balancers int) {
	r.w.cloud.SetLoadBalancerQuota("", "load_balancer", balancers)
}

// canBuild reports whether the cloud can build an additional load balancer that works.
func (r *downtimeRun) canBuild(p placement) bool {
	if r.creates == createsNoQuota || !r.quotaTakenUntil.IsZero() {
		return false
	}
	return r.creates == createsWork || !r.history.scope.includes(p)
}

// injectRecreateFault starts the recreateFault when a Service loses its load balancer, and ends it in time.
func (r *downtimeRun) injectRecreateFault(balancers int) {
	if !r.quotaTakenUntil.IsZero() && time.Now().After(r.quotaTakenUntil) {
		r.record("* the quota is free again")
		r.quotaTakenUntil = time.Time{}
		r.setQuota(-1)
	}
	if r.recreate == (recreateFault{}) || !slices.ContainsFunc(r.clients, func(c *downtimeClient) bool { return c.recreating }) {
		return
	}
	r.record(fmt.Sprintf("* %+v", r.recreate))
	r.failedCreates = r.recreate.failedCreates
	r.w.cloud.FailLoadBalancerCreates(r.failedCreates)
	if r.recreate.quotaTaken {
		r.quotaTakenUntil = time.Now().Add(quotaTakenFor)
		r.setQuota(balancers - 1)
	}
	r.recreate = recreateFault{}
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
		r.request(e)
	case actionRecover:
		r.setCreateFault(createsWork)
	case actionShutOff:
		r.shutOff = true
		r.stopAnswering(0)
	case actionTaint:
		if r.firstNode == 0 {
			w.setTaints(0, v1.TaintNodeUnreachable, cloudproviderapi.TaintNodeShutdown)
		}
	case actionBreakGuest:
		r.invalidGuest = true
		w.change(guestService, annotate("class", "misspelled"))
	case actionFixGuest:
		r.invalidGuest = false
		w.change(guestService, func(s *v1.Service) { delete(s.Annotations, prefix+"class") })
	}
}

func (r *downtimeRun) request(e historyEvent) {
	for _, c := range r.clients {
		if !e.concerns(c.kind) {
			continue
		}
		if c.mustReplace = c.current.ID; e.moveTo != nil {
			c.wanted = *e.moveTo
		}
		if c.service != guestService {
			r.w.change(c.service, func(s *v1.Service) { r.place(c.wanted)(s); annotate("replace", e.at.String())(s) })
		}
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
		r.stopAnswering(r.firstNode)
		r.firstNode++
	}
}

// stopAnswering lets a node fail its health checks.
func (r *downtimeRun) stopAnswering(node int) {
	for _, address := range r.w.servers[nodeName(node)].Addresses {
		r.w.cloud.SetBackendAnswers(address, 0, false)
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
		if r.watch(c, balancers); !c.answers {
			state = slices.Insert(state, 0, c.service+" is DOWN")
		}
	}
	if line := strings.Join(state, ", "); line != r.lastState {
		r.lastState = line
		r.record(line)
	}
	r.injectRecreateFault(len(balancers))
	if r.process != nil {
		r.recordEvents()
	}
}

func (r *downtimeRun) recordEvents() {
	for _, event := range r.process.said() {
		r.record(event)
	}
}
