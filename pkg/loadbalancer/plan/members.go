package plan

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// setMembers replaces the members of a pool if any is wrong. If the members were not read, only their number is known.
// want is sorted. A member without a subnet is in home, the VIP's subnet.
// Source: https://docs.openstack.org/api-ref/load-balancer/v2/#create-member
func setMembers(ref PoolRef, want []tree.Member, at *tree.Pool, home string) []step.Step {
	if want == nil {
		return nil
	}
	if at.Members == nil {
		if len(want) == len(at.MemberIDs) {
			return nil
		}
		return []step.Step{SetMembers{Pool: ref, Members: want}}
	}
	have := sortedMembers(at.Members)
	set, moved := compareAll(want, have, home)
	set.Pool = ref
	switch {
	case len(set.Added)+len(set.Changed)+len(set.Removed) == 0:
		return nil
	case len(moved) == 0:
		return []step.Step{set}
	}
	return append(removeMovedMembers(ref, want, have, moved), set)
}

// removeMovedMembers removes members that have to be recreated in another subnet, which is immutable. If that would
// empty the pool, they move in two halves.
func removeMovedMembers(ref PoolRef, want, have []tree.Member, moved []tree.Target) []step.Step {
	without := func(gone, still []tree.Target) step.Step {
		var members []tree.Member
		for _, m := range want {
			if _, stays := slices.BinarySearchFunc(still, m.Target, tree.Target.Compare); stays { // in its old subnet
				m.SubnetID = memberAt(have, m.Target).SubnetID
			}
			if _, goes := slices.BinarySearchFunc(gone, m.Target, tree.Target.Compare); !goes {
				members = append(members, m)
			}
		}
		return SetMembers{Pool: ref, Members: members, Removed: gone}
	}
	if len(moved) < len(want) || len(moved) == 1 {
		return []step.Step{without(moved, nil)}
	}
	first, second := moved[:len(moved)/2], moved[len(moved)/2:]
	return []step.Step{without(first, second), without(second, nil)}
}

// memberAt finds a member in a sorted list, or nil.
func memberAt(members []tree.Member, target tree.Target) *tree.Member {
	i, found := sort.Find(len(members), func(i int) int { return target.Compare(members[i].Target) })
	if !found {
		return nil
	}
	return &members[i]
}

// compareAll returns the differences of two sorted lists; moved are the changed members in the wrong subnet.
func compareAll(want, have []tree.Member, home string) (set SetMembers, moved []tree.Target) {
	set.Members = want
	for len(want) > 0 || len(have) > 0 {
		switch {
		case len(want) > 0 && len(have) > 0 && want[0].Target == have[0].Target:
			moves := subnetDiffers(&want[0], &have[0], home)
			if moves {
				moved = append(moved, want[0].Target)
			}
			if moves || differs(&want[0], &have[0]) {
				set.Changed = append(set.Changed, want[0].Target)
			}
			want, have = want[1:], have[1:]
		case len(have) == 0 || len(want) > 0 && want[0].Compare(have[0].Target) < 0:
			set.Added, want = append(set.Added, want[0].Target), want[1:]
		default:
			set.Removed, have = append(set.Removed, have[0].Target), have[1:]
		}
	}
	return set, moved
}

// subnetDiffers reports whether the member is in another subnet than it should be.
func subnetDiffers(want, at *tree.Member, home string) bool {
	return want.SubnetID != nil && at.SubnetID != nil && cmp.Or(*want.SubnetID, home) != cmp.Or(*at.SubnetID, home)
}

func differs(want, at *tree.Member) bool {
	d := differences{}
	changed(&d, "weight", want.Weight, at.Weight)
	changed(&d, "monitor port", want.MonitorPort, at.MonitorPort)
	changed(&d, "backup", want.Backup, at.Backup)
	changed(&d, "admin_state_up", want.AdminUp, at.AdminUp)
	// kubernetes/cloud-provider-openstack names members member_NODE_ADDRESS_PORT when it creates them one by one
	// (pkg/openstack/loadbalancer_serial.go).
	return !d.none() || !strings.Contains(at.Name, want.Name) || at.Provisioning == tree.Failed
}
