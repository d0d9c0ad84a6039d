package loadbalancer_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// serviceKind is a way to set up a Service. It is also the name of that Service.
type serviceKind string

const (
	kindPublic      serviceKind = "public"
	kindInternal    serviceKind = "internal"
	kindDualStack   serviceKind = "dual-stack"
	kindPortID      serviceKind = "port-id"
	kindShared      serviceKind = "shared"
	kindAdopted     serviceKind = "adopted"
	kindUDP         serviceKind = "udp"
	kindOVN         serviceKind = "ovn"
	kindInternalOVN serviceKind = "internal-ovn"
)

// movable reports whether all published addresses can move to another load balancer.
func (k serviceKind) movable() bool {
	return !slices.Contains([]serviceKind{kindInternal, kindDualStack, kindPortID, kindInternalOVN}, k)
}

func (k serviceKind) hasAmphora() bool { return k != kindOVN && k != kindInternalOVN }

// guestService is the name of the second Service on the load balancer of kindShared.
const guestService = "guest"

// create creates the Services of one load balancer and returns their names. place sets the annotations of its placement.
func (k serviceKind) create(w *fixture, place func(*v1.Service)) []string {
	name := string(k)
	placed := func(change func(*v1.Service)) func(*v1.Service) {
		return func(s *v1.Service) { place(s); change(s) }
	}
	switch k {
	case kindPublic, kindOVN:
		w.service(name, place)
	case kindInternal, kindInternalOVN:
		w.service(name, placed(internal))
	case kindDualStack:
		w.service(name, placed(fourAndSix))
	case kindPortID:
		w.service(name, placed(annotate("port-id", w.cloud.AddPort(simulator.PortSpec{Name: name, NetworkID: w.cloud.Nodes.ID}))))
	case kindShared:
		w.service(name, place)
		pass(2 * time.Minute)
		w.service(guestService, annotate("load-balancer-id", w.balancer(name).ID), tcp(81))
		return []string{name, guestService}
	case kindAdopted:
		w.upstreamService(name, true)
	case kindUDP:
		w.service(name, place, udp(53))
	}
	return []string{name}
}

// placement has the settings that only a replacement can change. The zero value is an amphora with Octavia's defaults.
type placement struct {
	zone   string
	flavor bool // whether it has the cloud's only flavor
	ovn    bool
}

// historyBalancer is one load balancer of a history.
type historyBalancer struct {
	kind      serviceKind
	placement placement
	fault     balancerFault
}

// balancerFault is what happens to a load balancer at the start of a history.
type balancerFault string

const (
	faultNone           balancerFault = "healthy"
	faultAgent          balancerFault = "the agent is unreachable"
	faultDead           balancerFault = "the amphora dies"
	faultDeadFailover   balancerFault = "the amphora dies and its failover fails"
	faultLivingFailover balancerFault = "the failover of a working amphora fails"
	faultHeartbeats     balancerFault = "heartbeats are lost and the failover fails"
	faultOfflineAgent   balancerFault = "OFFLINE and the agent is unreachable"
	faultOfflineError   balancerFault = "OFFLINE and in ERROR"
)

// freezesStatistics reports whether the statistics show no more traffic after the fault.
func (f balancerFault) freezesStatistics() bool {
	return f != faultNone && f != faultAgent && f != faultLivingFailover
}

// inject damages a load balancer. Without an amphora, every fault only sets the status.
func (f balancerFault) inject(w *fixture, kind serviceKind, id string) {
	if f == faultOfflineAgent || f == faultOfflineError {
		w.cloud.SetLoadBalancerOperatingStatus(id, "OFFLINE")
	}
	if f != faultNone && !kind.hasAmphora() {
		f = faultOfflineError
	}
	switch f {
	case faultNone:
		return
	case faultAgent, faultOfflineAgent:
		w.cloud.StopAmphoraAgent(id)
	case faultDead:
		w.cloud.KillAmphora(id)
	case faultDeadFailover:
		w.cloud.KillAmphora(id)
		w.cloud.FailOverLoadBalancer(id)
	case faultLivingFailover:
		w.cloud.FailOverLoadBalancer(id)
	case faultHeartbeats:
		w.cloud.StopAmphoraHeartbeats(id)
		w.cloud.FailOverLoadBalancer(id)
	case faultOfflineError:
		w.cloud.SetLoadBalancerStatus(id, "ERROR")
	}
}

// createFault is the reason why the cloud cannot build a load balancer during the first part of a history.
type createFault string

const (
	createsWork    createFault = "creates work"
	createsNoHost  createFault = "Nova has no host"
	createsNoAgent createFault = "new amphorae are unreachable"
	createsNoNodes createFault = "new amphorae reach no node"
	createsNoQuota createFault = "the quota is full"
)

// bootFault returns the simulator's name for the fault.
func (f createFault) bootFault() simulator.AmphoraBootFault {
	return map[createFault]simulator.AmphoraBootFault{
		createsNoHost: simulator.BootWithoutHost, createsNoAgent: simulator.BootWithoutAgent, createsNoNodes: simulator.BootWithoutNodes,
	}[f]
}

// faultScope selects the amphorae that a createFault affects.
type faultScope string

const (
	scopeCloud  faultScope = "everywhere"
	scopeZone   faultScope = "in " + brokenZone
	scopeFlavor faultScope = "with the flavor"

	brokenZone, workingZone = "az1", "az2"
)

func (s faultScope) includes(p placement) bool {
	switch s {
	case scopeZone:
		return p.zone == brokenZone
	case scopeFlavor:
		return p.flavor
	default:
		return !p.ovn
	}
}

// recreateFault is what happens when the controller first deletes a load balancer that has the addresses of a Service.
type recreateFault struct {
	failedCreates int
	quotaTaken    bool // somebody else uses the freed quota for quotaTakenFor
}

const quotaTakenFor = 10 * time.Minute

type historyAction string

const (
	actionJoin         historyAction = "a node joins"
	actionLeave        historyAction = "a node leaves"
	actionReplaceNodes historyAction = "all nodes are replaced"
	actionAddPort      historyAction = "the Services get another port"
	actionRestart      historyAction = "the controller restarts"
	actionRequest      historyAction = "a replacement is requested"
	actionShutOff      historyAction = "the first node is shut off"
	actionTaint        historyAction = "that node is tainted"
	actionBreakGuest   historyAction = "the guest gets an invalid annotation"
	actionFixGuest     historyAction = "the guest's annotation is corrected"
	actionRecover      historyAction = "creates work again"
)

type historyEvent struct {
	at     time.Duration // since the fault
	action historyAction
	// only limits a request to one load balancer, and moveTo changes its placement. Both are optional.
	only   serviceKind
	moveTo *placement
}

func (e historyEvent) concerns(kind serviceKind) bool { return e.only == "" || e.only == kind }

func (e historyEvent) String() string {
	text := string(e.action)
	if e.only != "" {
		text += " for " + string(e.only)
	}
	if e.moveTo != nil {
		text += fmt.Sprintf(" with %+v", *e.moveTo)
	}
	return text
}

// faultHistory is the input of one test case.
type faultHistory struct {
	balancers                                    []historyBalancer
	creates                                      createFault // until actionRecover
	scope                                        faultScope
	recreate                                     recreateFault
	admin, noStatistics, managedGroups, monitors bool
	events                                       []historyEvent // in order of time
	end                                          time.Duration
}

var (
	serviceKinds   = []serviceKind{kindPublic, kindInternal, kindDualStack, kindPortID, kindShared, kindAdopted, kindUDP, kindOVN, kindInternalOVN}
	balancerFaults = []balancerFault{faultHeartbeats, faultDeadFailover, faultAgent, faultOfflineError, faultDead, faultLivingFailover, faultOfflineAgent, faultNone}
)

// newFaultHistory draws a history in which all load balancers have the same fault. Any 72 consecutive seeds combine each
// kind of Service with each fault.
func newFaultHistory(seed uint64) faultHistory {
	creates := []createFault{createsWork, createsWork, createsNoHost, createsNoAgent, createsNoQuota}
	actions := []historyAction{actionJoin, actionLeave, actionReplaceNodes, actionAddPort, actionRestart, actionRequest}
	random := rand.New(rand.NewPCG(seed, 0))
	upTo := func(minutes int) time.Duration { return time.Duration(1+random.IntN(60*minutes)) * time.Second }
	h := faultHistory{
		creates: creates[random.IntN(len(creates))], scope: scopeCloud,
		admin: random.IntN(3) == 0, noStatistics: random.IntN(5) == 0, managedGroups: random.IntN(4) == 0,
	}
	add := func(kind serviceKind) {
		if !h.has(kind) {
			h.balancers = append(h.balancers, historyBalancer{kind, placement{ovn: !kind.hasAmphora()}, balancerFaults[seed%uint64(len(balancerFaults))]})
		}
	}
	add(serviceKinds[seed%uint64(len(serviceKinds))])
	if random.IntN(4) == 0 {
		for _, i := range random.Perm(len(serviceKinds))[:3] {
			add(serviceKinds[i])
		}
	}
	if h.creates != createsWork {
		h.events = append(h.events, historyEvent{at: upTo(60), action: actionRecover})
	}
	var at time.Duration
	for range random.IntN(5) {
		at += upTo([]int{3, 15}[random.IntN(2)]) // a short pause often ends within a replacement
		h.events = append(h.events, historyEvent{at: at, action: actions[random.IntN(len(actions))]})
	}
	h.sortEvents()
	return h
}

// count returns the number of events with one of the actions that concern a load balancer.
func (h faultHistory) count(kind serviceKind, actions ...historyAction) int {
	n := 0
	for _, e := range h.events {
		if slices.Contains(actions, e.action) && e.concerns(kind) {
			n++
		}
	}
	return n
}

func (h faultHistory) has(kind serviceKind) bool {
	return slices.ContainsFunc(h.balancers, func(b historyBalancer) bool { return b.kind == kind })
}

func (h *faultHistory) sortEvents() {
	slices.SortStableFunc(h.events, func(a, b historyEvent) int { return cmp.Compare(a.at, b.at) })
	h.end = 40 * time.Minute
	if len(h.events) > 0 {
		h.end += h.events[len(h.events)-1].at
	}
}

func (h faultHistory) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "admin: %t, unreadable statistics: %t, managed groups: %t, monitors: %t, on recreation: %+v\n",
		h.admin, h.noStatistics, h.managedGroups, h.monitors, h.recreate)
	for _, b := range h.balancers {
		fmt.Fprintf(&text, "%9s %s %+v: %s\n", "0s", b.kind, b.placement, b.fault)
	}
	fmt.Fprintf(&text, "%9s %s %s", "0s", h.creates, h.scope)
	for _, e := range h.events {
		fmt.Fprintf(&text, "\n%9s %s", e.at, e)
	}
	return text.String()
}
