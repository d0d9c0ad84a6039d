package adoption

import (
	"slices"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/tree"
)

// SaveOperatorValues updates saved with the current values of the rows that are left to the operator (see
// setting.Row.Usual). A listener or pool that is recreated gets the saved values. A renumbered port gets those of the
// listener that it replaces.
func SaveOperatorValues(r *Request, own *existing.Resources, saved stored.ManualSettings) {
	var removed map[tree.Key]*tree.Listener
	for _, p := range lists.Pointers(r.Ports) {
		actual := own.ByKey[p.Key]
		if actual == nil {
			if removed == nil {
				removed = r.listenersOfRemovedPorts(own)
			}
			actual = removed[tree.Key{Transport: p.Key.Transport, Port: int(p.Spec.NodePort)}]
		}
		for _, row := range setting.Rows {
			if actual != nil && row.IsLeftToOperator() {
				r.saveOperatorValue(p, row, actual, saved)
			}
		}
	}
}

// listenersOfRemovedPorts returns the Service's listeners that have no port any more, by the port of their members.
func (r *Request) listenersOfRemovedPorts(own *existing.Resources) map[tree.Key]*tree.Listener {
	wanted := map[tree.Key]bool{}
	for _, p := range lists.Pointers(r.Ports) {
		wanted[p.Key] = true
	}
	removed := map[tree.Key]*tree.Listener{}
	for _, l := range own.Listeners {
		if !wanted[l.Key()] && l.Pool != nil && len(l.Pool.Members) > 0 {
			removed[tree.Key{Transport: l.Key().Transport, Port: l.Pool.Members[0].Port}] = l
		}
	}
	return removed
}

func (r *Request) saveOperatorValue(p *port.Port, row *setting.Row, actual *tree.Listener, saved stored.ManualSettings) {
	key := stored.ManualSettingKey{Name: row.Name, Port: p.Key.String()}
	value, known := row.Get(actual)
	previous, isSaved := saved[key]
	switch {
	case !known, isSaved && value == previous && row.On.IncludeListener(actual):
	case !row.On.IncludeListener(actual):
		if !row.On.Include(p.ListenerProtocol, p.PoolProtocol) {
			delete(saved, key)
		}
	case isSaved && row.Default == setting.OctaviasDefault:
		saved[key] = value
	case slices.Contains(row.Usual, value):
		delete(saved, key)
	case row.Name == setting.PoolTLS && actual.Pool.Protocol == tree.HTTP: // tls-to-members has a default for such a pool
	case !r.specifies(p, row.Name) && !p.Annotations.WasApplied(row.Name) && !p.Annotations.IsInvalid(row.Name):
		saved[key] = value
	}
}

// HasUnsavedOperatorValues reports whether the load-balancer-settings annotation lacks a current value of a row that is left
// to the operator.
func HasUnsavedOperatorValues(r *Request, current stored.ManualSettings) bool {
	last := r.LastApplied.ManualSettingsFor(r.Service.String())
	for key, value := range current {
		if setting.RowByName[key.Name].IsLeftToOperator() && last[key] != value && last[key] != stored.ValueTooLong {
			return true
		}
	}
	return false
}
