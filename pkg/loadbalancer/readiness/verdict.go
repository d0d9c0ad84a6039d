package readiness

import (
	"maps"
	"slices"
	"time"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// heartbeat is the time after which Octavia learns a result of a health monitor.
	// Source: octavia/common/config.py, heartbeat_interval.
	heartbeat = 10 * time.Second
	// monitorTimeout is how long a member waits for a health monitor that has no result, or fails for all members,
	// unless the monitor itself is slower.
	monitorTimeout = time.Minute
)

// verdict is the state of a pod in a load balancer; higher is worse.
type verdict int

const (
	joined verdict = iota
	// unproven: it is ONLINE, as every new member is until its checks have failed.
	unproven
	// unchecked: its health monitor has no result yet.
	unchecked
	// failing: its health monitor finds that it does not answer, while others do.
	failing
	missing
)

func (v verdict) String() string {
	return [...]string{
		"it is a member",
		"it is a new member, and Octavia's health checks have no reliable result yet",
		"it is a member, and Octavia's health monitor has not checked it yet",
		"it is a member, but fails Octavia's health checks while other members pass",
		"it is not a member yet",
	}[v]
}

// proofTime is the age from which a member of all these ports is ONLINE only if it answers.
func proofTime(ports []spec.PodPort) time.Duration {
	var longest time.Duration
	for _, port := range ports {
		longest = max(longest, port.Detection)
	}
	return longest + heartbeat
}

// evaluateMembers returns the state of a waiting pod in a load balancer. pools are the members of the load balancer,
// nil if there is none; age is how long the pod is known to be a member.
//
//	no pool has a target of some port, ACTIVE          → missing, unless that port waits for its certificate
//	it is ONLINE, and younger than proofTime           → unproven
//	its health monitor has no result, for a minute     → unchecked
//	its health monitor fails, another member's does not → failing: who replaces that one loses requests
//	else                                               → joined
//
// So a health monitor that fails for all members, or never has a result, blocks no pod.
func evaluateMembers(pod string, ports []spec.PodPort, pools map[string][]tree.Member, age time.Duration) verdict {
	ports = slices.DeleteFunc(slices.Clone(ports), func(port spec.PodPort) bool { return len(port.Targets[pod]) == 0 })
	if len(ports) == 0 || pools == nil {
		return missing
	}
	worst := joined
	free := maps.Clone(pools) // ports with the same target have a pool each
	// The ports that must have a pool choose first.
	for _, needsSecret := range []bool{false, true} {
		for _, port := range ports {
			if port.NeedsSecret != needsSecret {
				continue
			}
			switch id, at := findMember(free, port.Targets[pod]); {
			case at >= 0:
				worst = max(worst, health(free[id], at, age, proofTime(ports)))
				delete(free, id)
			case !needsSecret || hasPool(free, port):
				return missing
			}
		}
	}
	if len(pools) > 0 && len(free) == len(pools) {
		return missing
	}
	return worst
}

// findMember returns a pool that has one of the targets as an ACTIVE member, and its index; -1 for none.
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

// hasPool reports whether one of the pools may be the port's: it has one of the port's pods, or no member at all.
func hasPool(pools map[string][]tree.Member, port spec.PodPort) bool {
	targets := slices.Concat(slices.Collect(maps.Values(port.Targets))...)
	for _, members := range pools {
		if len(members) == 0 || slices.ContainsFunc(members, func(m tree.Member) bool { return slices.Contains(targets, m.Target) }) {
			return true
		}
	}
	return false
}

// health evaluates the result of the health monitor for a member.
func health(members []tree.Member, at int, age, proof time.Duration) verdict {
	patient := age < max(monitorTimeout, proof)
	switch status := members[at].Operating; {
	case status == tree.Online && age < proof:
		return unproven
	case status == tree.Offline && patient:
		return unchecked
	case status == tree.Unhealthy && (patient || slices.ContainsFunc(members, func(m tree.Member) bool { return m.Operating == tree.Online })):
		return failing
	default:
		return joined
	}
}
