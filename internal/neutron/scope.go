package neutron

import "slices"

// Scope names the ports that concern a cluster: a port is in it if it matches any entry. It may name what does not
// exist.
type Scope struct {
	// Servers are IDs of servers. Their ports count with the subports of their trunks.
	Servers []string
	// Addresses are fixed IP addresses, in canonical form. One that a port of Servers has selects no other port.
	Addresses []string
	// Ports, Subnets and Balancers are IDs. Of a load balancer the VIP ports count.
	Ports, Subnets, Balancers []string
}

// With returns both scopes in one, with sorted lists and without empty entries.
func (s Scope) With(other Scope) Scope {
	return Scope{
		Servers: union(s.Servers, other.Servers), Addresses: union(s.Addresses, other.Addresses),
		Ports: union(s.Ports, other.Ports), Subnets: union(s.Subnets, other.Subnets), Balancers: union(s.Balancers, other.Balancers),
	}
}

// Covers reports whether s, which is a result of With, has all entries of other.
func (s Scope) Covers(other Scope) bool {
	return hasAll(s.Servers, other.Servers) && hasAll(s.Addresses, other.Addresses) &&
		hasAll(s.Ports, other.Ports) && hasAll(s.Subnets, other.Subnets) && hasAll(s.Balancers, other.Balancers)
}

func union(a, b []string) []string {
	all := slices.DeleteFunc(slices.Concat(a, b), func(entry string) bool { return entry == "" })
	slices.Sort(all)
	return slices.Compact(all)
}

func hasAll(sorted, entries []string) bool {
	return !slices.ContainsFunc(entries, func(entry string) bool {
		_, found := slices.BinarySearch(sorted, entry)
		return !found && entry != ""
	})
}
