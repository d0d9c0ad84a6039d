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

// create creates the Services of one load balancer and returns their names.
func (k serviceKind) create(w *fixture) []string {
	name := string(k)
	switch k {
	case kindPublic:
		w.service(name, nil)
	case kindInternal:
		w.service(name, internal)
	case kindDualStack:
		w.service(name, fourAndSix)
	case kindPortID:
		w.service(name, annotate("port-id", w.cloud.AddPort(simulator.PortSpec{Name: name, NetworkID: w.cloud.Nodes.ID})))
	case kindShared:
		w.service(name, nil)
		pass(2 * time.Minute)
		w.service("guest", annotate("load-balancer-id", w.balancer(name).ID), tcp(81))
		return []string{name, "guest"}
	case kindAdopted:
		w.upstreamService(name, true)
	case kindUDP:
		w.service(name, nil, udp(53))
	case kindOVN:
		w.service(name, annotate("lb-provider", "ovn"))
	case kindInternalOVN:
		w.service(name, func(s *v1.Service) { internal(s); annotate("lb-provider", "ovn")(s) })
	}
	return []string{name}
}

// balancerFault is what happens to every load balancer at the start of a history.
type balancerFault string

const (
	faultNone           balancerFault = "the load balancers are healthy"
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
	createsNoQuota createFault = "the quota is full"
)

// inject replaces the previous createFault.
func (f createFault) inject(w *fixture) {
	boots := map[createFault]simulator.AmphoraBootFault{createsNoHost: simulator.BootWithoutHost, createsNoAgent: simulator.BootWithoutAgent}
	w.cloud.SetAmphoraBootFault(boots[f])
	quota := -1
	if f == createsNoQuota {
		quota = len(w.cloud.LoadBalancers())
	}
	w.cloud.SetLoadBalancerQuota("", "load_balancer", quota)
}

type historyAction string

const (
	actionJoin         historyAction = "a node joins"
	actionLeave        historyAction = "a node leaves"
	actionReplaceNodes historyAction = "all nodes are replaced"
	actionAddPort      historyAction = "the Services get another port"
	actionRestart      historyAction = "the controller restarts"
	actionRequest      historyAction = "the Services request a replacement"
	actionRecover      historyAction = "creates work again"
)

type historyEvent struct {
	at     time.Duration // since the fault
	action historyAction
}

// faultHistory is the input of one test case.
type faultHistory struct {
	seed                               uint64
	kinds                              []serviceKind
	fault                              balancerFault
	creates                            createFault
	createsWorkAt                      time.Duration
	admin, noStatistics, managedGroups bool
	events                             []historyEvent // in order of time
	end                                time.Duration
}

// newFaultHistory draws a history. Any 72 consecutive seeds combine each kind of Service with each fault.
func newFaultHistory(seed uint64) faultHistory {
	kinds := []serviceKind{kindPublic, kindInternal, kindDualStack, kindPortID, kindShared, kindAdopted, kindUDP, kindOVN, kindInternalOVN}
	faults := []balancerFault{faultHeartbeats, faultDeadFailover, faultAgent, faultOfflineError, faultDead, faultLivingFailover, faultOfflineAgent, faultNone}
	creates := []createFault{createsWork, createsWork, createsNoHost, createsNoAgent, createsNoQuota}
	actions := []historyAction{actionJoin, actionLeave, actionReplaceNodes, actionAddPort, actionRestart, actionRequest}
	random := rand.New(rand.NewPCG(seed, 0))
	upTo := func(minutes int) time.Duration { return time.Duration(1+random.IntN(60*minutes)) * time.Second }
	h := faultHistory{
		seed: seed, kinds: []serviceKind{kinds[seed%uint64(len(kinds))]}, fault: faults[seed%uint64(len(faults))],
		creates: creates[random.IntN(len(creates))],
		admin:   random.IntN(3) == 0, noStatistics: random.IntN(5) == 0, managedGroups: random.IntN(4) == 0,
	}
	if random.IntN(4) == 0 {
		for _, i := range random.Perm(len(kinds))[:3] {
			if kinds[i] != h.kinds[0] {
				h.kinds = append(h.kinds, kinds[i])
			}
		}
	}
	if h.creates != createsWork {
		h.createsWorkAt = upTo(60)
		h.events = append(h.events, historyEvent{h.createsWorkAt, actionRecover})
	}
	var at time.Duration
	for range random.IntN(5) {
		at += upTo([]int{3, 15}[random.IntN(2)]) // a short pause often ends within a replacement
		h.events = append(h.events, historyEvent{at, actions[random.IntN(len(actions))]})
	}
	slices.SortStableFunc(h.events, func(a, b historyEvent) int { return cmp.Compare(a.at, b.at) })
	h.end = max(at, h.createsWorkAt) + 40*time.Minute
	return h
}

// count returns the number of events with one of the actions.
func (h faultHistory) count(actions ...historyAction) int {
	n := 0
	for _, e := range h.events {
		if slices.Contains(actions, e.action) {
			n++
		}
	}
	return n
}

func (h faultHistory) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "seed %d: Services %v, admin: %t, unreadable statistics: %t, managed groups: %t\n",
		h.seed, h.kinds, h.admin, h.noStatistics, h.managedGroups)
	fmt.Fprintf(&text, "%9s %s; %s", "0s", h.fault, h.creates)
	for _, e := range h.events {
		fmt.Fprintf(&text, "\n%9s %s", e.at, e.action)
	}
	return text.String()
}
