package spec

import (
	"cmp"
	"slices"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// preserveMethod keeps the port's load balancing algorithm if it was set manually or its annotation is invalid. The
// value is treated as if an annotation specified it. It modifies p, so the caller must pass a copy.
func (k *keeper) keepMethod(p *portIntent) {
	kept, stays := k.notes.Of(p.key, method)
	if pool := k.sourcePool(p, method); pool != nil && pool.Settings.Method != nil {
		kept, stays = *pool.Settings.Method, true
	}
	if stays {
		p.method = setting[string]{value: kept, key: Prefix + method}
	}
}

// reuseAdoptedPool gives the desired pool the ID of the existing pool on an adopted load balancer. Otherwise a pool
// that was renamed or created manually would be replaced.
func (k *keeper) claimPool(p *portIntent, desired *tree.Pool) {
	if own := k.ownPool(p); k.adopted && own != nil && len(own.ListenerIDs) == 1 {
		desired.ID = own.ID
	}
}

// preserveMemberSettings copies settings that a Service cannot specify, such as weights, from the existing members to
// the desired members. A disabled member stays disabled even if the load balancer was not adopted. Members are matched
// by address, so that the settings survive a NodePort change. monitorPort is the monitor port to preserve, or nil.
func (k *keeper) keepMembers(p *portIntent, members []tree.Member, monitorPort *int) {
	existing := ptr.Deref(k.ownPool(p), tree.Pool{}).Members
	_, tuned := k.notes.Of(p.key, stored.TunedMembers)
	for _, m := range lists.Pointers(members) {
		i, found := slices.BinarySearchFunc(existing, m.Address, func(at tree.Member, address string) int { return cmp.Compare(at.Address, address) })
		at := &tree.Member{}
		if found {
			at = &existing[i]
		}
		m.Disabled = at.Disabled
		if p.servedByPods {
			continue
		}
		if m.MonitorPort != nil && monitorPort != nil {
			m.MonitorPort = monitorPort
		}
		if k.adopted {
			m.Name = cmp.Or(at.Name, m.Name)
			setWeight(m, 1)
		}
		if tuned {
			m.Backup = at.Backup
			m.MonitorAddress = at.MonitorAddress
			setWeight(m, k.weightOf(at))
		}
		if tuned && m.MonitorPort != nil && monitorPort != nil {
			m.MonitorPort = cmp.Or(at.MonitorPort, monitorPort)
		}
	}
}

// setWeight sets a member's weight. If the member is draining, it saves the weight in DrainedFrom instead. Otherwise,
// if the settings annotation were lost, the draining weight 0 would be mistaken for a manual setting.
func setWeight(m *tree.Member, weight int) {
	if *m.Weight > 0 {
		m.Weight = &weight
	} else {
		m.DrainedFrom = weight
	}
}

// undrainedWeight returns the weight of an existing member or, if it is draining, the weight that it had before.
func (k *keeper) weightOf(m *tree.Member) int {
	weight := cmp.Or(ptr.Deref(m.Weight, 1), m.DrainedFrom)
	drainedByOlderRelease := weight == 0 && k.lastApplied.PredatesAdoptedEntry()
	if drainedByOlderRelease {
		return 1
	}
	return weight
}
