package kept

import (
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/tree"
)

// mergeProtocols keeps the listener and pool protocols of a TCP port if they were set directly in Octavia or their
// annotation is invalid.
func (m *Merger) mergeProtocols(p *port.Port) {
	if keep := m.listenerProtocolToKeep(p); keep != "" && keep != p.ListenerProtocol && keep != tree.Prometheus {
		changeListenerProtocol(p, keep)
	}
	if manual, found := m.in.Manual.ValueForPort(p.Key, setting.ProxyProtocol); found {
		p.PoolProtocol = tree.Protocol(manual)
	}
	switch pool := m.fallbackPool(p, setting.ProxyProtocol); {
	case pool == nil:
	case pool.Protocol.IsProxy():
		p.PoolProtocol = pool.Protocol
	default:
		p.PoolProtocol = port.DefaultPoolProtocol(p.ListenerProtocol)
	}
}

// listenerProtocolToKeep returns the protocol that the port must keep, or "" if the requested protocol applies. A protocol
// is kept if it was set directly in Octavia, or if an annotation that selects it (use-app-protocol or a header
// annotation) is invalid. An invalid annotation never turns TLS termination on or off.
func (m *Merger) listenerProtocolToKeep(p *port.Port) tree.Protocol {
	actual, keep := protocolOf(m.in.Existing.ByKey[p.Key]), m.manualListenerProtocol(p)
	switch {
	case p.HasExplicitProtocol || p.ListenerProtocol == tree.TerminatedHTTPS:
		return ""
	case keep == tree.TerminatedHTTPS:
		return keep
	case actual == tree.TerminatedHTTPS:
		return ""
	case p.Annotations.IsInvalid(setting.UseAppProtocol):
		return actual
	}
	for _, name := range port.HeaderAnnotations {
		if p.Annotations.IsInvalid(name) {
			keep = protocolOf(m.fallbackListener(p, name))
		} else if p.Values[name] != "" {
			return ""
		}
	}
	if keep == tree.TerminatedHTTPS {
		return ""
	}
	return keep
}

func protocolOf(l *tree.Listener) tree.Protocol { return ptr.Deref(l, tree.Listener{}).Protocol }

// manualListenerProtocol returns the port's protocol if it or a certificate was set directly in Octavia, or "".
func (m *Merger) manualListenerProtocol(p *port.Port) tree.Protocol {
	if _, found := m.in.Manual.ValueForPort(p.Key, setting.TLSContainer); found {
		return tree.TerminatedHTTPS
	}
	if manual, found := m.in.Manual.ValueForPort(p.Key, setting.Protocol); found {
		return tree.Protocol(manual)
	}
	return ""
}

// changeListenerProtocol gives the port another listener protocol, and the defaults for headers and HSTS, which apply if
// that protocol has them.
func changeListenerProtocol(p *port.Port, protocol tree.Protocol) {
	p.ListenerProtocol = protocol
	if !p.PoolProtocol.IsProxy() {
		p.PoolProtocol = port.DefaultPoolProtocol(protocol)
	}
	if _, found := p.Values[setting.ForwardedFor]; !found {
		p.Values[setting.ForwardedFor] = ""
	}
	p.Values[setting.HSTSMaxAge] = "0"
}

// unskippableAnnotations returns the names of the port's invalid annotations that must not be skipped. An invalid
// annotation normally leaves the current value in place. That is unsafe in two cases:
//   - A new port requests tls-to-members, but has no HTTP pool because use-app-protocol or a header annotation is
//     invalid. It would send unencrypted traffic.
//   - The annotation is protective, and the port starts or stops having its setting, so that no current value applies.
func (m *Merger) unskippableAnnotations(p *port.Port) (names []string) {
	if len(p.Annotations.Invalid) == 0 {
		return nil
	}
	if p.RequestedBy[setting.TLSToMembers] != "" && p.PoolProtocol != tree.HTTP && m.in.Existing.ByKey[p.Key] == nil {
		names = lists.Filter(append([]string{setting.UseAppProtocol}, port.HeaderAnnotations...), p.Annotations.IsInvalid)
	}
	return append(names, setting.Names(func(row *setting.Row) bool {
		return row.Importance == setting.Protective && p.Annotations.IsInvalid(row.Name) &&
			row.On.IncludeListener(m.fallbackListener(p, row.Name)) != row.On.Include(p.ListenerProtocol, p.PoolProtocol)
	})...)
}
