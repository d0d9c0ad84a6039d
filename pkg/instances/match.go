package instances

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"

	"underlay/internal/nodeidentity"
)

// ambiguousError means that several servers have the Node's name and nothing
// identifies the right one.
type ambiguousError struct {
	node string
	ids  []string // sorted
}

func (e *ambiguousError) Error() string {
	return fmt.Sprintf("%d servers match the name of node %s: %s", len(e.ids), e.node, strings.Join(e.ids, ", "))
}

// find looks for the Node's server in the list: by system UUID and provider ID, as
// nodeidentity says; else by exact name; else by hostname, without regard to case. A server with the exact
// name does not displace one that has the hostname and an address of the Node.
// nil means not in this list, which does not mean that there is none.
func (i *serverIndex) find(node *v1.Node) (*Server, error) {
	if id := nodeidentity.Of(node).Server(i.has); id != "" {
		return i.byID[id], nil
	}
	named, hosts := i.byName[node.Name], i.byHost[strings.ToLower(node.Name)]
	mine := nodeIPs(node)
	hasNodeIP := func(s *Server) bool { return hasAny(s, mine) }
	onlyHostFits := slices.ContainsFunc(hosts, hasNodeIP) && !slices.ContainsFunc(named, hasNodeIP)
	if len(named) == 0 || onlyHostFits {
		return choose(node, hosts)
	}
	return choose(node, named)
}

// bySystemUUID returns the server that the Node's kubelet reports running on, or nil if no server in the list has its
// system UUID.
func (i *serverIndex) bySystemUUID(node *v1.Node) *Server {
	for _, id := range nodeidentity.Of(node).FromSystemUUID {
		if s := i.byID[id]; s != nil {
			return s
		}
	}
	return nil
}

// systemUUIDDiffers reports whether the Node's system UUID matches none of the servers.
func systemUUIDDiffers(node *v1.Node, servers []string) bool {
	ids := nodeidentity.Of(node).FromSystemUUID
	return len(ids) > 0 && !slices.ContainsFunc(servers, func(id string) bool { return slices.Contains(ids, id) })
}

// matchesNameOnly reports whether a server matches the Node's name but not its system UUID. If the list is older than
// the Node's own server, such a server belongs to another cluster in the project.
func matchesNameOnly(node *v1.Node, found *Server) bool {
	return found != nil && node.Spec.ProviderID == "" && systemUUIDDiffers(node, []string{found.ID})
}

// choose takes the only candidate; among several, the only one that is not
// soft-deleted; else the only one that has an address of the Node.
func choose(node *v1.Node, candidates []*Server) (*Server, error) {
	if len(candidates) == 0 {
		return nil, nil
	}
	if living := filter(candidates, func(s *Server) bool { return s.Status != statusSoftDeleted }); len(living) > 0 {
		candidates = living
	}
	if len(candidates) > 1 {
		mine := nodeIPs(node)
		if matching := filter(candidates, func(s *Server) bool { return hasAny(s, mine) }); len(matching) > 0 {
			candidates = matching
		}
	}
	if len(candidates) == 1 {
		return candidates[0], nil
	}
	ids := make([]string, 0, len(candidates))
	for _, s := range candidates {
		ids = append(ids, s.ID)
	}
	slices.Sort(ids)
	return nil, &ambiguousError{node: node.Name, ids: ids}
}

func filter(servers []*Server, keep func(*Server) bool) []*Server {
	var kept []*Server
	for _, s := range servers {
		if keep(s) {
			kept = append(kept, s)
		}
	}
	return kept
}

// nodeIPs returns the addresses in the Node's status, and those of the kubelet's --node-ip.
func nodeIPs(node *v1.Node) map[netip.Addr]bool {
	texts := strings.Split(node.Annotations[cloudproviderapi.AnnotationAlphaProvidedIPAddr], ",")
	for _, a := range node.Status.Addresses {
		texts = append(texts, a.Address)
	}
	ips := map[netip.Addr]bool{}
	for _, text := range texts {
		if addr, err := netip.ParseAddr(strings.TrimSpace(text)); err == nil {
			ips[addr.Unmap()] = true
		}
	}
	return ips
}

func hasAny(s *Server, ips map[netip.Addr]bool) bool {
	return slices.ContainsFunc(s.Addresses, func(a Address) bool {
		addr, err := netip.ParseAddr(a.Address)
		return err == nil && ips[addr.Unmap()]
	})
}
