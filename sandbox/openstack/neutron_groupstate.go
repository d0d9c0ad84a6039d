package openstack

import "net/netip"

// SecurityGroupState is what a security group is like.
type SecurityGroupState struct {
	ID, Name, Description, ProjectID string
	// Rules are in order of creation.
	Rules []SecurityRuleState
}

// SecurityRuleState is what a rule lets through; "" and 0 stand for any.
type SecurityRuleState struct {
	ID, Direction, EtherType, Protocol string
	PortMin, PortMax                   int
	RemotePrefix, RemoteGroupID        string
	Description                        string
}

// SecurityGroups are all security groups, oldest first.
func (c *Cloud) SecurityGroups() []SecurityGroupState {
	return statesOf(c, func(n *neutron) *kind[*securityGroup] { return n.groups },
		func(_ *neutron, g *securityGroup) SecurityGroupState { return g.state() })
}

func (g *securityGroup) state() SecurityGroupState {
	state := SecurityGroupState{ID: g.ID, Name: g.Name, Description: g.Description, ProjectID: g.ProjectID}
	for _, r := range g.rules {
		rule := SecurityRuleState{ID: r.ID, Direction: r.Direction, EtherType: r.EtherType, Description: r.Description}
		assign(&rule.Protocol, r.Protocol)
		assign(&rule.PortMin, r.PortMin)
		assign(&rule.PortMax, r.PortMax)
		assign(&rule.RemotePrefix, r.RemotePrefix)
		assign(&rule.RemoteGroupID, r.RemoteGroup)
		state.Rules = append(state.Rules, rule)
	}
	return state
}

// IngressSpec is a rule to add. Without Protocol it admits every protocol and port.
type IngressSpec struct {
	From             netip.Prefix
	Protocol         string
	PortMin, PortMax int
}

// AllowIngress adds a rule to the group default of the plain member's project, which the ports of new servers have.
func (c *Cloud) AllowIngress(spec IngressSpec) {
	seed(c, "allow ingress from "+spec.From.String(), func(n *neutron) (*securityRule, error) {
		return n.addRule(n.defaultGroup(n.owner("")), spec.rule()), nil
	})
}

// AddDefaultRule adds a rule to every security group that is created through the API from now on, as `openstack default
// security group rule create` does since 2023.2 (neutron/db/securitygroups_db.py, _create_rules_from_template).
func (c *Cloud) AddDefaultRule(spec IngressSpec) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.neutron.defaultIngress = append(c.neutron.defaultIngress, spec)
}

func (spec IngressSpec) rule() *securityRule {
	r := &securityRule{Direction: "ingress", EtherType: "IPv4", RemotePrefix: new(spec.From.String())}
	if spec.From.Addr().Is6() {
		r.EtherType = "IPv6"
	}
	if spec.Protocol != "" {
		r.Protocol, r.PortMin, r.PortMax = &spec.Protocol, &spec.PortMin, &spec.PortMax
	}
	return r
}
