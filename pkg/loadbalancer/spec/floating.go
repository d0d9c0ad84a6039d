package spec

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
)

// floatingIntent is the floating IP that an external Service wants.
type floatingIntent struct {
	// Without a network one is looked for; without an address any will do.
	network, address setting[string]
	subnets          selector
	portDescription  *string
}

// floating chooses network and subnets: the class comes first, then the annotations, then cloud.conf; the first that
// has any subnet setting overrides all subnet settings of the others.
func (s scope) floating(conf config.LoadBalancer, class *config.LoadBalancerClass) floatingIntent {
	w := floatingIntent{network: s.uuid(floatNetworkID, conf.FloatingNetworkID)}
	if class.FloatingNetworkID != "" {
		w.network = setting[string]{value: class.FloatingNetworkID}
	}
	w.subnets = cmp.Or(
		selector{class.FloatingSubnetID, class.FloatingSubnet, class.FloatingSubnetTags},
		selector{s.uuid(floatSubnetID, "").value, s.pattern(floatSubnet).value, s.text(floatSubnetTags, "").value},
		selector{conf.FloatingSubnetID, conf.FloatingSubnet, conf.FloatingSubnetTags})
	if text := s.text(portDescription, ""); text.key != "" || s.wasApplied(portDescription) {
		w.portDescription = &text.value
	}
	return w
}

// FloatingSubnet is the subnet of the address that the Service's floating IP will map to; "" where it wants none, or
// where that is not known.
func (intent Intent) FloatingSubnet(f Facts) string {
	r := intent.resolver(f)
	r.balancer()
	if !r.public() || r.needsNoFloatingIP(r.floatingSubnet()) {
		return ""
	}
	return r.floatingSubnet()
}

// public reports whether the Service wants a floating IP and has an IPv4 VIP for it.
func (r *resolver) public() bool {
	return !r.internal && slices.Contains(r.vipFamilies, v1.IPv4Protocol)
}

// needsNoFloatingIP reports whether a VIP in the subnet is on the public network that the Service wants: the one that
// it selects, else any external one.
func (r *resolver) needsNoFloatingIP(subnetID string) bool {
	return r.floating.selectsSharedPublic(r.facts, subnetID) || slices.ContainsFunc(r.facts.ExternalNetworks, func(n tree.Network) bool {
		wanted := cmp.Or(r.floating.network.value, n.ID) == n.ID
		return wanted && n.External && slices.Contains(n.SubnetIDs, subnetID)
	})
}

// floatingSubnet is the subnet of the load balancer's IPv4 address, or "".
func (r *resolver) floatingSubnet() string {
	if r.facts.Balancer != nil {
		return r.facts.Balancer.Public().SubnetID
	}
	vip := r.desired.Balancer.VIP
	if vip.PortID == "" {
		return cmp.Or(r.vipSubnet(v1.IPv4Protocol), r.subnetIn(vip.NetworkID, v1.IPv4Protocol))
	}
	if p := r.facts.port(vip.PortID); p != nil {
		for _, ip := range p.FixedIPs {
			if vip.Address == ip.Address || vip.Address == "" && familyOfText(ip.Address) == v1.IPv4Protocol {
				return ip.SubnetID
			}
		}
	}
	return ""
}

// floatingIP sets the desired floating IP if there is an IPv4 VIP for it.
func (r *resolver) floatingIP() {
	if r.internal {
		return
	}
	if !r.public() {
		r.desired.ReservedAddress = r.floating.address.value
		return
	}
	intent := &tree.DesiredFloatingIP{
		Address: r.floating.address.value, Unreachable: r.facts.Gateways.Refused,
		Description: r.cluster.FloatingIPDescription(r.service),
	}
	r.desired.FloatingIP = intent
	if r.floatingIPIsUnusable(intent) {
		return
	}
	if r.keepsPublishedVIP() {
		intent.Unusable = true
		return
	}
	if r.inVIPNetwork(intent.Address) {
		r.rejectFloatingIP(intent, Problem{r.floating.address.key, intent.Address, "is in the load balancer's network, which has no floating IPs",
			"make the Service internal with " + internalLB + ", or use the address of a floating IP"})
	}
	networks := r.facts.floatingNetworks()
	intent.NetworkID = r.floatingNetwork(networks)
	intent.Optional = intent.Address == "" && len(r.facts.Gateways.NetworkIDs) == 0 && r.facts.sharedPublic(r.floatingSubnet())
	switch {
	case intent.Optional && (intent.NetworkID == "" || slices.Contains(intent.Unreachable, intent.NetworkID)):
		intent.Unusable, intent.NetworkID = true, ""
	case intent.NetworkID != "":
		r.floatingSubnets(intent)
	case len(networks) == 0:
		r.notice(NoFloatingNetwork, "no external network with an IPv4 subnet is visible to the project, so no floating IP can be created; set floating-network-id")
	default:
		intent.Unusable = true
		r.notice(NoFloatingNetwork, "no router connects subnet %s to an external network, so there is no floating IP, and the Service publishes its private address; "+
			"to get one, connect the subnet to a router with an external gateway", r.floatingSubnet())
	}
}

// inVIPNetwork reports whether an address is in the network of the load balancer's IPv4 address.
func (r *resolver) inVIPNetwork(address string) bool {
	own := r.facts.subnet(r.floatingSubnet())
	return own != nil && slices.ContainsFunc(r.facts.Subnets, func(s tree.Subnet) bool { return s.NetworkID == own.NetworkID && s.Contains(address) })
}

// floatingNetwork is the network that the floating IP comes from: the configured one, else the one that has the wanted
// address or the chosen subnet, else the first to which a router leads from the load balancer.
func (r *resolver) floatingNetwork(networks []string) string {
	if r.floating.network.value != "" {
		return r.floating.network.value
	}
	for _, s := range r.facts.Subnets {
		asked := r.floating.address.value != "" && s.Contains(r.floating.address.value) || s.ID == r.floating.subnets.id
		if asked && slices.Contains(networks, s.NetworkID) {
			return s.NetworkID
		}
	}
	reachable := r.facts.Gateways.reachable(networks)
	if len(reachable) == 0 && r.floating.address.value != "" {
		reachable = networks // let Neutron report why it fails
	}
	return cmp.Or(reachable...)
}

// floatingIPIsUnusable reports whether no floating IP can lead to the load balancer: it is on an external
// network itself, or on a port where its provider ignores them.
func (r *resolver) floatingIPIsUnusable(intent *tree.DesiredFloatingIP) bool {
	vip := cmp.Or(r.facts.Balancer, &r.desired.Balancer).VIP
	named := r.floating.network
	inNamedNetwork := named.value != "" && r.facts.networkOf(vip) == named.value
	isPublic := r.facts.externalNetwork(named.value) || r.facts.sharedPublic(r.floatingSubnet())
	if inNamedNetwork && len(r.facts.ExternalNetworks) > 0 && !isPublic {
		r.notice(NoFloatingNetwork, "%s names the load balancer's own network %s, which is not external, so there is no floating IP, and the Service publishes its private address; "+
			"specify an external network, or make the Service internal", named.from(floatNetworkID), named.value)
	}
	if inNamedNetwork || r.needsNoFloatingIP(r.floatingSubnet()) {
		if b := r.facts.Balancer; b != nil && intent.Address != "" && intent.Address != b.Public().Address {
			r.notice(SettingIsFixed, "%s requests address %s, but the load balancer has %s, which cannot be changed after creation", r.floating.address.key, intent.Address, b.Public().Address)
		}
		intent.Unusable, intent.Address = true, ""
		return true
	}
	if r.caps.Provider != tree.OVN || r.vip.port.value == "" || vip.PortID != r.vip.port.value {
		return false
	}
	if p := r.facts.port(vip.PortID); p != nil && strings.HasPrefix(p.Name, tree.OVNPort) {
		return false
	}
	intent.Unusable = true
	const why = "names a user-created port, on which the provider ovn ignores floating IPs"
	if intent.Address != "" {
		r.rejectFloatingIP(intent, Problem{r.vip.port.key, "", why, "remove it, or make the Service internal"})
	}
	if intent.Address == "" || r.served {
		r.notice(SettingNotSupported, "%s %s, so none is attached; remove it to get one", r.vip.port.key, why)
	}
	return true
}

// floatingSubnets chooses the subnets of the network that the floating IP may come from.
func (r *resolver) floatingSubnets(intent *tree.DesiredFloatingIP) {
	choice, network := r.floating.subnets, intent.NetworkID
	switch {
	case choice.id != "":
		intent.SubnetIDs = []string{choice.id}
		if s := r.facts.subnet(choice.id); s != nil && s.NetworkID != network && intent.Address == "" {
			r.rejectSubnetChoice(intent, Problem{floatSubnetID, choice.id, "is not a subnet of network " + network, "choose a subnet of that network, or set floating-network-id"})
		}
	case choice != selector{} && intent.Address == "":
		if intent.SubnetIDs = choice.match(r.facts.subnetsIn(network, v1.IPv4Protocol)); len(intent.SubnetIDs) == 0 {
			r.rejectSubnetChoice(intent, Problem{choice.from(), "", "no IPv4 subnet of network " + network + " has " + choice.String(), "correct the subnet selection in the class, the annotations or cloud.conf"})
		}
	}
	for _, id := range intent.SubnetIDs {
		if s := r.facts.subnet(id); s != nil {
			intent.CIDRs = append(intent.CIDRs, s.CIDR)
		}
	}
}

// rejectSubnetChoice is rejectFloatingIP for a choice that matches no subnet. If the annotated network is not external,
// that is the mistake.
func (r *resolver) rejectSubnetChoice(intent *tree.DesiredFloatingIP, p Problem) {
	if named := r.floating.network; named.key != "" && len(r.facts.ExternalNetworks) > 0 && !r.facts.externalNetwork(intent.NetworkID) {
		p = Problem{named.key, intent.NetworkID, "is not an external network", "choose one from `openstack network list --external`"}
	}
	r.rejectFloatingIP(intent, p)
}

// rejectFloatingIP records why no floating IP can be created. That is a problem only while
// the Service shows no address.
func (r *resolver) rejectFloatingIP(intent *tree.DesiredFloatingIP, p Problem) {
	if intent.BlockedReason = p.Error(); !r.served {
		r.problems = append(r.problems, p)
	}
}

// selector chooses subnets: by id, else by name and tags.
type selector struct{ id, name, tags string }

// from names the settings that choose the subnets.
func (s selector) from() string {
	switch {
	case s.id != "":
		return floatSubnetID
	case s.name != "":
		return floatSubnet
	default:
		return floatSubnetTags
	}
}

// String names the choice in messages.
func (s selector) String() string {
	var parts []string
	if s.name != "" {
		parts = append(parts, fmt.Sprintf("name %q", text.Short(s.name)))
	}
	if s.tags != "" {
		parts = append(parts, fmt.Sprintf("tags %q", text.Short(s.tags)))
	}
	return strings.Join(parts, " and ")
}

// match returns the ids of the subnets that match, by name.
func (s selector) match(subnets []tree.Subnet) (ids []string) {
	slices.SortStableFunc(subnets, func(a, b tree.Subnet) int { return cmp.Compare(a.Name, b.Name) })
	for _, subnet := range subnets {
		if matchName(s.name, subnet.Name) && matchTags(s.tags, subnet.Tags) {
			ids = append(ids, subnet.ID)
		}
	}
	return ids
}

// matchName matches the whole name with a glob, or with a regular expression
// after ~; ! in front negates. An empty pattern matches all.
func matchName(pattern, name string) bool {
	if pattern == "" {
		return true
	}
	text, negated := strings.CutPrefix(pattern, "!")
	expression, ok := strings.CutPrefix(text, "~")
	if !ok {
		expression = "^" + globExpression(text) + "$"
	}
	compiled, err := regexp.Compile(expression)
	if err != nil {
		return false
	}
	span := compiled.FindStringIndex(name)
	whole := span != nil && span[0] == 0 && span[1] == len(name)
	return whole != negated
}

// globToken matches a wildcard, a choice, a class or a character.
var globToken = regexp.MustCompile(`(?s)\*\*|\{[^}]*}|\[[^]]*]|.`)

// globExpression writes a glob as a regular expression: * and ? do not match a slash, ** does; [a-z] is a class, {a,b}
// a choice.
func globExpression(glob string) string {
	wildcards := map[string]string{"**": ".*", "*": "[^/]*", "?": "[^/]"}
	return globToken.ReplaceAllStringFunc(glob, func(token string) string {
		switch {
		case len(token) > 1 && token[0] == '[':
			return token
		case len(token) > 1 && token[0] == '{':
			choices := strings.Split(token[1:len(token)-1], ",")
			for i := range choices {
				choices[i] = globExpression(choices[i])
			}
			return "(?:" + strings.Join(choices, "|") + ")"
		default:
			return cmp.Or(wildcards[token], regexp.QuoteMeta(token))
		}
	})
}

// matchTags matches any of the tags, all of them after &; ! in front negates. An
// empty choice matches all.
func matchTags(choice string, tags []string) bool {
	if choice == "" {
		return true
	}
	text, negated := strings.CutPrefix(choice, "!")
	if all, ok := strings.CutPrefix(text, "&"); ok {
		return sets.New(tags...).HasAll(split(all)...) != negated
	}
	return sets.New(tags...).HasAny(split(text)...) != negated
}
