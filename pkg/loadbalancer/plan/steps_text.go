package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// maxListed is the maximum number of items, such as members or rules, that the description of a step lists.
const maxListed = 10

func (s CreateLoadBalancer) String() string {
	b := &s.Desired
	listeners := lists.Map(b.Listeners, func(l tree.Listener) string {
		if l.Pool == nil {
			return fmt.Sprintf("%s/%d", l.Protocol, l.Port)
		}
		return fmt.Sprintf("%s/%d with %s", l.Protocol, l.Port, step.Count(len(l.Pool.Members), "member"))
	})
	text := "create load balancer " + b.Name
	if b.VIP.Address != "" {
		text += " at " + b.VIP.Address
	}
	if len(listeners) > 0 {
		text += ": " + formatList(listeners)
	}
	if s.Why != "" {
		text += " (" + s.Why + ")"
	}
	return text
}

func (s UpdateLoadBalancer) String() string {
	return "change load balancer " + s.Label + reasonSuffix(s.Why)
}

func (s DeleteLoadBalancer) String() string {
	if s.Cascade {
		return "delete load balancer " + s.Label + " with its listeners, pools and members" + reasonSuffix(s.Why)
	}
	return "delete load balancer " + s.Label + reasonSuffix(s.Why)
}

func (s FailoverLoadBalancer) String() string {
	return "fail over load balancer " + s.Label + reasonSuffix(s.Why)
}

func (s CreateListener) String() string {
	text := fmt.Sprintf("add listener %s to %s", s.Desired.Key(), s.Label)
	if s.Desired.Protocol != s.Desired.Key().Transport {
		text += ", protocol " + string(s.Desired.Protocol)
	}
	return text
}

func (s UpdateListener) String() string {
	return fmt.Sprintf("change listener %s%s", s.Key, reasonSuffix(s.Why))
}

func (s DeleteListener) String() string {
	return fmt.Sprintf("delete listener %s%s", s.Key, reasonSuffix(s.Why))
}

func (s CreatePool) String() string {
	return fmt.Sprintf("create pool %s for %s on %s", s.Desired.Protocol, s.Key, s.Label)
}

func (s UpdatePool) String() string {
	return fmt.Sprintf("change pool %s%s", s.Pool, reasonSuffix(s.Why))
}

func (s DeletePool) String() string { return "delete pool " + s.Name + reasonSuffix(s.Why) }

func (s SetMembers) String() string {
	changes := slices.Concat(formatTargetsWithSign("+", s.Added), formatTargetsWithSign("-", s.Removed), formatTargetsWithSign("~", s.Changed))
	text := fmt.Sprintf("set %s of pool %s", step.Count(len(s.Members), "member"), s.Pool)
	if len(changes) > 0 {
		text += " (" + strings.Join(lists.Abridged(changes, maxListed), " ") + ")"
	}
	return text
}

func (s CreateMonitor) String() string {
	return fmt.Sprintf("add %s monitor to pool %s", s.Desired.Type, s.Pool)
}

func (s UpdateMonitor) String() string {
	return fmt.Sprintf("change monitor of pool %s%s", s.Pool, reasonSuffix(s.Why))
}

func (s DeleteMonitor) String() string {
	return fmt.Sprintf("delete monitor of pool %s%s", s.Pool, reasonSuffix(s.Why))
}

// String returns the key of the pool's listener, such as "TCP/80", or the pool's ID if it has no listener.
func (r PoolRef) String() string {
	if r.Key == (tree.Key{}) {
		return r.ID
	}
	return r.Key.String()
}

func formatTargetsWithSign(sign string, targets []tree.Target) []string {
	return lists.Map(targets, func(t tree.Target) string { return sign + t.String() })
}

func reasonSuffix(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}

func formatList(items []string) string { return strings.Join(lists.Abridged(items, maxListed), ", ") }

// Describe returns a one-line summary of the first five steps.
func Describe(steps []step.Step) string {
	texts := lists.Map(steps[:min(len(steps), 5)], step.Step.String)
	if len(steps) > len(texts) {
		texts = append(texts, "…")
	}
	return strings.Join(texts, "; ")
}

func (s CreateFloatingIP) String() string {
	text := "create a floating IP"
	if s.Intent.Address != "" {
		text = "create floating IP " + s.Intent.Address
	}
	if s.Unattached {
		return text + ", not attached yet"
	}
	return text + " for the VIP"
}

func (s AttachFloatingIP) String() string { return "attach floating IP " + s.Address + " to the VIP" }

func (s DetachFloatingIP) String() string {
	return "detach floating IP " + s.Address + reasonSuffix(s.Why)
}

func (s DescribeFloatingIP) String() string {
	if s.Why != "" {
		return "mark floating IP " + s.Address + reasonSuffix(s.Why)
	}
	return "mark floating IP " + s.Address + " as " + strconv.Quote(text.Short(s.Description))
}

func (s DeleteFloatingIP) String() string {
	return "delete floating IP " + s.Address + reasonSuffix(s.Why)
}

func (s CreateSecurityGroup) String() string { return "create security group " + s.Name }

func (s CreateRules) String() string {
	return fmt.Sprintf("add %s to %s: %s", step.Count(len(s.Rules), "rule"), s.Group, formatList(lists.Map(s.Rules, formatRule)))
}

func (s DeleteRule) String() string { return "delete rule " + formatRule(s.Rule) }

func (s DeleteDefaultRule) String() string {
	return "delete Neutron's default rule " + formatRule(s.Rule)
}

func (s SetPortGroups) String() string {
	switch {
	case s.Add == nil:
		return fmt.Sprintf("remove security group %s from port %s", formatList(s.Remove), s.PortID)
	case len(s.Remove) == 0:
		return fmt.Sprintf("add %s to port %s", s.Add, s.PortID)
	default:
		return fmt.Sprintf("add %s to port %s in place of %s", s.Add, s.PortID, formatList(s.Remove))
	}
}

func (s DeleteSecurityGroup) String() string { return "delete security group " + cmp.Or(s.Name, s.ID) }

func (s DescribePort) String() string {
	return "set the description of the VIP port to " + strconv.Quote(text.Short(s.Description))
}

// String returns "security group <ID>", or a generic description if the group does not exist yet.
func (r GroupRef) String() string {
	if r.ID == "" {
		return "the managed security group"
	}
	return "security group " + r.ID
}

// formatRule returns a text such as "ingress IPv4 tcp/30080 from 10.0.0.0/24".
func formatRule(r neutron.RuleMatch) string {
	text := r.Direction + " " + r.EtherType + " " + cmp.Or(r.Protocol, "any protocol")
	switch {
	case r.PortMin != 0 && r.PortMin == r.PortMax:
		text += "/" + strconv.Itoa(r.PortMin)
	case r.PortMin != 0:
		text += fmt.Sprintf("/%d-%d", r.PortMin, r.PortMax)
	}
	switch remote := cmp.Or(r.RemotePrefix, r.RemoteGroupID); {
	case remote == "":
		return text
	case r.Direction == neutron.Egress:
		return text + " to " + remote
	default:
		return text + " from " + remote
	}
}
