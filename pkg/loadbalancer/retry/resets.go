package retry

import (
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// An empty list of TLS versions, ciphers or ALPN protocols asks for Octavia's default. Octavia then shows that default,
// which nobody else knows. So such a reset is written once, and cannot be verified.

// resets are the settings of one listener whose last write was a reset.
type resets struct{ versions, ciphers, protocols bool }

// Applied notes a step that has succeeded.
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
		m.resets = map[tree.Key]resets{}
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

// DropResets takes the resets that have been written out of the desired listeners.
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
