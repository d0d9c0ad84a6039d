package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/cli/leftovers"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/nodestate"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// serviceStops returns what a Service that has an address would lose by its preview. It is pure.
func serviceStops(service *v1.Service, preview loadbalancer.Preview, actual leftovers.Project, nodes []*v1.Node) []string {
	if !assign.Wants(service) || len(service.Status.LoadBalancer.Ingress) == 0 {
		return nil
	}
	c := &change{service: service, steps: preview.Steps, actual: actual, nodes: nodes}
	var losses []string
	for _, s := range preview.Steps {
		losses = append(losses, c.losses(s)...)
	}
	if preview.Err != nil {
		losses = append(losses, "no longer follow changes of its spec: "+strings.TrimSuffix(preview.Err.Error(), "."))
	}
	return lists.Map(lists.Unique(losses), func(loss string) string { return fmt.Sprintf("Service %s would %s.", preview.Service, loss) })
}

// change is the plan for one Service, with what exists now.
type change struct {
	service *v1.Service
	steps   []step.Step
	actual  leftovers.Project
	nodes   []*v1.Node
}

// losses returns what a step takes away, each as the words after "would".
func (c *change) losses(s step.Step) []string {
	switch s := s.(type) {
	case plan.CreateLoadBalancer:
		return []string{"get a new load balancer, and its address may change"}
	case plan.DeleteLoadBalancer:
		return []string{"lose its load balancer " + s.Label + because(s.Why)}
	case plan.UpdateLoadBalancer:
		return when(s.VIPSecurityGroupIDs != nil, "get other security groups on its load balancer, which may admit fewer clients")
	case plan.DetachFloatingIP:
		return []string{"lose its address " + s.Address + because(s.Why)}
	case plan.DeleteFloatingIP:
		return []string{"lose its address " + s.Address + because(s.Why)}
	case plan.DeleteListener:
		if s.For != nil {
			return []string{fmt.Sprintf("drop its connections on %s, whose listener is replaced%s", s.Key, because(s.Why))}
		}
		return []string{fmt.Sprintf("lose its listener %s%s", s.Key, because(s.Why))}
	case plan.UpdateListener:
		return c.listenerLosses(s)
	case plan.DeletePool:
		return when(len(c.pool(s.ID).ListenerIDs) > 0 && !c.losesListenerOf(s.ID), "have its pool "+s.Name+" replaced"+because(s.Why))
	case plan.UpdatePool:
		return c.poolLosses(s)
	case plan.SetMembers:
		return c.memberLosses(s)
	case plan.DeleteMonitor:
		return when(!slices.ContainsFunc(c.steps, step.Is[plan.CreateMonitor]), "lose a health monitor"+because(s.Why))
	case plan.DeleteRule:
		return when(c.isNeeded(s.Rule), fmt.Sprintf("lose a rule that opens port %d of the nodes to %s", s.Rule.PortMin, sourceOf(s.Rule)))
	}
	return nil
}

func when(lost bool, loss string) []string {
	if !lost {
		return nil
	}
	return []string{loss}
}

func because(why string) string {
	if why == "" {
		return ""
	}
	return ": " + why
}

func (c *change) pool(id string) tree.Pool {
	return ptr.Deref(lists.First(c.actual.Pools, func(p tree.Pool) bool { return p.ID == id }), tree.Pool{})
}

func (c *change) losesListenerOf(poolID string) bool {
	return slices.ContainsFunc(c.steps, func(s step.Step) bool {
		deletion, is := s.(plan.DeleteListener)
		return is && slices.Contains(c.pool(poolID).ListenerIDs, deletion.ID)
	})
}

func (c *change) listenerLosses(s plan.UpdateListener) []string {
	listener := lists.First(c.actual.Listeners, func(l tree.Listener) bool { return l.ID == s.ID })
	actual, desired := ptr.Deref(listener, tree.Listener{}).Settings, s.Settings
	hasHSTS := func(s tree.ListenerSettings) bool { return s.HSTS != nil && s.HSTS.MaxAge > 0 }
	dropsHSTS := desired.HSTS != nil && hasHSTS(actual) && !hasHSTS(desired)
	balancer := lists.First(c.actual.Balancers, func(b tree.Balancer) bool { return listener != nil && b.ID == listener.BalancerID })
	shutOut := access.Listed(actual.AllowedCIDRs).At(cmp.Or(balancer, &tree.Balancer{})).Beyond(access.Listed(desired.AllowedCIDRs))
	losses := slices.Concat(
		when(len(shutOut) > 0, "admit only "+strings.Join(desired.AllowedCIDRs, ", ")),
		when(drops(actual.SNIContainerRefs, desired.SNIContainerRefs), "lose certificates"),
		when(drops(actual.TLSVersions, desired.TLSVersions), "accept fewer TLS versions"),
		when(drops(actual.ALPNProtocols, desired.ALPNProtocols), "offer fewer ALPN protocols"),
		when(dropsHSTS, "lose HSTS"),
		when(lowers(actual.ConnectionLimit, desired.ConnectionLimit), "accept fewer connections"),
		when(lowers(actual.TimeoutClientData, desired.TimeoutClientData), "close idle connections sooner"),
		when(lowers(actual.TimeoutMemberData, desired.TimeoutMemberData), "close idle connections sooner"),
	)
	for _, header := range slices.Sorted(maps.Keys(actual.InsertHeaders)) {
		inserts := func(s tree.ListenerSettings) bool { return strings.EqualFold(s.InsertHeaders[header], "true") }
		if desired.InsertHeaders != nil && inserts(actual) && !inserts(desired) {
			losses = append(losses, "lose the header "+header)
		}
	}
	return lists.Map(losses, func(loss string) string { return loss + " on " + s.Key.String() })
}

// drops reports whether a list that is written lacks an entry. nil is not written.
func drops(actual, desired []string) bool {
	return desired != nil && slices.ContainsFunc(actual, func(entry string) bool { return !slices.Contains(desired, entry) })
}

// lowers reports whether a limit that is written is stricter. nil is not written, and a negative limit is none.
func lowers(actual, desired *int) bool {
	before, after := ptr.Deref(actual, -1), ptr.Deref(desired, -1)
	return after >= 0 && (before < 0 || after < before)
}

func (c *change) poolLosses(s plan.UpdatePool) []string {
	actual, desired := c.pool(s.Pool.ID).Settings, s.Settings
	had := ptr.Deref(actual.Persistence, tree.Persistence{})
	return slices.Concat(
		when(had.Type != "" && ptr.Deref(desired.Persistence, had).Type != had.Type, "lose its session persistence "+had.Type),
		when(ptr.Deref(actual.TLSEnabled, false) && !ptr.Deref(desired.TLSEnabled, true), "stop using TLS to its members"),
		when(!ptr.Deref(actual.TLSEnabled, true) && ptr.Deref(desired.TLSEnabled, false), "start using TLS to its members"),
		when(ptr.Deref(desired.CATLSContainerRef, "") != "" && !ptr.Equal(actual.CATLSContainerRef, desired.CATLSContainerRef), "verify its members with another CA"),
	)
}

// memberLosses ignores members of nodes that are gone, down or NotReady, and nodes that stay members at another address or port.
func (c *change) memberLosses(s plan.SetMembers) []string {
	if len(s.Members) == 0 {
		return when(len(s.Removed) > 0, "lose all members of a pool")
	}
	var lost []string
	for _, node := range c.nodes {
		addresses := ipsOf(node.Status.Addresses)
		removed := slices.ContainsFunc(s.Removed, func(t tree.Target) bool { return slices.Contains(addresses, t.Address) })
		stays := slices.ContainsFunc(s.Members, func(m tree.Member) bool { return slices.Contains(addresses, m.Address) })
		if works := !spec.Down(node) && !nodestate.NotReady(node); works && removed && !stays {
			lost = append(lost, node.Name)
		}
	}
	return when(len(lost) > 0, "no longer send traffic to "+strings.Join(lists.Abridged(lost, 3), ", "))
}

// isNeeded reports whether a rule opens a NodePort of the Service, and no new rule opens as much.
func (c *change) isNeeded(rule neutron.RuleMatch) bool {
	opens := func(r neutron.RuleMatch, port int) bool { return r.PortMin <= port && port <= r.PortMax }
	replaces := func(r neutron.RuleMatch) bool {
		samePorts := r.Protocol == rule.Protocol && opens(r, rule.PortMin) && opens(r, rule.PortMax)
		return samePorts && rule.RemoteGroupID == "" && neutron.Within(rule.Remote(), r.Remote())
	}
	for _, s := range c.steps {
		if creation, is := s.(plan.CreateRules); is && slices.ContainsFunc(creation.Rules, replaces) {
			return false
		}
	}
	return slices.ContainsFunc(c.service.Spec.Ports, func(p v1.ServicePort) bool { return opens(rule, int(p.NodePort)) })
}

func sourceOf(rule neutron.RuleMatch) string {
	if rule.RemoteGroupID != "" {
		return "group " + rule.RemoteGroupID
	}
	return rule.Remote().String()
}
