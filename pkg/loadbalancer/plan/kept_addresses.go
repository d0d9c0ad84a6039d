package plan

import (
	"slices"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// keeps reports whether a floating IP must not be released.
func (v *view) keeps(f *tree.FloatingIP) bool {
	return v.desired.KeepFloatingIP || slices.Contains(v.actual.Spared, f.ID)
}

// keepAddress marks a floating IP as kept: while it is marked as created for the Service, the next Service with the
// same name would release it. One without such a mark is never deleted anyway.
func (v *view) keepAddress(f *tree.FloatingIP) []step.Step {
	if !v.madeForService(f) {
		return nil
	}
	return []step.Step{DescribeFloatingIP{ID: f.ID, Address: f.Address,
		Description: v.desired.Cluster.KeptFloatingIPDescription(v.desired.Service)}}
}

// manuallyReplacedIP returns the floating IP that the Service still shows after somebody attached another one in its
// place, or nil. It is kept, because a released address may be lost forever. If both were created for the Service, one
// is a duplicate.
func (v *view) manuallyReplacedIP(intent *tree.DesiredFloatingIP, current *tree.FloatingIP) *tree.FloatingIP {
	if current == nil || intent.Address != "" || v.madeForService(current) {
		return nil
	}
	return lists.Find(v.addresses, func(f *tree.FloatingIP) bool { return f != current && f.PortID == "" && v.knownAddress(f) })
}

// keptForService reports whether the floating IP was kept for a Service with this name.
func (v *view) keptForService(f *tree.FloatingIP) bool {
	return v.desired.Cluster.KeptFloatingIP(v.desired.Service, f.Description)
}

// inherit marks the floating IP of a deleted Service as this one's, which will release it.
func (v *view) inherit() []step.Step {
	if f := lists.Find(v.addresses, func(f *tree.FloatingIP) bool { return f.ID == v.actual.Inherited && f.ID != "" }); f != nil {
		return []step.Step{DescribeFloatingIP{ID: f.ID, Address: f.Address, Description: f.Description}}
	}
	return nil
}
