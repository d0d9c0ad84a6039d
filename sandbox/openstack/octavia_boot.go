package openstack

import "time"

// AmphoraBootFault is the reason why no new amphora starts.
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
)

// lbComputePoll is the default of amp_active_wait_sec.
const lbComputePoll = 10 * time.Second

// SetAmphoraBootFault makes the creates and failovers that begin from now on end in ERROR. It does not
// affect the provider ovn or AddLoadBalancer.
//
// A failed create deletes the VIP port that Octavia has made, although the load balancer still shows the port
// and its address (AllocateVIP.revert in tasks/network_tasks.py). A failed failover keeps the port and the
// old amphora, which Octavia deletes only after the new one has started (get_failover_LB_flow).
func (c *Cloud) SetAmphoraBootFault(fault AmphoraBootFault) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.octavia.bootFault = fault
}

// FailOverLoadBalancer starts a failover, as an administrator or the health manager does. It returns false
// if Octavia would refuse: the load balancer is missing, is PENDING, or has the provider ovn.
func (c *Cloud) FailOverLoadBalancer(id string) bool {
	return adminChange(c, "fail over "+id, func(o *octavia) (bool, error) {
		b, found := lbFind[*loadBalancer](o, id)
		return found && o.beginFailover(b) == nil, nil
	})
}

// boot begins a create or a failover.
func (o *octavia) boot(b *loadBalancer, change lbChange) {
	pace := o.pace.Create
	if o.bootFault != NoBootFault && b.provider != providerOVN {
		change.fails, change.releasesVIP = true, !change.failover
		if o.bootFault == BootWithoutHost {
			pace = min(pace, lbComputePoll)
		} else {
			pace += o.pace.Unreachable
		}
	}
	o.wait(b, pace, change)
}
