package instances

import (
	"slices"
	"strings"
	"unicode"

	"underlay/internal/lists"
	"underlay/internal/neutron"
)

// serverIndex indexes one list of servers by the identifiers that a Node has. Its pointers refer to the shared server
// list, which must not be modified.
type serverIndex struct {
	byID   map[string]*Server
	byName map[string][]*Server
	// byHostname indexes the servers by each hostname that their guest may have, because the kubelet names its Node after
	// that hostname. The keys are the server's name in lower case and the hostname that Nova reports or, if Nova reports
	// none, the hostnames that it derives from the name.
	byHostname map[string][]*Server
}

func indexServers(servers []Server) *serverIndex {
	x := &serverIndex{
		byID:       make(map[string]*Server, len(servers)),
		byName:     make(map[string][]*Server, len(servers)),
		byHostname: make(map[string][]*Server, len(servers)),
	}
	for i := range servers {
		s := &servers[i]
		x.byID[strings.ToLower(s.ID)] = s
		if s.Name == "" { // a server in an unreachable cell: only its id is known
			continue
		}
		x.byName[s.Name] = append(x.byName[s.Name], s)
		hosts := []string{strings.ToLower(s.Name), strings.ToLower(s.Hostname)}
		if s.Hostname == "" { // Nova reports the hostname only from microversion 2.90 on
			hosts = append(hosts, derivedHostnames(s.Name)...)
		}
		slices.Sort(hosts)
		for _, host := range slices.Compact(hosts) {
			if host != "" {
				x.byHostname[host] = append(x.byHostname[host], s)
			}
		}
	}
	return x
}

// derivedHostnames returns the hostnames that Nova may derive from a server name (nova/utils.py, sanitize_hostname).
// Spaces and underscores become dashes, and so do dots since the Xena release. Characters that are invalid in a
// hostname are dropped.
func derivedHostnames(name string) []string {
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

// hasAny reports whether the index has a server with one of the given IDs.
func (i *serverIndex) hasAny(ids []string) bool { return slices.ContainsFunc(ids, i.has) }

// portIndex indexes one list of ports, to find the ports that have a server's addresses.
type portIndex struct {
	*neutron.PortIndex
	// networkNames has the names of the subports' networks, keyed by ID. It lacks the networks whose names were not read
	// from Neutron.
	networkNames map[string]string
	// queriedServerIDs are the IDs of the Nodes' servers (Instances.ServerIDs) just before the ports were listed. The
	// port list may lack the ports of any other server.
	queriedServerIDs []string
}

func indexPorts(ports []neutron.Port) *portIndex {
	return &portIndex{PortIndex: neutron.IndexPorts(ports)}
}

// ofServer returns the ports that are attached to a server, without the subports of their trunks.
func (i *portIndex) ofServer(id string) []*neutron.Port {
	return lists.Filter(i.OfDevice(id), func(port *neutron.Port) bool { return port.TrunkParent == "" })
}

// nics returns the interfaces of a server: its ports, each followed by the subports of its trunk. servers is used to
// look up network names of subports.
func (i *portIndex) nics(server *Server, servers *serverIndex) []nic {
	var result []nic
	for _, port := range i.ofServer(server.ID) {
		result = append(result, nic{network: novaNetworkName(port, server), active: port.Active, fixedIPs: port.Addresses()})
		for _, sub := range i.SubportsOf(port.ID) {
			result = append(result, nic{network: i.networkName(sub, servers), active: sub.Active, fixedIPs: sub.Addresses()})
		}
	}
	return result
}

// hasSubports reports whether the server has a trunk with subports.
func (i *portIndex) hasSubports(server *Server) bool {
	return slices.ContainsFunc(i.ofServer(server.ID), func(port *neutron.Port) bool { return len(i.SubportsOf(port.ID)) > 0 })
}

// networkName returns the name of a subport's network, or "" if it is unknown. A Neutron port has only the network's
// ID, and Nova's address map omits subports. If the name was not read from Neutron, it is therefore taken from the
// address map of any server that has a regular port on that network.
func (i *portIndex) networkName(sub *neutron.Port, servers *serverIndex) string {
	if name := i.networkNames[sub.NetworkID]; name != "" {
		return name
	}
	for _, p := range i.OnNetwork(sub.NetworkID) {
		if owner := servers.byID[p.DeviceID]; owner != nil && p.TrunkParent == "" {
			if name := novaNetworkName(p, owner); name != "" {
				return name
			}
		}
	}
	return ""
}

// novaNetworkName returns the network name under which Nova lists one of the port's addresses.
func novaNetworkName(p *neutron.Port, owner *Server) string {
	for _, a := range owner.Addresses {
		if !a.Floating && slices.Contains(p.Addresses(), a.Address) {
			return a.Network
		}
	}
	return ""
}
