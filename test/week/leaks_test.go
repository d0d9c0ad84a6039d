package week

import "strings"

// countObjects returns the number of objects in the cloud by kind.
func (c *cluster) countObjects() map[string]int {
	return map[string]int{
		"volume": len(c.cloud.Volumes()), "snapshot": len(c.cloud.Snapshots()), "backup": len(c.cloud.Backups()),
		"load balancer": len(c.cloud.LoadBalancers()), "floating IP": len(c.cloud.FloatingIPs()), "certificate": c.recorder.certificates,
		"port": len(c.cloud.Ports()), "security group": len(c.cloud.SecurityGroups()), "route": len(c.cloud.Router(c.cloud.RouterID).Routes),
	}
}

// findLeaks also finds what belongs to operations that timed out, which a real sidecar would still be retrying.
func (c *cluster) findLeaks() outcome {
	left := c.countObjects()
	for kind, count := range c.initialObjects {
		left[kind] -= count
	}
	if leaks := formatCounts(left); len(leaks) > 0 {
		return outcome{result: "LEFT: " + strings.Join(leaks, ", ")}
	}
	return outcome{result: "ok"}
}
