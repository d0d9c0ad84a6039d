package config

import (
	"fmt"
	"path"
	"slices"
)

// maxAttachLimit is the default and the maximum of node-volume-attach-limit, as in
// cinder-csi-plugin.
const maxAttachLimit = 256

// checkCombinations validates settings that depend on each other.
func (r *reader) checkCombinations() {
	for _, b := range r.blocks {
		switch target := b.target.(type) {
		case *Global:
			r.checkGlobal(b, target)
		case *Networking:
			r.checkNetworking(b, target)
		case *Route:
			r.checkRoute(b, target)
		case *LoadBalancer:
			r.checkBalancer(b, target)
			r.checkFloating(b, target.FloatingSubnetID, target.FloatingSubnet, target.FloatingSubnetTags)
		case *LoadBalancerClass:
			r.checkFloating(b, target.FloatingSubnetID, target.FloatingSubnet, target.FloatingSubnetTags)
		case *BlockStorage:
			r.checkStorage(b, target)
		}
	}
}

func (r *reader) checkNetworking(b *block, n *Networking) {
	for _, name := range n.PublicNetworkNames {
		if slices.Contains(n.InternalNetworkNames, name) {
			r.addProblem(b, "internal-network-name", Warning, fmt.Sprintf("network %s is both public and internal, and is treated as public", quote(clip(name))), "write it under one of the two")
		}
	}
}

func (r *reader) checkRoute(b *block, route *Route) {
	switch {
	case route.AllowClusterCIDR && route.OnLink:
		r.addProblem(b, "allow-cluster-cidr", Error, "on-link routes lead only to the nodes' pod CIDRs, so the two keys exclude each other", "remove this key or on-link")
	case route.AllowClusterCIDR && !route.AddressPairsOnly && !b.bad["address-pairs-only"]:
		r.addProblem(b, "allow-cluster-cidr", Error, "the key requires address-pairs-only", "add address-pairs-only=true, which removes this cluster's routes from the router")
	case route.UsesOnLink():
		r.addProblem(b, "on-link", Note, "all nodes need one network and the files of `underlay node-config --on-link`; kube-proxy's strictARP must be off; pods cannot be members of load balancers", "")
	case route.OnLink:
		r.addProblem(b, "on-link", Warning, "the router still gets a route for each node, so its limit applies", "add address-pairs-only=true once all nodes have their on-link routes")
	}
	if route.Present && route.RouterID == "" && !route.AddressPairsOnly && !b.bad["router-id"] {
		r.addProblem(b, "router-id", Note, "no router is named, so the router on the nodes' subnet is used; without the section there are no routes", "")
	}
}

func (r *reader) checkBalancer(b *block, l *LoadBalancer) {
	if l.LBVersion != "" && l.LBVersion != "v2" {
		b.clear("lb-version") // the open enum has already reported it
	}
	l.noteWrittenDefaults(b)
	switch {
	case l.LBProvider != "ovn", l.LBMethod == "SOURCE_IP_PORT":
	case l.LBMethod == "SOURCE_IP":
		r.addProblem(b, methodKey, Note, "with the ovn provider only load balancers that have SOURCE_IP keep it; the others get SOURCE_IP_PORT", "")
	default:
		if b.has(methodKey) {
			r.addProblem(b, methodKey, Note, "the ovn provider supports only SOURCE_IP_PORT, so that method is used", "write lb-method=SOURCE_IP_PORT, or remove the line")
		}
		b.derive(methodKey, "SOURCE_IP_PORT", providerKey)
	}
	if l.MonitorTimeout > l.MonitorDelay {
		key := "monitor-timeout"
		if !b.has(key) {
			key = "monitor-delay"
		}
		r.addProblem(b, key, Warning, fmt.Sprintf("a check times out after %s, but checks run every %s", l.MonitorTimeout, l.MonitorDelay),
			"make monitor-timeout at most as long as monitor-delay")
	}
	if ref := l.DefaultTLSContainerRef; ref != "" && l.ContainerStore == "barbican" {
		if _, faults := checkUUID(nil, path.Base(ref)); faults != nil {
			r.addProblem(b, "default-tls-container-ref", Warning, "it does not end in the ID of a Barbican container or secret",
				"write the whole reference, or container-store=external")
		}
	}
}

// checkFloating reports which setting for the subnet of floating IPs wins.
func (r *reader) checkFloating(b *block, id, name, tags string) {
	if id == "" {
		return
	}
	if name != "" {
		r.addProblem(b, "floating-subnet", Note, "the key has no effect: floating-subnet-id takes precedence", "remove one of them")
	}
	if tags != "" {
		r.addProblem(b, "floating-subnet-tags", Note, "the key has no effect: floating-subnet-id takes precedence", "remove one of them")
	}
}

func (r *reader) checkStorage(b *block, s *BlockStorage) {
	const key = "node-volume-attach-limit"
	if s.NodeVolumeAttachLimit >= 1 && s.NodeVolumeAttachLimit <= maxAttachLimit {
		return
	}
	r.addProblem(b, key, Warning, fmt.Sprintf("%d is out of range, so %d is used", s.NodeVolumeAttachLimit, maxAttachLimit), "write a number from 1 to 255, or remove the key to let each node count its free slots")
	s.NodeVolumeAttachLimit = maxAttachLimit
}
