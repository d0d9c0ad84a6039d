package spec

import (
	"cmp"
	"slices"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// keepMethod gives the port the method that stays, as if an annotation named it. p is the caller's copy.
func (k *keeper) keepMethod(p *portIntent) {
	kept, stays := k.notes.Of(p.key, method)
	if pool := k.sourcePool(p, method); pool != nil && pool.Settings.Method != nil {
		kept, stays = *pool.Settings.Method, true
	}
	if stays {
		p.method = setting[string]{value: kept, key: Prefix + method}
	}
}

// claimPool keeps an adopted pool that somebody has renamed, or has made for the Service's listener, from being replaced.
func (k *keeper) claimPool(p *portIntent, desired *tree.Pool) {
	if own := k.ownPool(p); k.adopted && own != nil && len(own.ListenerIDs) == 1 {
		desired.ID = own.ID
	}
}

// keepMembers gives members what no Service can name. A disabled member stays so on any load balancer. A member is known by
// its address, so that it keeps its state at another NodePort. monitorPort is where members are checked, if that stays.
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

// setWeight gives a member a weight or, while its node is drained, records the weight for afterwards. Without that, a
// Service that loses its record would take the weight 0 for one that was set by hand.
func setWeight(m *tree.Member, weight int) {
	if *m.Weight > 0 {
		m.Weight = &weight
	} else {
		m.DrainedFrom = weight
	}
}

// weightOf is the weight of an existing member while its node is not drained.
func (k *keeper) weightOf(m *tree.Member) int {
	weight := cmp.Or(ptr.Deref(m.Weight, 1), m.DrainedFrom)
	drainedByOlderRelease := weight == 0 && k.lastApplied.PredatesAdoptedEntry()
	if drainedByOlderRelease {
		return 1
	}
	return weight
}
