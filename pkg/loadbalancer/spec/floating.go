package spec

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// floatingIntent holds the floating IP settings of an external Service.
type floatingIntent struct {
	// If network is empty, Resolve searches for an external network. If address is empty, any address is acceptable.
	network, address setting.Value[string]
	subnets          subnetSelector
	portDescription  *string
}

// readFloatingIntent reads the network and subnets of the floating IP. The order of precedence is the load balancer
// class, the annotations, and then cloud.conf. The subnet's ID, name pattern and tags are not mixed: all three come
// from the first source that sets any of them.
func readFloatingIntent(s annotation.Scope, conf config.LoadBalancer, class *config.LoadBalancerClass) floatingIntent {
	result := floatingIntent{network: s.UUID(setting.FloatNetworkID, conf.FloatingNetworkID)}
	if class.FloatingNetworkID != "" {
		result.network = setting.Value[string]{Value: class.FloatingNetworkID}
	}
	result.subnets = cmp.Or(
		subnetSelector{class.FloatingSubnetID, class.FloatingSubnet, class.FloatingSubnetTags},
		subnetSelector{s.UUID(setting.FloatSubnetID, "").Value, s.Pattern(setting.FloatSubnet).Value, s.Text(setting.FloatSubnetTags, "").Value},
		subnetSelector{conf.FloatingSubnetID, conf.FloatingSubnet, conf.FloatingSubnetTags})
	if text := s.Text(setting.PortDescription, ""); text.Key != "" || s.WasApplied(setting.PortDescription) {
		result.portDescription = &text.Value
	}
	return result
}

// FloatingSubnet returns the subnet ID of the VIP to which the Service's floating IP will be attached. It returns "" if
// the Service needs no floating IP, or if the subnet is unknown.
func (intent Intent) FloatingSubnet(f facts.Facts) string {
	r := intent.newResolver(f)
	r.resolveBalancer()
	if !r.wantsFloatingIP() || r.isOnRequestedPublicNetwork(r.ipv4VIPSubnet()) {
		return ""
	}
	return r.ipv4VIPSubnet()
}

func (r *resolver) wantsFloatingIP() bool {
	return !r.internal && slices.Contains(r.vipFamilies, v1.IPv4Protocol)
}

// isOnRequestedPublicNetwork reports whether a VIP in the subnet is already on the public network that the Service
// requests. If the Service requests no particular network, any external network qualifies.
func (r *resolver) isOnRequestedPublicNetwork(subnetID string) bool {
	return r.floating.requestsSharedPublicNetwork(r.facts, subnetID) || slices.ContainsFunc(r.facts.ExternalNetworks, func(n neutron.Network) bool {
		wanted := cmp.Or(r.floating.network.Value, n.ID) == n.ID
		return wanted && n.External && slices.Contains(n.SubnetIDs, subnetID)
	})
}

// ipv4VIPSubnet returns the ID of the subnet that the load balancer's IPv4 VIP is in or will be created in, or "" if it
// is unknown.
func (r *resolver) ipv4VIPSubnet() string {
	if r.facts.Balancer != nil {
		return r.facts.Balancer.Public().SubnetID
	}
	vip := r.desired.Balancer.VIP
	if vip.PortID == "" {
		return cmp.Or(r.desiredVIPSubnetID(v1.IPv4Protocol), r.preferredSubnet(vip.NetworkID, v1.IPv4Protocol))
	}
	if p := r.facts.Port(vip.PortID); p != nil {
		for _, ip := range p.FixedIPs {
			if vip.Address == ip.Address || vip.Address == "" && ips.FamilyOf(ip.Address) == v1.IPv4Protocol {
				return ip.SubnetID
			}
		}
	}
	return ""
}

// resolveFloatingIP sets the desired floating IP of an external Service, and warns if the Service cannot get one.
func (r *resolver) resolveFloatingIP() {
	if r.internal {
		return
	}
	if !r.wantsFloatingIP() {
		r.desired.ReservedAddress = r.floating.address.Value
		return
	}
	desired := &tree.DesiredFloatingIP{
		Address: r.floating.address.Value, Unreachable: r.facts.Gateways.Refused,
		Description: owner.WithKeepRequest(r.cluster.FloatingIPDescription(r.service), r.keepFloatingIP || r.pinnedAddress != ""),
	}
	r.desired.FloatingIP = desired
	if r.markIfFloatingIPUnusable(desired) {
		return
	}
	if r.keepsPublishedVIP() {
		desired.Unusable = true
		return
	}
	if r.isAddressInVIPNetwork(desired.Address) {
		r.rejectFloatingIP(desired, problem.Problem{Key: r.floating.address.Key, Value: desired.Address, Message: "is in the load balancer's network, which has no floating IPs", Advice: "make the Service internal with " + setting.InternalLB + ", or use the address of a floating IP"})
	}
	networks := r.facts.PossibleFloatingNetworkIDs()
	desired.NetworkID = r.chooseFloatingNetwork(networks)
	desired.Optional = desired.Address == "" && len(r.facts.Gateways.NetworkIDs) == 0 && r.facts.IsSharedPublicSubnet(r.ipv4VIPSubnet())
	switch {
	case desired.Optional && (desired.NetworkID == "" || slices.Contains(desired.Unreachable, desired.NetworkID)):
		desired.Unusable, desired.NetworkID = true, ""
	case desired.NetworkID != "":
		r.resolveFloatingSubnets(desired)
	case len(networks) == 0:
		r.report.Warn(problem.NoFloatingNetwork, "no external network with an IPv4 subnet is visible to the project, so no floating IP can be created; set floating-network-id")
	default:
		desired.Unusable = true
		r.report.Warn(problem.NoFloatingNetwork, "no router connects subnet %s to an external network, so there is no floating IP, and the Service publishes its private address; "+
			"to get one, connect the subnet to a router with an external gateway", r.ipv4VIPSubnet())
	}
}

// isAddressInVIPNetwork reports whether an address is in the network of the load balancer's IPv4 address.
func (r *resolver) isAddressInVIPNetwork(address string) bool {
	vipSubnet := r.facts.Subnet(r.ipv4VIPSubnet())
	return vipSubnet != nil && slices.ContainsFunc(r.facts.Subnets, func(s neutron.Subnet) bool { return s.NetworkID == vipSubnet.NetworkID && s.Contains(address) })
}

// chooseFloatingNetwork returns the ID of the network to allocate the floating IP from, or "". networks lists the
// external networks to choose from. In order of preference, the result is the configured network, the network of the
// requested address or subnet, or the first network that a router connects to the VIP.
func (r *resolver) chooseFloatingNetwork(networks []string) string {
	if r.floating.network.Value != "" {
		return r.floating.network.Value
	}
	for _, s := range r.facts.Subnets {
		requested := r.floating.address.Value != "" && s.Contains(r.floating.address.Value) || s.ID == r.floating.subnets.id
		if requested && slices.Contains(networks, s.NetworkID) {
			return s.NetworkID
		}
	}
	reachable := r.facts.Gateways.ReachableNetworks(networks)
	if len(reachable) == 0 && r.floating.address.Value != "" {
		reachable = networks // let Neutron report why it fails
	}
	return cmp.Or(reachable...)
}

// markIfFloatingIPUnusable sets desired.Unusable and returns true if a floating IP cannot work. There are two cases:
//   - The VIP is itself on the network that the floating IP would come from.
//   - The provider is ovn and the VIP port was created by the user. ovn ignores floating IPs on such a port.
func (r *resolver) markIfFloatingIPUnusable(desired *tree.DesiredFloatingIP) bool {
	vip := cmp.Or(r.facts.Balancer, &r.desired.Balancer).VIP
	configured := r.floating.network
	inConfiguredNetwork := configured.Value != "" && r.facts.NetworkOf(vip) == configured.Value
	isPublic := r.facts.IsExternalNetwork(configured.Value) || r.facts.IsSharedPublicSubnet(r.ipv4VIPSubnet())
	if inConfiguredNetwork && len(r.facts.ExternalNetworks) > 0 && !isPublic {
		r.report.Warn(problem.NoFloatingNetwork, "%s names the load balancer's own network %s, which is not external, so there is no floating IP, and the Service publishes its private address; "+
			"specify an external network, or make the Service internal", configured.DescribeSource(setting.FloatNetworkID), configured.Value)
	}
	if inConfiguredNetwork || r.isOnRequestedPublicNetwork(r.ipv4VIPSubnet()) {
		if b := r.facts.Balancer; b != nil && desired.Address != "" && desired.Address != b.Public().Address {
			r.report.Warn(problem.SettingIsFixed, "%s requests address %s, but the load balancer has %s, which cannot be changed after creation", r.floating.address.Key, desired.Address, b.Public().Address)
		}
		desired.Unusable, desired.Address = true, ""
		return true
	}
	if r.caps.Provider != tree.OVN || r.vip.port.Value == "" || vip.PortID != r.vip.port.Value {
		return false
	}
	if p := r.facts.Port(vip.PortID); p != nil && strings.HasPrefix(p.Name, tree.OVNPort) {
		return false
	}
	desired.Unusable = true
	const why = "names a user-created port, on which the provider ovn ignores floating IPs"
	if desired.Address != "" {
		r.rejectFloatingIP(desired, problem.Problem{Key: r.vip.port.Key, Message: why, Advice: "remove it, or make the Service internal"})
	}
	if desired.Address == "" || r.hasIngress {
		r.report.Warn(problem.SettingNotSupported, "%s %s, so none is attached; remove it to get one", r.vip.port.Key, why)
	}
	return true
}

// resolveFloatingSubnets chooses the subnets of the network that the floating IP is allowed to come from.
func (r *resolver) resolveFloatingSubnets(desired *tree.DesiredFloatingIP) {
	choice, network := r.floating.subnets, desired.NetworkID
	switch {
	case choice.id != "":
		desired.SubnetIDs = []string{choice.id}
		if s := r.facts.Subnet(choice.id); s != nil && s.NetworkID != network && desired.Address == "" {
			r.rejectSubnetSelector(desired, problem.Problem{Key: setting.FloatSubnetID, Value: choice.id, Message: "is not a subnet of network " + network, Advice: "choose a subnet of that network, or set floating-network-id"})
		}
	case choice != subnetSelector{} && desired.Address == "":
		if desired.SubnetIDs = choice.matchingSubnetIDs(r.facts.SubnetsIn(network, v1.IPv4Protocol)); len(desired.SubnetIDs) == 0 {
			r.rejectSubnetSelector(desired, problem.Problem{Key: choice.settingName(), Message: "no IPv4 subnet of network " + network + " has " + choice.String(), Advice: "correct the subnet selection in the class, the annotations or cloud.conf"})
		}
	}
	for _, id := range desired.SubnetIDs {
		if s := r.facts.Subnet(id); s != nil {
			desired.CIDRs = append(desired.CIDRs, s.CIDR)
		}
	}
}

// rejectSubnetSelector records why the floating subnet settings match no subnet. It normally records p. If the
// floating-network-id annotation names a network that is not external, it reports that annotation instead, because it
// is the real cause.
func (r *resolver) rejectSubnetSelector(desired *tree.DesiredFloatingIP, p problem.Problem) {
	if configured := r.floating.network; configured.Key != "" && len(r.facts.ExternalNetworks) > 0 && !r.facts.IsExternalNetwork(desired.NetworkID) {
		p = problem.Problem{Key: configured.Key, Value: desired.NetworkID, Message: "is not an external network", Advice: "choose one from `openstack network list --external`"}
	}
	r.rejectFloatingIP(desired, p)
}

// rejectFloatingIP records why no floating IP can be created. This makes the Service invalid only if it has no
// published address yet.
func (r *resolver) rejectFloatingIP(desired *tree.DesiredFloatingIP, p problem.Problem) {
	if desired.BlockedReason = p.Error(); !r.hasIngress {
		r.report.Problems = append(r.report.Problems, p)
	}
}

// subnetSelector selects subnets by ID or, if no ID is set, by name pattern and tags.
type subnetSelector struct{ id, name, tags string }

// settingName returns the name of the setting that selects the subnets, for use in messages.
func (s subnetSelector) settingName() string {
	switch {
	case s.id != "":
		return setting.FloatSubnetID
	case s.name != "":
		return setting.FloatSubnet
	default:
		return setting.FloatSubnetTags
	}
}

// String describes the name pattern and tags for use in messages.
func (s subnetSelector) String() string {
	var parts []string
	if s.name != "" {
		parts = append(parts, fmt.Sprintf("name %q", text.Short(s.name)))
	}
	if s.tags != "" {
		parts = append(parts, fmt.Sprintf("tags %q", text.Short(s.tags)))
	}
	return strings.Join(parts, " and ")
}

// matchingSubnetIDs returns the IDs of the matching subnets, ordered by subnet name.
func (s subnetSelector) matchingSubnetIDs(subnets []neutron.Subnet) (ids []string) {
	slices.SortStableFunc(subnets, func(a, b neutron.Subnet) int { return cmp.Compare(a.Name, b.Name) })
	for _, subnet := range subnets {
		if matchesNamePattern(s.name, subnet.Name) && matchesTagSelector(s.tags, subnet.Tags) {
			ids = append(ids, subnet.ID)
		}
	}
	return ids
}

// matchesNamePattern reports whether the whole name matches the pattern. The pattern is a glob, or a regular expression
// if it starts with "~". A leading "!" negates it. An empty pattern matches every name.
func matchesNamePattern(pattern, name string) bool {
	if pattern == "" {
		return true
	}
	text, negated := strings.CutPrefix(pattern, "!")
	expression, ok := strings.CutPrefix(text, "~")
	if !ok {
		expression = "^" + globToRegexp(text) + "$"
	}
	compiled, err := regexp.Compile(expression)
	if err != nil {
		return false
	}
	span := compiled.FindStringIndex(name)
	whole := span != nil && span[0] == 0 && span[1] == len(name)
	return whole != negated
}

// globToken matches one token of a glob: a wildcard, a list of alternatives, a character class or a single character.
var globToken = regexp.MustCompile(`(?s)\*\*|\{[^}]*}|\[[^]]*]|.`)

// globToRegexp converts a glob to a regular expression. "*" and "?" do not match a slash, but "**" does. "[a-z]" is a
// character class, and "{a,b}" is a list of alternatives.
func globToRegexp(glob string) string {
	wildcards := map[string]string{"**": ".*", "*": "[^/]*", "?": "[^/]"}
	return globToken.ReplaceAllStringFunc(glob, func(token string) string {
		switch {
		case len(token) > 1 && token[0] == '[':
			return token
		case len(token) > 1 && token[0] == '{':
			choices := strings.Split(token[1:len(token)-1], ",")
			for i := range choices {
				choices[i] = globToRegexp(choices[i])
			}
			return "(?:" + strings.Join(choices, "|") + ")"
		default:
			return cmp.Or(wildcards[token], regexp.QuoteMeta(token))
		}
	})
}

// matchesTagSelector reports whether tags contains any of the comma-separated tags in choice, or all of them if choice
// starts with "&". A leading "!" negates the result. An empty choice always matches.
func matchesTagSelector(choice string, tags []string) bool {
	if choice == "" {
		return true
	}
	text, negated := strings.CutPrefix(choice, "!")
	if all, ok := strings.CutPrefix(text, "&"); ok {
		return sets.New(tags...).HasAll(setting.SplitCommas(all)...) != negated
	}
	return sets.New(tags...).HasAny(setting.SplitCommas(text)...) != negated
}
