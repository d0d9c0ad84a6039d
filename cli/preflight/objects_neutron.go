package preflight

import (
	"cmp"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/routes"
)

const (
	listNetworks text.Command = "openstack network list"
	listSubnets  text.Command = "openstack subnet list"
	listExternal text.Command = "openstack network list --external"
)

// internalNetworks fails if no name fits: new nodes then get no InternalIP.
func (p *project) internalNetworks() Result {
	return p.networksNamed("internal-network-name", p.Config.Networking.InternalNetworkNames, Fails, "InternalIP")
}

func (p *project) publicNetworks() Result {
	return p.networksNamed("public-network-name", p.Config.Networking.PublicNetworkNames, Warning, "ExternalIP")
}

// networksNamed looks up the names of a key of [Networking]. ifNone is the state when no name fits.
func (p *project) networksNamed(key text.Command, names []string, ifNone State, addressType string) Result {
	if p.networks.Err != nil {
		return notChecked(p.networks.Err, listNetworks)
	}
	visible := lists.Map(p.networks.Value, func(n neutron.Network) string { return n.Name })
	missing := lists.Filter(names, func(name string) bool { return !slices.Contains(visible, name) })
	onHiddenNetwork := func(port neutron.Port) bool { return port.OfServer() && p.network(port.NetworkID) == nil }
	switch {
	case len(missing) == 0:
		return result(OK, strings.Join(names, ", "))
	case slices.ContainsFunc(p.ports.Value, onHiddenNetwork):
		return result(Skipped, "not checked: servers are on a network whose name these credentials do not see", "openstack server list -c Name -c Networks")
	}
	detail := "the project sees no network " + strings.Join(missing, ", ") + butHas(visible)
	fix := []text.Command{"# correct " + key + " in [Networking], or remove the line", listNetworks}
	if len(missing) < len(names) {
		return result(Warning, detail, fix...)
	}
	return result(ifNone, detail+"; no fixed address of a new node becomes its "+addressType, fix...)
}

// network returns a visible network, or nil.
func (p *project) network(id string) *neutron.Network {
	return lists.First(p.networks.Value, func(n neutron.Network) bool { return n.ID == id })
}

// subnetWithID returns a visible subnet, or nil.
func (p *project) subnetWithID(id string) *neutron.Subnet {
	return lists.First(p.visibleSubnets, func(s neutron.Subnet) bool { return s.ID == id })
}

// externalWith returns the external network that has a subnet, or nil. A cloud may hide the subnet itself.
func (p *project) externalWith(subnetID string) *neutron.Network {
	return lists.First(p.externals.Value, func(n neutron.Network) bool { return slices.Contains(n.SubnetIDs, subnetID) })
}

// usesSubnet reports whether the project has a port on a subnet. Some clouds let a project use subnets that it does not see.
func (p *project) usesSubnet(id string) bool {
	return slices.ContainsFunc(p.ports.Value, func(port neutron.Port) bool {
		return slices.ContainsFunc(port.FixedIPs, func(ip neutron.FixedIP) bool { return ip.SubnetID == id })
	})
}

func describeSubnet(s neutron.Subnet) string { return cmp.Or(s.Name, s.ID) + " (" + s.CIDR + ")" }

func (p *project) vipNetwork(s *section) Result {
	id := s.own.NetworkID
	switch found := p.network(id); {
	case p.networks.Err != nil:
		return notChecked(p.networks.Err, text.Commandf("openstack network show %s", id))
	case found != nil:
		return result(OK, cmp.Or(found.Name, id))
	case slices.ContainsFunc(p.ports.Value, func(port neutron.Port) bool { return port.NetworkID == id }):
		return result(OK, "the project has ports on "+id)
	case p.subnetWithID(id) != nil:
		return result(Fails, id+" is a subnet, and no network", s.correct("network-id"), listNetworks)
	}
	return result(Fails, "the project sees no network "+id, s.correct("network-id"), listNetworks)
}

// vipSubnet also compares the subnet with the network-id of the same section. Of two sections, the class wins.
func (p *project) vipSubnet(s *section) Result {
	subnet, network := p.subnetWithID(s.own.SubnetID), p.network(s.own.NetworkID)
	if subnet != nil && network != nil && subnet.NetworkID != network.ID {
		return result(Fails, describeSubnet(*subnet)+" is not in "+cmp.Or(network.Name, network.ID)+", the network of network-id",
			s.correct("subnet-id or network-id"), text.Commandf("openstack subnet list --network %s", network.ID))
	}
	return p.subnet(s, "subnet-id", s.own.SubnetID)
}

func (p *project) subnet(s *section, key text.Command, id string) Result {
	switch found, external := p.subnetWithID(id), p.externalWith(id); {
	case p.subnets.Err != nil:
		return notChecked(p.subnets.Err, text.Commandf("openstack subnet show %s", id))
	case found != nil:
		return result(OK, describeSubnet(*found))
	case external != nil:
		return result(OK, "a subnet of "+cmp.Or(external.Name, external.ID))
	case p.usesSubnet(id):
		return result(OK, "the project has ports on "+id)
	case slices.ContainsFunc(p.visibleSubnets, func(other neutron.Subnet) bool { return other.NetworkID == id }):
		return result(Fails, id+" is a network, and no subnet", s.correct(key), text.Commandf("openstack subnet list --network %s", id))
	}
	return result(Fails, "the project sees no subnet "+id, s.correct(key), listSubnets)
}

// external returns an external network, or nil.
func (p *project) external(id string) *neutron.Network {
	return lists.First(p.externals.Value, func(n neutron.Network) bool { return n.ID == id })
}

// externalName names a network that may be external.
func (p *project) externalName(id string) string {
	if found := p.external(id); found != nil {
		return cmp.Or(found.Name, id)
	}
	return id
}

// behindRouter reports whether the section's load balancers are on a subnet of the nodes' router, which must be known.
func (p *project) behindRouter(s *section) bool {
	subnet, network := cmp.Or(s.own.SubnetID, s.defaults.SubnetID), cmp.Or(s.own.NetworkID, s.defaults.NetworkID)
	if subnet == "" && network == "" {
		return true
	}
	return slices.ContainsFunc(p.router().interfaces, func(i routes.Interface) bool {
		on := p.subnetWithID(i.SubnetID)
		inNetwork := network == "" || on != nil && on.NetworkID == network
		return inNetwork && cmp.Or(subnet, i.SubnetID) == i.SubnetID
	})
}

// gatewayOf returns the external network that the section's load balancers lead to, or "" if that is not known: only
// the nodes' router is read.
func (p *project) gatewayOf(s *section) string {
	if r := p.router(); r != nil && p.behindRouter(s) {
		return r.GatewayNetworkID
	}
	return ""
}

const internalOnly = "it has no effect: load balancers get no floating IP"

func (p *project) floatingNetworkOfClass(s *section) Result {
	id := s.own.FloatingNetworkID
	switch gateway := p.gatewayOf(s); {
	case !p.needsFloatingIPs():
		return result(Skipped, internalOnly)
	case p.externals.Err != nil:
		return notChecked(p.externals.Err, listExternal)
	case p.isSharedPublic(id):
		return result(OK, "the nodes' shared network, where load balancers need no floating IP")
	case p.external(id) == nil:
		return result(Fails, id+" is no external network", s.correct("floating-network-id"), listExternal)
	case gateway != "" && gateway != id:
		return result(Warning, "router "+p.router().label()+" leads to "+p.externalName(gateway)+", and not to "+p.externalName(id),
			"# give the class the subnet-id of a subnet whose router leads there")
	}
	return result(OK, p.externalName(id))
}

// subnetChoice selects the subnets of floating IPs: by ID, else by name and tags.
type subnetChoice struct{ id, pattern, tags string }

func choiceOf(keys *config.LoadBalancerClass) subnetChoice {
	return subnetChoice{keys.FloatingSubnetID, keys.FloatingSubnet, keys.FloatingSubnetTags}
}

// floatingSubnets returns the choice to look up for a section. A class with a network of its own has to fit the choice
// that it inherits.
func (s *section) floatingSubnets() subnetChoice {
	if s.own.FloatingNetworkID == "" {
		return choiceOf(&s.own)
	}
	return cmp.Or(choiceOf(&s.own), choiceOf(&s.defaults))
}

func (c subnetChoice) key() text.Command {
	switch {
	case c.id != "":
		return "floating-subnet-id"
	case c.pattern != "":
		return "floating-subnet"
	}
	return "floating-subnet-tags"
}

func (c subnetChoice) String() string {
	var parts []string
	if c.pattern != "" {
		parts = append(parts, "the name "+c.pattern)
	}
	if c.tags != "" {
		parts = append(parts, "the tags "+c.tags)
	}
	return strings.Join(parts, " and ")
}

func (p *project) floatingSubnet(s *section, choice subnetChoice) Result {
	named := cmp.Or(s.own.FloatingNetworkID, s.defaults.FloatingNetworkID)
	fix := s.correct(choice.key())
	if choiceOf(&s.own) != choice {
		fix = "# the class takes " + choice.key() + " from [LoadBalancer]: give the class its own"
	}
	switch err := cmp.Or(p.externals.Err, p.subnets.Err); {
	case !p.needsFloatingIPs():
		return result(Skipped, internalOnly)
	case err != nil:
		return notChecked(err, listSubnets)
	case named != "" && p.external(named) == nil:
		return result(Skipped, "not checked: floating-network-id is no external network")
	case choice.id != "":
		return p.floatingSubnetByID(choice.id, named, fix)
	}
	return p.floatingSubnetsByName(choice, cmp.Or(named, p.gatewayOf(s)), fix)
}

// floatingSubnetByID looks up a subnet of an external network, or of any for "".
func (p *project) floatingSubnetByID(id, network string, fix text.Command) Result {
	found, external := p.subnetWithID(id), p.externalWith(id)
	switch {
	case external == nil && found == nil:
		return result(Fails, "no external network has a subnet "+id, fix, listExternal)
	case external == nil:
		return result(Fails, describeSubnet(*found)+" is not in an external network", fix, listExternal)
	case network != "" && external.ID != network:
		return result(Fails, id+" is a subnet of "+p.externalName(external.ID)+", but floating-network-id is "+p.externalName(network), fix, listExternal)
	case found == nil:
		return result(OK, "a subnet of "+p.externalName(external.ID))
	case found.IPv6:
		return result(Fails, describeSubnet(*found)+" has no floating IPs, which are IPv4", fix, text.Commandf("openstack subnet list --network %s", external.ID))
	}
	return result(OK, describeSubnet(*found))
}

// floatingSubnetsByName matches the visible subnets of an external network, or of any for "", as the controller manager does.
func (p *project) floatingSubnetsByName(choice subnetChoice, network string, fix text.Command) Result {
	candidates := lists.Filter(p.visibleSubnets, func(s neutron.Subnet) bool {
		return !s.IPv6 && p.external(s.NetworkID) != nil && cmp.Or(network, s.NetworkID) == s.NetworkID
	})
	matching := lists.Filter(candidates, func(s neutron.Subnet) bool { return spec.MatchesFloatingSubnet(choice.pattern, choice.tags, s) })
	if len(matching) > 0 {
		return result(OK, strings.Join(lists.Abridged(lists.Map(matching, describeSubnet), 3), ", "))
	}
	where, list := "an external network", text.Command("openstack subnet list --long")
	if network != "" {
		where = p.externalName(network)
		list += text.Commandf(" --network %s", network)
	}
	return result(Fails, "the project sees no IPv4 subnet of "+where+" with "+choice.String()+butHas(lists.Map(candidates, describeSubnet)), fix, list)
}
