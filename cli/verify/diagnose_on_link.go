package verify

import "underlay/internal/text"

// onLinkCheckCommand returns the command that restores a node's on-link routes, and prints what keeps other nodes from
// reaching the node.
func onLinkCheckCommand(n *node) text.Command {
	return text.Commandf("ssh %s sudo sh /etc/underlay/pods-on-link.sh", n.Name)
}

// onLinkUnreachableCause returns the finding for a node whose pods receive nothing, although the API shows no fault. It
// applies to clusters that use the routes of `underlay node-config --on-link`.
func onLinkUnreachableCause(n *node) Finding {
	return Finding{Reason: OnLinkUnreachable,
		Cause: "On-link routes do not lead to the node's pods. Most often the node does not answer ARP for its pods' gateway, because of kube-proxy's strictARP (arp_ignore). " +
			"Otherwise the other nodes lack the routes or have them for another size of pod CIDR, the node is on another network, or its firewall drops the packets.",
		Fix: []text.Command{"# every node needs the files of underlay node-config --on-link. This checks one:", onLinkCheckCommand(n)}}
}

// onLinkRoutesMissingCause returns the finding for a node whose pods cannot send to any other node, although the API
// shows no fault. It applies to clusters that use the routes of `underlay node-config --on-link`.
func onLinkRoutesMissingCause(n *node) Finding {
	return Finding{Reason: OnLinkRoutesMissing,
		Cause: "Most likely the node lacks its on-link routes, and sends packets for pods to the router, which has none. Otherwise its firewall drops them.",
		Fix: []text.Command{
			"# the node needs the files of underlay node-config --on-link. Then:", onLinkCheckCommand(n),
			text.Commandf("ssh %s sudo systemctl enable --now pods-on-link.timer", n.Name),
		}}
}
