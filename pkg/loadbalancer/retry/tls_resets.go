package retry

import (
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// Writing an empty list of TLS versions, ciphers or ALPN protocols resets the setting to Octavia's default. Octavia then
// returns the default value, which the controller does not know. So a reset cannot be verified, and is written only once.

// tlsResets records which TLS settings of a listener were reset to Octavia's default by their last write.
type tlsResets struct{ versions, ciphers, protocols bool }

// Applied records which TLS settings a successful API call has reset to Octavia's defaults.
func (m *Memory) Applied(s step.Step) {
	switch s.(type) {
	case plan.CreateListener, plan.CreateLoadBalancer:
		m.resets = nil
	}
	update, ok := s.(plan.UpdateListener)
	if !ok {
		return
	}
	if m.resets == nil {
		m.resets = map[tree.Key]tlsResets{}
	}
	r, wrote := m.resets[update.Key], &update.Settings
	if wrote.TLSVersions != nil {
		r.versions = len(wrote.TLSVersions) == 0
	}
	if wrote.TLSCiphers != nil {
		r.ciphers = *wrote.TLSCiphers == ""
	}
	if wrote.ALPNProtocols != nil {
		r.protocols = len(wrote.ALPNProtocols) == 0
	}
	m.resets[update.Key] = r
}

// DropResets keeps TLS settings from being reset to Octavia's defaults twice. It modifies desired: each empty TLS
// setting whose reset was already written becomes nil, which leaves that setting unchanged.
func (m *Memory) DropResets(desired []tree.Listener) {
	for i := range desired {
		r, want := m.resets[desired[i].Key()], &desired[i].Settings
		if r.versions && len(want.TLSVersions) == 0 {
			want.TLSVersions = nil
		}
		if r.ciphers && want.TLSCiphers != nil && *want.TLSCiphers == "" {
			want.TLSCiphers = nil
		}
		if r.protocols && len(want.ALPNProtocols) == 0 {
			want.ALPNProtocols = nil
		}
	}
}
