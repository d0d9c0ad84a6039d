package e2e

import (
	"slices"
	"strings"

	sandbox "underlay/sandbox/cluster"
)

// groupOutages give the nodes security groups that lack a rule. The Service web exists, and no controller manager runs.
func groupOutages(o *operator) {
	o.outage("no egress rule", noEgressRule)
	o.outage("stateless groups", statelessGroups)
	o.outage("stateless node among stateful ones", statelessNode)
	o.setGroup("default", "node-1", "node-2")
}

// addEmptyGroup creates a security group, and removes the rules that it starts with.
func (o *operator) addEmptyGroup(name, options string) {
	o.shell.Run("openstack security group create " + options + " " + name)
	o.shell.Run("openstack security group rule delete $(openstack security group rule list -f value -c ID " + name + ")")
}

func (o *operator) setGroup(name string, nodes ...string) {
	for _, node := range nodes {
		o.shell.Run("openstack port set --no-security-group --security-group " + name + " " + o.Member(node).PortID)
	}
}

// wantPrivate fails unless a group has rules, and all are for the nodes' subnet or the pods.
func (o *operator) wantPrivate(group string) {
	o.t.Helper()
	ranges := strings.Fields(o.shell.Run("openstack security group rule list -f value -c 'IP Range' " + group))
	if len(ranges) == 0 || slices.ContainsFunc(ranges, func(r string) bool { return r != sandbox.DefaultSubnet && r != "10.244.0.0/16" }) {
		o.t.Errorf("the group %s has rules for %q", group, ranges)
	}
}

func noEgressRule(o *operator) {
	o.addEmptyGroup("inward", "")
	o.setGroup("inward", "node-1", "node-2")
	o.shell.Repair(0)
	o.shell.Works(firstNode)
	o.shell.Works(web)
	o.wantPrivate("inward")
}

// statelessGroups need a rule for the replies too, which go to a range of ports. One fix has both.
func statelessGroups(o *operator) {
	o.addEmptyGroup("stateless", "--stateless")
	o.setGroup("stateless", "node-1", "node-2")
	o.shell.Fix(web, "--egress --ethertype IPv4 --protocol tcp --dst-port 32768:60999")
	o.shell.Repair(0)
	o.shell.Works(web)
	o.wantPrivate("stateless")
}

// statelessNode cannot get the group of the other nodes: Neutron refuses both kinds on one port.
func statelessNode(o *operator) {
	o.addEmptyGroup("apart", "--stateless")
	o.setGroup("apart", "node-1")
	o.setGroup("default", "node-2")
	o.shell.Repair(0)
	o.shell.Works(firstNode)
	o.wantPrivate("apart")
}
