package explain

import (
	"context"
	"net/netip"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/yaml"

	"underlay/internal/lists"
)

// strictARP reports whether kube-proxy sets arp_ignore on nodes with on-link routes. It is false unless kubeadm's
// ConfigMap can be read.
func (s *checker) strictARP(ctx context.Context) bool {
	return s.Config.Route.UsesOnLink() && s.setsARPIgnore.get(func() bool {
		configMap := s.snapshot.ConfigMap(ctx, metav1.NamespaceSystem, "kube-proxy").Value
		return configMap != nil && setsStrictARP(configMap)
	})
}

func setsStrictARP(configMap *v1.ConfigMap) bool {
	var proxy struct {
		Mode string `json:"mode"`
		IPVS struct {
			StrictARP bool `json:"strictARP"`
		} `json:"ipvs"`
	}
	err := yaml.Unmarshal([]byte(configMap.Data["config.conf"]), &proxy)
	return err == nil && proxy.Mode == "ipvs" && proxy.IPVS.StrictARP
}

// onLinkHop checks whether on-link routes to the node's pod CIDRs can work. It cannot check the routes themselves,
// because no API shows the nodes' routing tables.
func (f *nodeFacts) onLinkHop(targets []netip.Prefix) Hop {
	var hops []Hop
	for _, target := range targets {
		hops = append(hops, f.onLinkTo(f.cidrOf(target)))
	}
	return mergeParallel(hops)
}

func (f *nodeFacts) onLinkTo(cidr netip.Prefix) Hop {
	switch far := f.majorityElsewhere(cidr); {
	case len(far) > 0: // report the fault for the nodes that are in the minority
		return broken(hopRoute, "the node is on a different network from "+joinTruncated(far),
			"On-link routes work only between nodes on the same network.",
			"# move the node to the network of the other nodes, or use routes on the router: docs/how-to/run-without-a-cni-plugin.md")
	case f.strictARP && cidr.Addr().Is4():
		return broken(hopRoute, "kube-proxy has strictARP enabled",
			"With strictARP, a node does not answer ARP requests for its pods' gateway, which is the next hop of the on-link routes.",
			seeManual(manualStrictARP))
	}
	return none(hopRoute, "on-link route for "+cidr.String()+" via "+cidr.Addr().Next().String()+", if the nodes have their routes")
}

// link divides the nodes by whether they have an address on one network. near are the names of those that do, and far
// of those that do not. Nodes without a known port are in neither.
type link struct {
	near sets.Set[string]
	far  []string
}

// majorityElsewhere returns the nodes that are not on the network of the pod CIDR's next hop. It returns nil unless
// they outnumber the other nodes on that network.
func (f *nodeFacts) majorityElsewhere(cidr netip.Prefix) []string {
	_, port := f.nextHop(cidr)
	if port == nil {
		return nil
	}
	l := f.linkOf(port.NetworkID)
	near, far := l.near.Len(), l.far
	if l.near.Has(f.node.Name) {
		near--
	} else { // the port's address is not in the node's status
		far = lists.Filter(far, func(name string) bool { return name != f.node.Name })
	}
	if len(far) <= near {
		return nil
	}
	return far
}

func (n *network) linkOf(networkID string) link {
	return n.links.Get(networkID, func() link {
		l := link{near: sets.New[string]()}
		for _, node := range lists.Pointers(n.nodes) {
			switch addresses := n.peersOf[node.Name]; {
			case len(addresses) == 0:
			case first(addresses, func(p *peer) bool { return p.port.NetworkID == networkID }) != nil:
				l.near.Insert(node.Name)
			default:
				l.far = append(l.far, node.Name)
			}
		}
		return l
	})
}
