// Package kept answers which values a port keeps although the Service does not request them. A setting is kept if its
// annotation is invalid, or if an operator set it directly in Octavia:
//
//	setting              existing port         new port
//	invalid annotation   its current value     the value of a similar port
//	set in Octavia       the saved value       the default
//	any other            the requested value   the requested value
//
// Merge puts these values in the place of the requested ones before the listener is built, so that they also survive when
// a listener, a pool, a monitor or the load balancer is recreated.
package kept

import (
	"cmp"
	"maps"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// Input is everything that a Merger depends on. It is not modified.
type Input struct {
	// Ports are all ports of the Service.
	Ports []port.Port
	// Manual holds the values that an operator set directly in Octavia.
	Manual       stored.ManualSettings
	Existing     *existing.Resources
	Capabilities tree.Capabilities
	LastApplied  *stored.Settings
	// SerialAPICalls is provider-requires-serial-api-calls in cloud.conf.
	SerialAPICalls bool
}

// Merger merges the kept values into the ports of one Service.
type Merger struct {
	in    Input
	ports map[tree.Key]*port.Port
}

// NewMerger returns a Merger for the input.
func NewMerger(in Input) *Merger {
	m := &Merger{in: in, ports: make(map[tree.Key]*port.Port, len(in.Ports))}
	for _, p := range lists.Pointers(in.Ports) {
		m.ports[p.Key] = p
	}
	return m
}

// Merge returns the port with the values that it keeps. It returns a problem for each invalid annotation that cannot be
// skipped, because the port has no value to keep and might be less secure than the Service requests.
func (m *Merger) Merge(requested *port.Port) (port.Effective, problem.Problems) {
	p := *requested
	p.Values, p.RequestedBy = maps.Clone(p.Values), maps.Clone(p.RequestedBy)
	var problems problem.Problems
	if p.Key.Transport == tree.TCP {
		m.mergeProtocols(&p)
		problems = lists.Map(m.unskippableAnnotations(&p), func(name string) problem.Problem { return p.Annotations.Invalid[p.Annotations.InvalidKey(name)] })
	}
	if len(m.in.Manual) > 0 || len(p.Annotations.Invalid) > 0 {
		m.mergeValues(&p)
	}
	m.mergeMemberTLS(&p)
	check, monitorPort := m.chooseCheck(&p)
	return port.Effective{Port: p, Check: check, MonitorPort: monitorPort}, problems
}

// mergeValues replaces the requested value of each row that has a value to keep.
func (m *Merger) mergeValues(p *port.Port) {
	for _, row := range setting.Rows {
		text, found := m.valueToKeep(p, row)
		// On a healthy node, kube-proxy answers any request with 200.
		failsOnAllNodes := row.Name == setting.MonitorCodes && p.HealthCheckNodePort != 0 && !strings.Contains(text, "200")
		if !found || failsOnAllNodes {
			continue
		}
		p.Values[row.Name] = text
		if row.Name == setting.Method { // it counts as requested, so that session affinity does not change it
			p.RequestedBy[row.Name] = row.Key()
		}
	}
}

// mergeMemberTLS combines the two settings that turn on TLS to the members, so that either is enough. A pool without TLS
// does not get the certificates that the Service requests.
func (m *Merger) mergeMemberTLS(p *port.Port) {
	if _, staysPlain := m.in.Manual.ValueForPort(p.Key, stored.PlainText); staysPlain {
		p.Values[setting.PoolTLS] = "false"
	}
	// A pool that is recreated with the PROXY protocol keeps the TLS that an operator turned on.
	if manual, _ := m.in.Manual.ValueForPort(p.Key, setting.TLSToMembers); manual == "true" && p.ListenerProtocol.ParsesHTTP() {
		p.Values[setting.PoolTLS] = manual
	}
	if p.Values[setting.PoolTLS] == "true" {
		delete(p.Values, setting.TLSToMembers)
	}
	for _, name := range port.MemberCertificates {
		if p.RequestedBy[name] != "" && !p.EncryptsToMembers() {
			p.Values[name] = ""
		}
	}
}

// valueToKeep returns the current value of a setting if its annotation is invalid, or else a saved value that was set
// directly in Octavia. found is false if there is no such value.
func (m *Merger) valueToKeep(p *port.Port, row *setting.Row) (text string, found bool) {
	if from := m.fallbackListener(p, row.Name); from != nil && (from.TerminatesTLS() || row.On != setting.TLSListeners) {
		if text, ok := row.Get(&tree.Listener{Settings: from.Settings, Pool: m.fallbackPool(p, row.Name)}); ok {
			return text, true
		}
	}
	return m.in.Manual.ValueForPort(p.Key, row.Name)
}

// fallbackListener returns the listener from which to copy the named setting while the port's annotation for it is
// invalid: the port's existing listener or, for a new port, the result of findSimilarListener. It returns nil if the
// annotation is valid or absent, or if there is no such listener.
func (m *Merger) fallbackListener(p *port.Port, name string) *tree.Listener {
	switch actual := m.in.Existing.ByKey[p.Key]; {
	case !p.Annotations.IsInvalid(name):
		return nil
	case actual == nil:
		return m.findSimilarListener(p, name)
	default:
		return actual
	}
}

// fallbackPool returns the pool from which to copy the named setting while the port's annotation for it is invalid: the
// port's existing pool or, if it has none, the pool of findSimilarListener. It returns nil if the annotation is valid or
// absent, or if there is no such pool.
func (m *Merger) fallbackPool(p *port.Port, name string) *tree.Pool {
	from := m.fallbackListener(p, name)
	if from != nil && from.Pool == nil {
		from = m.findSimilarListener(p, name)
	}
	return ptr.Deref(from, tree.Listener{}).Pool
}

// findSimilarListener returns an existing listener from which the new port p can copy the named setting while its
// annotation is invalid, or nil. A listener qualifies if it has a pool and the transport protocol of p, and if either
// of these is true:
//   - The same invalid annotation applies to the listener's port.
//   - The listener's port was removed from the Service, so p might be that port with a new number.
//
// A listener with the same listener protocol as p is preferred.
func (m *Merger) findSimilarListener(p *port.Port, name string) *tree.Listener {
	key := p.Annotations.InvalidKey(name)
	similar := lists.Filter(m.in.Existing.Listeners, func(l *tree.Listener) bool {
		if l.Pool == nil || l.Key().Transport != p.Key.Transport {
			return false
		}
		other := m.ports[l.Key()]
		return other == nil || other.Annotations.InvalidKey(name) == key
	})
	return cmp.Or(lists.Find(similar, func(l *tree.Listener) bool { return l.Protocol == p.ListenerProtocol }), cmp.Or(similar...))
}

// MetricsListeners returns the existing Prometheus listener, which the Service keeps while the prometheus-port annotation
// is invalid. It omits the listener if a port of the Service needs the same port number.
func (m *Merger) MetricsListeners(invalid annotation.Invalid) (all []tree.Listener) {
	if !invalid.Has(setting.PromPort) {
		return nil
	}
	for _, l := range m.in.Existing.Listeners {
		if l.Protocol == tree.Prometheus && m.ports[l.Key()] == nil {
			all = append(all, tree.Listener{
				Name: l.Name, Tags: l.Tags, Protocol: l.Protocol, Port: l.Port,
				Settings: tree.ListenerSettings{AllowedCIDRs: l.Settings.AllowedCIDRs},
			})
		}
	}
	return all
}
