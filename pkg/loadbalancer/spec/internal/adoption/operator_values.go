package adoption

import (
	"maps"
	"slices"
	"strconv"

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
	r.savePlainText(own, saved, r.LastApplied.MayHaveIgnoredPoolTLS())
	var removed map[tree.Key]*tree.Listener
	for _, p := range lists.Pointers(r.Ports) {
		actual := own.ByKey[p.Key]
		if actual == nil {
			if removed == nil {
				removed = r.listenersOfRemovedPorts(own)
			}
			actual = removed[tree.Key{Transport: p.Key.Transport, Port: int(p.Spec.NodePort)}]
		}
		if actual == nil {
			continue
		}
		for _, row := range setting.Rows {
			if row.IsLeftToOperator() {
				r.saveOperatorValue(p, row, actual, saved)
			}
		}
		if actual.Pool != nil && actual.Pool.Protocol.IsProxy() { // its TLS is now saved as pool-enable-tls
			delete(saved, stored.ManualSettingKey{Name: setting.TLSToMembers, Port: p.Key.String()})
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
	_, wasAnnotated := r.LastApplied.Annotation(stored.AnnotationKey{Port: strconv.Itoa(actual.Port), Name: row.Name}) // p may have a new number
	switch {
	case !known:
	case !row.On.IncludeListener(actual):
		if !row.On.Include(p.ListenerProtocol, p.PoolProtocol) {
			delete(saved, key)
		}
	case row.InEffect != nil && !row.InEffect(actual): // an unused reference may lead to a deleted secret
		delete(saved, key)
	case isSaved && value == previous:
	case isSaved && row.Default == setting.OctaviasDefault:
		saved[key] = value
	case slices.Contains(row.Usual, value):
		delete(saved, key)
	case row.Name == setting.PoolTLS && actual.Pool.Protocol == tree.HTTP: // tls-to-members has a default for such a pool
	case r.specifies(p, row.Name), wasAnnotated, p.Annotations.WasApplied(row.Name), p.Annotations.IsInvalid(row.Name):
	default:
		saved[key] = value
	}
}

// WithoutCloudDefaults returns a copy of saved without the settings whose value may have been a default of the cloud.
func WithoutCloudDefaults(saved stored.ManualSettings) stored.ManualSettings {
	saved = maps.Clone(saved)
	maps.DeleteFunc(saved, func(key stored.ManualSettingKey, _ string) bool {
		return setting.Lookup(key.Name).Default == setting.OctaviasDefault
	})
	return saved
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
