package spec

import (
	"cmp"
	"slices"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/tree"
)

// preserveMethod keeps the port's load balancing algorithm if it was set directly in Octavia or its annotation is
// invalid. The value is treated as if an annotation specified it. It modifies p, so the caller must pass a copy.
func (builder *listenerBuilder) preserveMethod(p *portIntent) {
	value, preserved := builder.manualSettings.ValueForPort(p.key, setting.Method)
	if pool := builder.fallbackPool(p, setting.Method); pool != nil && pool.Settings.Method != nil {
		value, preserved = *pool.Settings.Method, true
	}
	if preserved {
		p.method = setting.Value[string]{Value: value, Key: setting.Prefix + setting.Method}
	}
}

// reuseAdoptedPool gives the desired pool the ID of the port's existing pool, if another controller created the load
// balancer. Without the ID, a pool that an operator renamed or created would not be recognized, and would be replaced.
func (builder *listenerBuilder) reuseAdoptedPool(p *portIntent, desired *tree.Pool) {
	if actual := builder.existingPool(p); builder.existing.Adopted && actual != nil && len(actual.ListenerIDs) == 1 {
		desired.ID = actual.ID
	}
}

// preserveMemberSettings copies settings that a Service cannot specify, such as weights, from the existing members to
// the desired members. A disabled member always stays disabled. Members are matched by address, so that the settings
// survive a NodePort change. monitorPort is the monitor port to preserve, or nil.
func (builder *listenerBuilder) preserveMemberSettings(p *portIntent, members []tree.Member, monitorPort *int) {
	existing := ptr.Deref(builder.existingPool(p), tree.Pool{}).Members
	_, tuned := builder.manualSettings.ValueForPort(p.key, stored.KeepMemberSettings)
	for _, m := range lists.Pointers(members) {
		i, found := slices.BinarySearchFunc(existing, m.Address, func(actual tree.Member, address string) int { return cmp.Compare(actual.Address, address) })
		actual := &tree.Member{}
		if found {
			actual = &existing[i]
		}
		m.Disabled = actual.Disabled
		if p.usesPodMembers {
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
