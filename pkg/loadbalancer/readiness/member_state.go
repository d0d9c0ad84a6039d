package readiness

import (
	"maps"
	"slices"
	"time"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// heartbeatInterval is how long an amphora can take to report a health check result to Octavia. Source:
	// octavia/common/config.py, heartbeat_interval.
	heartbeatInterval = 10 * time.Second
	// monitorTimeout is the minimum time that a pod waits for a successful health check. After that, the pod becomes
	// ready anyway if the health monitor has no result for it, or if no member of the pool passes.
	monitorTimeout = time.Minute
)

// memberState is the state of a pod in a load balancer. Higher values are further from ready.
type memberState int

const (
	// joined means that the pod no longer has to wait for this load balancer.
	joined memberState = iota
	// onlineUnconfirmed means that the member is ONLINE, but too new for that to be reliable: every new member is ONLINE
	// until its health checks fail.
	onlineUnconfirmed
	// unchecked means that the health monitor has no result for the member yet.
	unchecked
	// failing means that the member fails its health checks. If no member passes, this state ends after a timeout.
	failing
	// missing means that the pod is not yet a member of every pool that needs it.
	missing
)

func (v memberState) String() string {
	return [...]string{
		"it is a member",
		"it is a new member, and Octavia's health checks have no reliable result yet",
		"it is a member, and Octavia's health monitor has not checked it yet",
		"it is a member, but fails Octavia's health checks while other members pass",
		"it is not a member yet",
	}[v]
}

// onlineConfirmationDelay returns how long Octavia can take to detect a failing member on these ports. Until then, a new
// member's ONLINE status proves nothing.
func onlineConfirmationDelay(ports []spec.PodPort) time.Duration {
	var longest time.Duration
	for _, port := range ports {
		longest = max(longest, port.Detection)
	}
	return longest + heartbeatInterval
}

// evaluateMembers returns the state of a waiting pod in a load balancer. pools holds the members by pool ID, and is nil
// if there is no load balancer. age is how long the pod has been a member and waiting for its health checks. The result
// is:
//
//	missing            if a port has no ACTIVE member for the pod, unless the port waits for its certificate
//	onlineUnconfirmed  if the member is ONLINE, but younger than onlineConfirmationDelay
//	unchecked          if the health monitor has no result, until monitorTimeout
//	failing            if the member fails while another passes, so that continuing a rollout would lose requests
//	joined             otherwise
//
// A health monitor that fails for all members, or never has a result, therefore blocks a pod only until the timeout.
func evaluateMembers(pod string, ports []spec.PodPort, pools map[string][]tree.Member, age time.Duration) memberState {
	ports = slices.DeleteFunc(slices.Clone(ports), func(port spec.PodPort) bool { return len(port.Targets[pod]) == 0 })
	if len(ports) == 0 || pools == nil {
		return missing
	}
	worst := joined
	// Match each pool to only one port. Two ports with the same target have separate pools, and the pod must be in
	// both.
	unmatched := maps.Clone(pools)
	// Ports that need a TLS Secret are matched last, because they might not have a pool yet.
	for _, needsSecret := range []bool{false, true} {
		for _, port := range ports {
			if port.NeedsSecret != needsSecret {
				continue
			}
			switch id, at := findMember(unmatched, port.Targets[pod]); {
			case at >= 0:
				worst = max(worst, evaluateHealth(unmatched[id], at, age, onlineConfirmationDelay(ports)))
				delete(unmatched, id)
			case !needsSecret || anyPoolMayBelongToPort(unmatched, port):
				return missing
			}
		}
	}
	if len(pools) > 0 && len(unmatched) == len(pools) {
		return missing
	}
	return worst
}

// findMember returns the ID of a pool that has one of the targets as an ACTIVE member, and the index of that member. The
// index is -1 if there is none.
func findMember(pools map[string][]tree.Member, targets []tree.Target) (pool string, at int) {
	for id, members := range pools {
		at := slices.IndexFunc(members, func(m tree.Member) bool {
			return slices.Contains(targets, m.Target) && (m.Provisioning == tree.Active || m.Provisioning == "")
		})
		if at >= 0 {
			return id, at
		}
	}
	return "", -1
}

// anyPoolMayBelongToPort reports whether one of pools might belong to the port. The pools do not say which port they
// belong to, so it assumes that a pool does if the pool is empty, or has one of the port's targets as a member.
func anyPoolMayBelongToPort(pools map[string][]tree.Member, port spec.PodPort) bool {
	targets := slices.Concat(slices.Collect(maps.Values(port.Targets))...)
	for _, members := range pools {
		if len(members) == 0 || slices.ContainsFunc(members, func(m tree.Member) bool { return slices.Contains(targets, m.Target) }) {
			return true
		}
	}
	return false
}

// evaluateHealth returns the state of members[at] according to its operating status. age is how long the member has
// been waiting for its health checks, and confirmAfter is the age from which the status ONLINE is reliable.
func evaluateHealth(members []tree.Member, at int, age, confirmAfter time.Duration) memberState {
	withinTimeout := age < max(monitorTimeout, confirmAfter)
	switch status := members[at].Operating; {
	case status == tree.Online && age < confirmAfter:
		return onlineUnconfirmed
	case status == tree.Offline && withinTimeout:
		return unchecked
	case status == tree.Unhealthy && (withinTimeout || slices.ContainsFunc(members, func(m tree.Member) bool { return m.Operating == tree.Online })):
		return failing
	default:
		return joined
	}
}
