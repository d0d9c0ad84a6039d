package verify

import (
	"fmt"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/text"
)

// blameStrayPods records the nodes whose pods are outside their pod CIDRs, and reports whether that explains all paths
// of a culprit. The culprit may be another node: a sound one looks deaf if only stray pods send to it.
func (d *diagnosis) blameStrayPods(c culprit) bool {
	ipv6 := c.paths[0].ipv6()
	var strays []*node
	for _, p := range c.paths {
		ends := lists.Filter([]*node{p.from, p.to}, func(n *node) bool { return d.hasStrayPods(n, ipv6) })
		if len(ends) == 0 {
			return false
		}
		strays = appendNew(strays, ends...)
	}
	if d.hasProvenCause(c) {
		return false
	}
	if slices.Contains(strays, c.node) {
		strays = []*node{c.node} // the others may have a tunnel that works
	}
	for _, n := range strays {
		d.blamed[n] = true
		cidrs := strings.Join(appendNew([]string{n.Spec.PodCIDR}, n.Spec.PodCIDRs...), ", ")
		d.add(CheckPods, n, fmt.Sprintf("%s: %s is outside %s", n.Name, inFamily(n.server, ipv6), cidrs), Finding{Reason: DroppedOnTheWay,
			Cause: "The node's pods have addresses outside its pod CIDR, which routes and address pairs do not carry. Without a tunnel, Cilium needs " +
				"ipam.mode=kubernetes and Calico the IPAM HostLocal. With the CNI template, /etc/cni/net.d has the file of an earlier pod CIDR, or of another package.",
			Fix: []text.Command{text.Commandf("underlay explain node %s", n.Name)}})
	}
	return true
}

func (d *diagnosis) hasStrayPods(n *node, ipv6 bool) bool {
	if d.routesOff || n.Spec.PodCIDR == "" {
		return false
	}
	address := inFamily(n.server, ipv6)
	return address.IsValid() && !n.podCIDR(address).IsValid()
}

// hasProvenCause reports whether the API or a trace shows a fault. Stray pods are only a likely cause: a plugin may carry them.
func (d *diagnosis) hasProvenCause(c culprit) bool {
	if d.hopAtFault(c) != nil {
		return true
	}
	requests := c.lostRequests()
	if d.follow(requests).arrives {
		return true
	}
	_, blocked := d.blockedByGroups(c.paths[0], "udp")
	return blocked && len(requests) == len(c.paths) && d.paired(requests[0])
}
