package plan

import (
	"slices"

	"underlay/pkg/loadbalancer/tree"
)

// MatchGroups makes the managed group stateful or stateless to match the groups on its ports: Neutron allows no port to
// have both kinds (neutron/db/securitygroups_db.py, _validate_sgs_for_port). If the ports differ, the group follows the
// majority; the others are taken out of intent, and returned. all are the groups of the project.
func MatchGroups(intent *tree.DesiredSecurityGroup, actual *tree.Actual, all []*tree.SecurityGroup) (leftOut []string) {
	ours := func(id string) bool {
		return slices.ContainsFunc(actual.SecurityGroups, func(g tree.SecurityGroup) bool { return g.ID == id })
	}
	ports := slices.DeleteFunc(slices.Clone(actual.Ports), func(p tree.Port) bool { // those that are to carry it
		_, wanted := slices.BinarySearch(intent.PortIDs, p.ID)
		return !wanted || !p.PortSecurity
	})
	if !slices.ContainsFunc(ports, func(p tree.Port) bool { return !slices.ContainsFunc(p.SecurityGroupIDs, ours) }) {
		return nil
	}
	kinds := make(map[string]bool, len(all))
	for _, g := range all {
		if !ours(g.ID) {
			kinds[g.ID] = g.Stateless
		}
	}
	of := map[bool][]string{} // ports by whether their groups are stateless
	for _, p := range ports {
		for _, id := range p.SecurityGroupIDs {
			if stateless, known := kinds[id]; known {
				of[stateless] = append(of[stateless], p.ID)
				break
			}
		}
	}
	if len(of) == 0 {
		return nil
	}
	stateless := len(of[true]) > len(of[false])
	intent.Stateless, leftOut = &stateless, of[!stateless]
	intent.PortIDs = slices.DeleteFunc(slices.Clone(intent.PortIDs), func(id string) bool { return slices.Contains(leftOut, id) })
	return leftOut
}
