package spec

import (
	"cmp"
	"slices"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/tree"
)

// preserveMemberSettings copies settings that a Service cannot specify, such as weights, from the existing members to
// the desired members. A disabled member always stays disabled. Members are matched by address, so that the settings
// survive a NodePort change. monitorPort is the monitor port to preserve, or nil.
func (builder *listenerBuilder) preserveMemberSettings(p *port.Port, members []tree.Member, monitorPort *int) {
	existing := ptr.Deref(builder.existingPool(p), tree.Pool{}).Members
	_, tuned := builder.manualSettings.ValueForPort(p.Key, stored.KeepMemberSettings)
	for _, m := range lists.Pointers(members) {
		i, found := slices.BinarySearchFunc(existing, m.Address, func(actual tree.Member, address string) int { return cmp.Compare(actual.Address, address) })
		actual := &tree.Member{}
		if found {
			actual = &existing[i]
		}
		m.Disabled = actual.Disabled
		if p.UsesPodMembers {
			continue
		}
		if m.MonitorPort != nil && monitorPort != nil {
			m.MonitorPort = monitorPort
		}
		if builder.existing.Adopted {
			if !owner.IsTrialMemberName(actual.Name) {
				m.Name = cmp.Or(actual.Name, m.Name)
			}
			setWeight(m, 1)
		}
		if tuned {
			m.Backup = actual.Backup
			m.MonitorAddress = actual.MonitorAddress
			setWeight(m, builder.existing.UndrainedWeight(actual))
		}
		if tuned && m.MonitorPort != nil && monitorPort != nil {
			m.MonitorPort = cmp.Or(actual.MonitorPort, monitorPort)
		}
	}
}

// setWeight sets a member's weight. A draining member keeps weight 0, and the value goes into DrainedFrom instead. From
// that field, later reconciles can tell that the controller drained the member and not an operator, even if the
// load-balancer-settings annotation is lost.
func setWeight(m *tree.Member, weight int) {
	if *m.Weight > 0 {
		m.Weight = &weight
	} else {
		m.DrainedFrom = weight
	}
}
