package plan

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// setMembers returns the steps that replace the members of a pool if any member differs. Octavia puts a member without
// a subnet into the subnet of the VIP, so an empty subnet ID is compared as vipSubnetID.
// Source: https://docs.openstack.org/api-ref/load-balancer/v2/#create-member
func setMembers(ref PoolRef, want []tree.Member, pool *tree.Pool, vipSubnetID string, addFirst bool) []step.Step {
	set, have := SetMembers{Pool: ref, Members: want, AddFirst: addFirst}, pool.Members
	var moved []tree.Target
	for i := range want {
		switch m, existing := &want[i], findMember(have, want[i].Target); {
		case existing == nil:
			set.Added = append(set.Added, m.Target)
		case subnetDiffers(m, existing, vipSubnetID):
			set.Changed, moved = append(set.Changed, m.Target), append(moved, m.Target)
		case memberDiffers(m, existing):
			set.Changed = append(set.Changed, m.Target)
		}
	}
	for i := range have {
		if findMember(want, have[i].Target) == nil {
			set.Removed = append(set.Removed, have[i].Target)
		}
	}
	switch {
	case want == nil || len(set.Added)+len(set.Changed)+len(set.Removed) == 0:
		return nil
	case len(moved) == 0:
		return []step.Step{set}
	}
	return append(removeMembersChangingSubnet(ref, want, have, moved), set)
}

// removeMembersChangingSubnet returns the steps that remove the members in moved, whose subnet changes. A member's
// subnet is immutable, so the caller adds them again in a following step. If every member of the pool changes subnet,
// half of them are replaced first, so that a pool with several members is never empty.
func removeMembersChangingSubnet(ref PoolRef, want, have []tree.Member, moved []tree.Target) []step.Step {
	without := func(removed, movedLater []tree.Target) step.Step {
		var members []tree.Member
		for _, m := range want {
			// A member that a later step moves to the new subnet keeps its old subnet in this step.
			if _, stays := slices.BinarySearchFunc(movedLater, m.Target, tree.Target.Compare); stays {
				m.SubnetID = findMember(have, m.Target).SubnetID
			}
			if _, goes := slices.BinarySearchFunc(removed, m.Target, tree.Target.Compare); !goes {
				members = append(members, m)
			}
		}
		return SetMembers{Pool: ref, Members: members, Removed: removed}
	}
	if len(moved) < len(want) || len(moved) == 1 {
		return []step.Step{without(moved, nil)}
	}
	first, second := moved[:len(moved)/2], moved[len(moved)/2:]
	return []step.Step{without(first, second), without(second, nil)}
}

// findMember returns the member with the given address and port from a sorted list, or nil.
func findMember(members []tree.Member, target tree.Target) *tree.Member {
	i, found := sort.Find(len(members), func(i int) int { return target.Compare(members[i].Target) })
	if !found {
		return nil
	}
	return &members[i]
}

func subnetDiffers(want, existing *tree.Member, vipSubnetID string) bool {
	return want.SubnetID != nil && existing.SubnetID != nil && cmp.Or(*want.SubnetID, vipSubnetID) != cmp.Or(*existing.SubnetID, vipSubnetID)
}

// memberDiffers reports whether a member has to be updated. Names match if the actual name contains the desired one
// (NODE). That avoids renaming the members that kubernetes/cloud-provider-openstack created one by one, which it names
// member_NODE_ADDRESS_PORT (pkg/openstack/loadbalancer_serial.go).
func memberDiffers(want, existing *tree.Member) bool {
	otherWeight := bothSetAndDiffer(want.Weight, existing.Weight) || want.DrainedFrom != existing.DrainedFrom
	otherSetting := otherWeight || bothSetAndDiffer(want.MonitorPort, existing.MonitorPort)
	endsTrial := owner.IsTrialMemberName(existing.Name) && !owner.IsTrialMemberName(want.Name)
	otherName := endsTrial || !strings.Contains(existing.Name, want.Name)
	return otherSetting || otherName || existing.Provisioning == tree.Failed
}
