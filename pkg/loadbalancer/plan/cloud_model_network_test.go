package plan_test

import (
	"fmt"
	"slices"

	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

func (c *cloudModel) address(id string) *tree.FloatingIP {
	for i := range c.addresses {
		if c.addresses[i].ID == id {
			return &c.addresses[i]
		}
	}
	return nil
}

func (c *cloudModel) port(id string) *neutron.Port {
	for i := range c.ports {
		if c.ports[i].ID == id {
			return &c.ports[i]
		}
	}
	return nil
}

func (c *cloudModel) group(id string) *neutron.SecurityGroup {
	for i := range c.groups {
		if c.groups[i].ID == id {
			return &c.groups[i]
		}
	}
	return nil
}

// vip is the VIP of the load balancer that the plan is about.
func (c *cloudModel) vip() (tree.VIP, error) {
	b := c.balancer(c.made.balancer)
	if b == nil {
		return tree.VIP{}, refuse("there is no VIP")
	}
	return b.VIP, nil
}

func (c *cloudModel) applyAddress(s step.Step) (bool, error) {
	switch s := s.(type) {
	case plan.CreateFloatingIP:
		return true, c.createAddress(s)
	case plan.AttachFloatingIP:
		id := s.ID
		if id == "" {
			id = c.made.address
		}
		return true, c.attach(id)
	case plan.DetachFloatingIP:
		f := c.address(s.ID)
		if f == nil || f.PortID == "" {
			return true, refuse("nothing to take off")
		}
		f.PortID, f.FixedIP = "", ""
		return true, nil
	case plan.DescribeFloatingIP:
		f := c.address(s.ID)
		if f == nil {
			return true, refuse("no floating IP %q", s.ID)
		}
		f.Description = s.Description
		return true, nil
	case plan.DeleteFloatingIP:
		if c.address(s.ID) == nil {
			return true, refuse("no floating IP %q", s.ID)
		}
		c.addresses = slices.DeleteFunc(c.addresses, func(f tree.FloatingIP) bool { return f.ID == s.ID })
		return true, nil
	}
	return false, nil
}

func (c *cloudModel) createAddress(s plan.CreateFloatingIP) error {
	f := tree.FloatingIP{ID: c.id("fip"), Address: s.Intent.Address, NetworkID: s.Intent.NetworkID, Description: s.Intent.Description}
	if f.Address == "" {
		f.Address = fmt.Sprintf("203.0.113.%d", 100+c.serial)
	}
	if slices.ContainsFunc(c.addresses, func(g tree.FloatingIP) bool { return g.Address == f.Address }) {
		return refuse("address %s is in use", f.Address)
	}
	c.addresses = append(c.addresses, f)
	c.made.address = f.ID
	if s.Unattached {
		return nil
	}
	return c.attach(f.ID)
}

func (c *cloudModel) attach(id string) error {
	vip, err := c.vip()
	f := c.address(id)
	if err != nil || f == nil {
		return refuse("no VIP or no floating IP %q", id)
	}
	for _, other := range c.addresses {
		if other.ID != id && other.PortID == vip.PortID && other.FixedIP == vip.Address {
			return refuse("the VIP has %s", other.Address)
		}
	}
	f.PortID, f.FixedIP = vip.PortID, vip.Address
	return nil
}

func (c *cloudModel) applyGroup(s step.Step) (bool, error) {
	switch s := s.(type) {
	case plan.CreateSecurityGroup:
		g := neutron.SecurityGroup{ID: c.id("sg"), Name: s.Name, Description: s.Description}
		c.groups, c.made.group = append(c.groups, g), g.ID
		return true, nil
	case plan.CreateRules:
		return true, c.createRules(s)
	case plan.DeleteRule:
		for i := range c.groups {
			g := &c.groups[i]
			if n := len(g.Rules); true {
				g.Rules = slices.DeleteFunc(slices.Clone(g.Rules), func(r neutron.GroupRule) bool { return r.ID == s.ID })
				if len(g.Rules) < n {
					return true, nil
				}
			}
		}
		return true, refuse("no rule %q", s.ID)
	case plan.SetPortGroups:
		return true, c.setGroups(s)
	case plan.DeleteSecurityGroup:
		for _, p := range c.ports {
			if slices.Contains(p.SecurityGroupIDs, s.ID) {
				return true, refuse("port %s carries it", p.ID)
			}
		}
		if c.group(s.ID) == nil {
			return true, refuse("no group %q", s.ID)
		}
		c.groups = slices.DeleteFunc(c.groups, func(g neutron.SecurityGroup) bool { return g.ID == s.ID })
		return true, nil
	case plan.DescribePort:
		id := s.PortID
		if id == "" {
			vip, err := c.vip()
			if err != nil {
				return true, err
			}
			id = vip.PortID
		}
		c.port(id).Description = s.Description
		return true, nil
	}
	return false, nil
}

func (c *cloudModel) groupID(ref plan.GroupRef) string {
	if ref.ID == "" {
		return c.made.group
	}
	return ref.ID
}

func (c *cloudModel) createRules(s plan.CreateRules) error {
	g := c.group(c.groupID(s.Group))
	if g == nil {
		return refuse("no group %v", s.Group)
	}
	for _, match := range s.Rules {
		if slices.ContainsFunc(g.Rules, func(r neutron.GroupRule) bool { return r.RuleMatch == match }) {
			return refuse("rule exists")
		}
		g.Rules = append(slices.Clone(g.Rules), neutron.GroupRule{ID: c.id("rule"), RuleMatch: match, Description: s.Description})
	}
	return nil
}

func (c *cloudModel) setGroups(s plan.SetPortGroups) error {
	p := c.port(s.PortID)
	if p == nil || !p.PortSecurity || p.Revision != s.Revision {
		return refuse("port %s is gone, changed or takes no groups", s.PortID)
	}
	id := ""
	if s.Add != nil {
		id = c.groupID(*s.Add)
	}
	p.SecurityGroupIDs = s.Groups(id)
	p.Revision++
	return nil
}
