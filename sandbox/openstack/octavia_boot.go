package openstack

import "time"

// AmphoraBootFault is the reason why new amphorae do not work.
type AmphoraBootFault int

const (
	// NoBootFault lets amphorae start.
	NoBootFault AmphoraBootFault = iota
	// BootWithoutHost means that Nova has no capacity. Octavia gives up at its next poll of the server,
	// after at most 10 seconds (ComputeWait in octavia/controller/worker/v2/tasks/compute_tasks.py).
	BootWithoutHost
	// BootWithoutAgent means that the server starts, but Octavia cannot reach its agent. Octavia gives up after
	// the pace's Create and Unreachable (AmphoraComputeConnectivityWait in tasks/amphora_driver_tasks.py).
	BootWithoutAgent
	// BootWithoutNodes means that the amphora starts and accepts changes, but reaches no member for as long as it
	// exists. The load balancer becomes ACTIVE and forwards nothing. Only a health monitor shows that: see
	// SetBackendAnswers for when its members go to ERROR.
	BootWithoutNodes
)

// bootScope selects load balancers by the value of an attribute. The zero value selects all.
type bootScope struct{ attribute, value string }

type bootFaults map[bootScope]AmphoraBootFault

// of returns the fault that a new amphora of a load balancer meets first.
func (f bootFaults) of(b *loadBalancer) AmphoraBootFault {
	if b.provider == providerOVN {
		return NoBootFault
	}
	first := NoBootFault
	for scope, fault := range f {
		if b.values.text(scope.attribute) == scope.value && (first == NoBootFault || fault < first) {
			first = fault
		}
	}
	return first
}

// lbComputePoll is the default of amp_active_wait_sec.
const lbComputePoll = 10 * time.Second

// SetAmphoraBootFault sets the fault of the creates and failovers that begin from now on. It does not
// affect the provider ovn or AddLoadBalancer.
//
// A failed create deletes the VIP port that Octavia has made, although the load balancer still shows the port
// and its address (AllocateVIP.revert in tasks/network_tasks.py). A failed failover keeps the port and the
// old amphora, which Octavia deletes only after the new one has started (get_failover_LB_flow).
func (c *Cloud) SetAmphoraBootFault(fault AmphoraBootFault) { c.setBootFault(bootScope{}, fault) }

// SetZoneBootFault is like SetAmphoraBootFault, for the load balancers of one availability zone; "" selects those
// that name none. If several faults apply to an amphora, it meets the one that comes first in its boot.
func (c *Cloud) SetZoneBootFault(zone string, fault AmphoraBootFault) {
	c.setBootFault(bootScope{"availability_zone", zone}, fault)
}

// SetFlavorBootFault is like SetZoneBootFault, for the load balancers of one flavor.
func (c *Cloud) SetFlavorBootFault(flavorID string, fault AmphoraBootFault) {
	c.setBootFault(bootScope{"flavor_id", flavorID}, fault)
}

func (c *Cloud) setBootFault(scope bootScope, fault AmphoraBootFault) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.octavia.settle()
	if fault == NoBootFault {
		delete(c.octavia.bootFaults, scope)
	} else {
		c.octavia.bootFaults[scope] = fault
	}
}

// FailOverLoadBalancer starts a failover, as an administrator or the health manager does. It returns false
// if Octavia would refuse: the load balancer is missing, is PENDING, or has the provider ovn.
func (c *Cloud) FailOverLoadBalancer(id string) bool {
	return adminChange(c, "fail over "+id, func(o *octavia) (bool, error) {
		b, found := lbFind[*loadBalancer](o, id)
		return found && o.beginFailover(b, time.Now()) == nil, nil
	})
}

// boot begins a create or a failover.
func (o *octavia) boot(b *loadBalancer, change lbChange, start time.Time) {
	pace := o.pace.Create
	switch o.bootFaults.of(b) {
	case NoBootFault:
	case BootWithoutHost:
		change.fails, change.releasesVIP = true, !change.failover
		pace = min(pace, lbComputePoll)
	case BootWithoutAgent:
		change.fails, change.releasesVIP = true, !change.failover
		pace += o.pace.Unreachable
	case BootWithoutNodes:
		if change.failover {
			change.isolates = true // the old amphora serves until the failover ends
		} else {
			b.isolated = true
		}
	}
	o.wait(b, start, pace, change)
}
