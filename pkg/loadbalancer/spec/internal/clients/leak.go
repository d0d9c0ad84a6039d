package clients

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/tree"
)

// accessLeak describes how clients that the Service does not allow can still reach it. The zero value means no leak.
type accessLeak struct {
	// cause explains the leak to the user, for example by naming a security group rule.
	cause string
	// certain is false if the leak is only possible, for example because a security group is not visible to the
	// project. An uncertain leak never causes a port to be refused.
	certain bool
	// public is true if clients outside private networks can get through.
	public bool
	// noSecurityGroups is true if the cause is that the cloud has no security groups.
	noSecurityGroups bool
	// host is set if the cause is a rule for one private host, such as a bastion.
	host netip.Prefix
}

// worseLeak returns the more severe of two leaks: public outranks private, and certain outranks possible. In a tie, it
// returns the first non-zero leak.
func worseLeak(a, b accessLeak) accessLeak {
	if b.public && !a.public || b.certain && !a.certain {
		return b
	}
	return cmp.Or(a, b)
}

const causeGroupsUnreadable = "the security groups cannot be read"

// leakWithoutSecurityGroups returns the leak of a cloud that has no security groups.
func leakWithoutSecurityGroups(certain bool) accessLeak {
	return accessLeak{cause: "the cloud has no security groups", noSecurityGroups: true, certain: certain}
}

// findAmphoraAccessLeak returns a leak if the provider is amphora and Neutron has no security groups. Allowed CIDRs
// then have no effect, because amphora implements them as security group rules.
func (s *service) findAmphoraAccessLeak() accessLeak {
	if s.Facts.NoSecurityGroups && tree.IsAmphora(s.Caps.Provider) {
		return leakWithoutSecurityGroups(true)
	}
	return accessLeak{}
}

// findLeakInNodeSecurityGroups returns the most severe leak through which the nodes' security groups let unwanted
// clients reach the NodePorts. isAllowed reports whether a rule's remote prefix is acceptable. Rules with a remote
// group are ignored, because they allow only that group's servers.
func (s *service) findLeakInNodeSecurityGroups(family v1.IPFamily, ports []Port, isAllowed func(netip.Prefix) bool) (found accessLeak) {
	if s.Facts.NoSecurityGroups {
		return leakWithoutSecurityGroups(true)
	}
	checked := sets.New[*neutron.Filter]()
	for _, m := range s.Backends {
		switch {
		case m.Family != family || m.Role != subset.Serving || m.Port == nil:
		case !m.Port.PortSecurity:
			return accessLeak{cause: fmt.Sprintf("port %s of node %s has no port security", m.Port.ID, m.Name), certain: true}
		case s.Facts.Filters != nil:
			filter := s.Facts.Filters.OfPort(m.Port)
			if checked.Has(filter) {
				continue
			}
			checked.Insert(filter)
			for _, p := range lists.Pointers(ports) {
				for _, number := range p.MemberPorts {
					flow := neutron.FlowTo(string(p.Key.Transport), number, access.AnyAddress[family])
					found = worseLeak(found, s.findLeakInRules(filter, flow, isAllowed))
				}
			}
		}
	}
	return found
}

// findLeakInVIPSecurityGroups checks whether the user's security groups on the VIP port admit clients that should
// be blocked. It returns the cause, or the zero value if there is none. isAllowed reports whether a rule's source range
// is acceptable.
func (s *service) findLeakInVIPSecurityGroups(family v1.IPFamily, ports []Port, isAllowed func(netip.Prefix) bool) (found accessLeak) {
	if s.Facts.Filters == nil {
		return leakWithoutSecurityGroups(false)
	}
	ids := s.vipGroupIDs()
	if len(ids) == 0 && s.Facts.Balancer != nil {
		ids = s.Facts.Balancer.VIPSecurityGroupIDs
	}
	filter := s.Facts.Filters.OfGroups(ids...)
	for _, p := range lists.Pointers(ports) {
		flow := neutron.FlowTo(string(p.Key.Transport), p.Key.Port, access.AnyAddress[family])
		found = worseLeak(found, s.findLeakInRules(filter, flow, isAllowed))
	}
	return found
}

// findLeakInRules returns a leak if the rules of one Neutron port let the flow in, or might do so. It ignores the rules
// whose remote prefix satisfies isAllowed, and the rules that the controller manages.
func (s *service) findLeakInRules(filter *neutron.Filter, flow neutron.Flow, isAllowed func(netip.Prefix) bool) accessLeak {
	decision, rule := filter.Unwanted(flow, func(rule *neutron.Rule) bool { return isAllowed(rule.Remote) || s.isManagedRule(rule) })
	if decision == neutron.Refused {
		return accessLeak{}
	}
	if rule == nil {
		return accessLeak{cause: "a security group that is not visible to the project may allow " + flow.String()}
	}
	where := fmt.Sprintf("rule %s of security group %s", rule.ID, text.Short(cmp.Or(s.Facts.Filters.Group(rule.GroupID).Name, rule.GroupID)))
	if decision == neutron.Unseen && rule.RemoteAddressGroupID == "" {
		return accessLeak{cause: fmt.Sprintf("%s has protocol %s, which on some clouds allows %s to reach %s", where, rule.Protocol, rule.Remote, flow)}
	}
	if decision == neutron.Unseen {
		return accessLeak{cause: fmt.Sprintf("%s allows address group %s to reach %s", where, rule.RemoteAddressGroupID, flow)}
	}
	found := accessLeak{cause: fmt.Sprintf("%s allows %s to reach %s", where, rule.Remote, flow), certain: true}
	if rule.Remote.IsSingleIP() && neutron.Unrouted(rule.Remote) {
		found.host = rule.Remote
	}
	return found
}

// isManagedRule reports whether the controller manages the rule for a Service of this cluster. Such a rule does not
// count as a leak, because the reconcile of that Service deletes it if it is not needed.
func (s *service) isManagedRule(rule *neutron.Rule) bool {
	group := s.Facts.Filters.Group(rule.GroupID)
	managed := slices.ContainsFunc(group.Rules, func(listed neutron.GroupRule) bool {
		return listed.ID == rule.ID && tree.IsManagedRule(s.Cluster, group, &listed)
	})
	if !managed || !s.Config.ManageSecurityGroups {
		return false
	}
	if slices.ContainsFunc(s.Facts.Groups, func(own neutron.SecurityGroup) bool { return own.ID == group.ID }) {
		return true
	}
	return strings.HasPrefix(group.Name, owner.SecurityGroupPrefix) && slices.ContainsFunc(s.Facts.Services, func(other *v1.Service) bool {
		return other.Spec.Type == v1.ServiceTypeLoadBalancer && group.Name == owner.SecurityGroupName(owner.Service{Namespace: other.Namespace, Name: other.Name, UID: string(other.UID)})
	})
}
