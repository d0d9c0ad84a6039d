package loadbalancer_test

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// downtimeClient uses the first port of a Service, at the addresses that it had before the fault.
type downtimeClient struct {
	historyBalancer
	service   string
	port      v1.ServicePort
	addresses []string
	// current is the load balancer that served the addresses last; switches counts its changes.
	original, current simulator.LoadBalancerState
	switches          int

	// answered has an entry for each second since the fault; answers is the latest result.
	answered []bool
	answers  bool
	// mustReplace is the load balancer that was current at the last request, and wanted the placement of that request.
	mustReplace string
	wanted      placement
	// failureVisible is set from an ERROR of the original load balancer until all its parts are ACTIVE again.
	failureVisible bool
	// deleted is set once the deletion of the original load balancer has begun.
	deleted bool
	// recreating is set from the deletion of the current load balancer until another one serves.
	recreating bool
	// creates has the IDs of the load balancers that were created at its private address meanwhile.
	creates []string

	// repairWait runs while the Service is down and the controller can replace its load balancer.
	repairWait stopwatch
	// requestWait runs while the controller can fulfill an open request.
	requestWait stopwatch
	// retryWait runs while the Service has no load balancer, and none is being created for it.
	retryWait stopwatch
}

// stopwatch measures the longest time for which a condition has held without interruption.
type stopwatch struct {
	running          bool
	elapsed, longest time.Duration
}

func (s *stopwatch) tick() {
	if s.elapsed += time.Second; !s.running {
		s.elapsed = 0
	}
	s.longest = max(s.longest, s.elapsed)
}

// countUntil applies the latest sample to the seconds that have passed since it was taken.
func (c *downtimeClient) countUntil(now time.Duration) {
	for len(c.answered) < int(now.Seconds()) {
		c.answered = append(c.answered, c.answers)
		c.repairWait.tick()
		c.requestWait.tick()
		c.retryWait.tick()
	}
}

func placementOf(b simulator.LoadBalancerState) placement {
	return placement{zone: b.AvailabilityZone, flavor: b.FlavorID != "", ovn: b.Provider == "ovn"}
}

// hasOpenRequest reports whether the last request is not fulfilled yet.
func (c *downtimeClient) hasOpenRequest() bool {
	return c.current.ID == c.mustReplace || placementOf(c.current) != c.wanted
}

// watch takes one sample of a Service.
func (r *downtimeRun) watch(c *downtimeClient, balancers []simulator.LoadBalancerState) {
	r.watchOriginal(c, balancers)
	c.answers = r.probe(c, balancers)
	creating := c.watchRecreation(balancers)
	// An invalid guest cannot be put on a new load balancer. It prevents a replacement as long as it may have clients.
	hasInvalidGuest := r.invalidGuest && c.kind == kindShared
	valid := !hasInvalidGuest || c.service != guestService
	mayReplace := c.kind.movable() && !hasInvalidGuest || r.mayRecreate(c)
	needsRepair := valid && !c.answers && c.failureVisible
	c.repairWait.running = needsRepair && mayReplace && r.canBuild(placementOf(c.current))
	c.requestWait.running = c.hasOpenRequest() && !hasInvalidGuest && r.canBuild(c.wanted)
	c.retryWait.running = c.recreating && !creating
}

// watchRecreation notices when the Service loses its load balancer, and reports whether the next one is on its way.
func (c *downtimeClient) watchRecreation(balancers []simulator.LoadBalancerState) (creating bool) {
	exists := slices.ContainsFunc(balancers, func(b simulator.LoadBalancerState) bool {
		return b.ID == c.current.ID && b.ProvisioningStatus != "PENDING_DELETE"
	})
	if c.recreating = !exists && !c.answers && !c.kind.movable(); !c.recreating {
		return false
	}
	for _, b := range balancers {
		successor := b.VIPAddress == c.current.VIPAddress || len(b.AdditionalVIPs) > 0 && slices.Equal(b.AdditionalVIPs, c.current.AdditionalVIPs)
		if successor && b.ProvisioningStatus != "ERROR" && b.ProvisioningStatus != "PENDING_DELETE" {
			if creating = true; !slices.Contains(c.creates, b.ID) {
				c.creates = append(c.creates, b.ID)
			}
		}
	}
	return creating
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
	recovered := !slices.ContainsFunc(statuses, func(status string) bool { return status != "ACTIVE" })
	c.failureVisible = c.failureVisible && !recovered || slices.Contains(statuses, "ERROR")
}

// mayRecreate reports whether the controller has evidence that the original load balancer serves no clients.
// The statistics of the provider ovn are always zero, so they are not evidence.
func (r *downtimeRun) mayRecreate(c *downtimeClient) bool {
	noTraffic := c.kind.hasAmphora() && !r.history.noStatistics && c.fault.freezesStatistics()
	noMembers := c.fault != faultNone && r.firstNode >= initialNodes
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
	if id := owners[c.addresses[0]]; id != c.current.ID {
		c.current = r.w.cloud.LoadBalancer(id)
		c.switches++
	}
	return slices.Equal(r.published(c), c.addresses)
}

// forwards reports whether the configuration in effect on a load balancer sends a port to a node that runs.
func (r *downtimeRun) forwards(id string, port v1.ServicePort) bool {
	b := r.w.cloud.ServedLoadBalancer(id)
	i := slices.IndexFunc(b.Listeners, func(l simulator.ListenerState) bool {
		return l.AdminStateUp && l.Port == int(port.Port) && l.Protocol == string(port.Protocol)
	})
	return i >= 0 && b.AdminStateUp && slices.ContainsFunc(b.Pools, func(p simulator.PoolState) bool {
		return p.ID == b.Listeners[i].DefaultPoolID && slices.ContainsFunc(p.Members, func(m simulator.MemberState) bool {
			return m.AdminStateUp && m.Weight > 0 && m.Port == int(port.NodePort) && r.isRunningNode(m.Address)
		})
	})
}

func (r *downtimeRun) isRunningNode(address string) bool {
	for i := r.firstNode; i < r.nextNode; i++ {
		if slices.Contains(r.w.servers[nodeName(i)].Addresses, address) {
			return i > 0 || !r.shutOff
		}
	}
	return false
}
