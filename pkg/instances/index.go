package instances

import (
	"slices"
	"strings"
	"unicode"
)

// serverIndex finds servers of one list by the identifiers in a Node. It points into the shared list, which nobody
// modifies.
type serverIndex struct {
	byID   map[string]*Server
	byName map[string][]*Server
	// byHost holds the same servers by Nova's hostname, or the hostnames that Nova derives from the name, and by their
	// name in lower case. That is the guest's hostname, and so the name that the kubelet gives its Node.
	byHost map[string][]*Server
}

func indexServers(servers []Server) *serverIndex {
	x := &serverIndex{
		byID:   make(map[string]*Server, len(servers)),
		byName: make(map[string][]*Server, len(servers)),
		byHost: make(map[string][]*Server, len(servers)),
	}
	for i := range servers {
		s := &servers[i]
		x.byID[strings.ToLower(s.ID)] = s
		if s.Name == "" { // a server in an unreachable cell: only its id is known
			continue
		}
		x.byName[s.Name] = append(x.byName[s.Name], s)
		hosts := []string{strings.ToLower(s.Name), strings.ToLower(s.Hostname)}
		if s.Hostname == "" { // reported by Nova from microversion 2.90 on
			hosts = append(hosts, hostNames(s.Name)...)
		}
		slices.Sort(hosts)
		for _, host := range slices.Compact(hosts) {
			if host != "" {
				x.byHost[host] = append(x.byHost[host], s)
			}
		}
	}
	return x
}

// hostNames returns the hostnames that Nova may derive from a server name (nova/utils.py, sanitize_hostname): spaces
// and underscores become dashes, dots too from Xena on, and characters that are invalid in a hostname are dropped.
func hostNames(name string) []string {
	const longest = 63
	runes := []rune(name)
	clean := strings.Map(func(r rune) rune {
		switch {
		case r == ' ' || r == '_':
			return '-'
		case alphanumeric(r) || r == '-' || r == '.':
			return unicode.ToLower(r)
		}
		return -1
	}, string(runes[:min(len(runes), longest)]))
	return []string{strings.Trim(strings.ReplaceAll(clean, ".", "-"), "-"), strings.Trim(clean, ".-")}
}

func alphanumeric(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
}

func (i *serverIndex) has(id string) bool { return i.byID[id] != nil }

// hasAny reports whether the list has a server with one of the ids.
func (i *serverIndex) hasAny(ids []string) bool { return slices.ContainsFunc(ids, i.has) }

// portIndex finds the ports of one list that carry a server's addresses.
type portIndex struct {
	byDevice  map[string][]Port // a server's own ports
	byTrunk   map[string][]Port // subports by their parent port's id
	byNetwork map[string][]Port // servers' own ports by network id
	// networkNames are those of subports' networks, by ID, as far as they were read.
	networkNames map[string]string
	// known are the ServerIDs from before the list was read. It may lack the ports of other servers.
	known []string
}

func indexPorts(ports []Port) *portIndex {
	x := &portIndex{byDevice: map[string][]Port{}, byTrunk: map[string][]Port{}, byNetwork: map[string][]Port{}}
	for _, p := range ports {
		switch {
		case p.TrunkParent != "":
			x.byTrunk[p.TrunkParent] = append(x.byTrunk[p.TrunkParent], p)
		case p.DeviceID != "":
			x.byDevice[p.DeviceID] = append(x.byDevice[p.DeviceID], p)
			x.byNetwork[p.NetworkID] = append(x.byNetwork[p.NetworkID], p)
		}
	}
	return x
}

// nics returns the interfaces of a server: its ports, each followed by the subports of its trunk. servers is used to
// look up network names of subports.
func (i *portIndex) nics(server *Server, servers *serverIndex) []nic {
	var result []nic
	for _, own := range i.byDevice[server.ID] {
		result = append(result, nic{network: networkOf(own, server), active: own.Active, fixedIPs: own.Addresses()})
		for _, sub := range i.byTrunk[own.ID] {
			result = append(result, nic{network: i.networkName(sub, servers), active: sub.Active, fixedIPs: sub.Addresses()})
		}
	}
	return result
}

// hasSubports reports whether the server has a trunk with subports.
func (i *portIndex) hasSubports(server *Server) bool {
	return slices.ContainsFunc(i.byDevice[server.ID], func(own Port) bool { return len(i.byTrunk[own.ID]) > 0 })
}

// networkName names a subport's network. Neutron's port shows only the id and
// Nova's address map does not list subports, so a name that was not read is learned from any
// server that has a port of its own there; "" when there is none.
func (i *portIndex) networkName(sub Port, servers *serverIndex) string {
	if name := i.networkNames[sub.NetworkID]; name != "" {
		return name
	}
	for _, p := range i.byNetwork[sub.NetworkID] {
		if owner := servers.byID[p.DeviceID]; owner != nil {
			if name := networkOf(p, owner); name != "" {
				return name
			}
		}
	}
	return ""
}

// networkOf returns the network name under which Nova lists one of the port's addresses.
func networkOf(p Port, owner *Server) string {
	for _, a := range owner.Addresses {
		if !a.Floating && slices.Contains(p.Addresses(), a.Address) {
			return a.Network
		}
	}
	return ""
}
