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

// find returns the Node's server from the indexed server list. It searches by system UUID and provider ID (see package
// nodeidentity), then by exact name, and then by hostname, ignoring case. A server that has both the hostname and one
// of the Node's addresses is preferred to one that has only the exact name.
//
// find returns nil if the server is not in this list, although the server may still exist. It returns an
// *ambiguousError if several servers match equally well.
func (i *serverIndex) find(node *v1.Node) (*Server, error) {
	if id := nodeidentity.Of(node).Server(i.has); id != "" {
		return i.byID[id], nil
	}
	nameMatches, hostnameMatches := i.byName[node.Name], i.byHostname[strings.ToLower(node.Name)]
	ownIPs := nodeIPs(node)
	hasNodeIP := func(s *Server) bool { return hasAnyIP(s, ownIPs) }
	onlyHostnameMatchHasIP := slices.ContainsFunc(hostnameMatches, hasNodeIP) && !slices.ContainsFunc(nameMatches, hasNodeIP)
	if len(nameMatches) == 0 || onlyHostnameMatchHasIP {
		return pickCandidate(node, hostnameMatches)
	}
	return pickCandidate(node, nameMatches)
}

// bySystemUUID returns the server that the Node's kubelet reports running on, or nil if no listed server has the Node's
// system UUID as its ID.
func (i *serverIndex) bySystemUUID(node *v1.Node) *Server {
	for _, id := range nodeidentity.Of(node).FromSystemUUID {
		if s := i.byID[id]; s != nil {
			return s
		}
	}
	return nil
}

// systemUUIDDiffers reports whether the Node has a valid system UUID that matches none of the server IDs.
func systemUUIDDiffers(node *v1.Node, candidates []string) bool {
	ids := nodeidentity.Of(node).FromSystemUUID
	return len(ids) > 0 && !slices.ContainsFunc(candidates, func(id string) bool { return slices.Contains(ids, id) })
}

// matchesNameOnly reports whether the server that was found for a Node without a provider ID does not match the Node's
// system UUID. Such a server may belong to another cluster in the project, if the server list was read before the
// Node's own server was created.
func matchesNameOnly(node *v1.Node, found *Server) bool {
	return found != nil && node.Spec.ProviderID == "" && systemUUIDDiffers(node, []string{found.ID})
}

// pickCandidate selects the Node's server among the servers that have its name. It prefers servers that are not
// soft-deleted, and among those the ones that have an address of the Node. It returns nil if there is no candidate, and
// an *ambiguousError if more than one remains.
func pickCandidate(node *v1.Node, candidates []*Server) (*Server, error) {
	if len(candidates) == 0 {
		return nil, nil
	}
	if notDeleted := filterServers(candidates, func(s *Server) bool { return s.Status != statusSoftDeleted }); len(notDeleted) > 0 {
		candidates = notDeleted
	}
	if len(candidates) > 1 {
		ownIPs := nodeIPs(node)
		if matching := filterServers(candidates, func(s *Server) bool { return hasAnyIP(s, ownIPs) }); len(matching) > 0 {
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

func filterServers(servers []*Server, keep func(*Server) bool) []*Server {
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

func hasAnyIP(s *Server, ips map[netip.Addr]bool) bool {
	return slices.ContainsFunc(s.Addresses, func(a Address) bool {
		addr, err := netip.ParseAddr(a.Address)
		return err == nil && ips[addr.Unmap()]
	})
}
