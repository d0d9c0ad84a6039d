package status

import (
	"cmp"

	"underlay/cli/explain"
	"underlay/internal/nodestate"
)

// Node is the status of one pod CIDR of a node; CIDR is "" for a node without one.
type Node struct {
	Node  string `json:"node"`
	Ready bool   `json:"ready"`
	CIDR  string `json:"podCIDR"`
	// NextHop is the next hop of the route, "" without a route. OK is true if it is an address of the node, and the cloud
	// delivers the packets there.
	NextHop string `json:"nextHop"`
	OK      bool   `json:"routeOK"`
	// RoutesOff: the controller manager keeps no pod routes, and no other route leads to the node.
	RoutesOff bool `json:"routesOff,omitempty"`
	// Fault is why the node loses packets. Mark is its word in the table, if a route leads to the node all the same.
	Fault Fault  `json:"notServing,omitzero"`
	Mark  string `json:"-"`
}

// marks are the words for the hops that can lose packets behind a route that leads to the node.
var marks = map[string]string{"port": "port down", "router": "router failure", "route": "conflicting route", "address pairs": "no address pair"}

func newNode(found explain.RouteSurvey) Node {
	n := Node{Node: found.Node.Name, Ready: nodestate.Ready(found.Node)}
	if len(found.Outages) > 0 {
		n.Fault = newFault(*cmp.Or(found.Fault, &found.Outages[0]))
	}
	if !found.CIDR.IsValid() {
		return n
	}
	n.CIDR = found.CIDR.String()
	switch {
	case found.Routed:
		n.NextHop = found.NextHop
		if found.Fault != nil {
			n.Mark = marks[found.Fault.Hop]
		}
		n.OK = n.Mark == ""
	case found.Off:
		n.RoutesOff = true
	case found.Unread != nil:
		n.NextHop = Unknown
	default:
		n.NextHop = found.NextHop
	}
	return n
}
