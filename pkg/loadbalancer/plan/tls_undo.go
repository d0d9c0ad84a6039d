package plan

import (
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// WritesTLS reports whether a step puts TLS settings of a listener or its pool into effect. HAProxy can reject such
// settings after the Octavia API has accepted them.
func WritesTLS(s step.Step) bool {
	switch s := s.(type) {
	case CreateListener:
		return s.Desired.Protocol == tree.TerminatedHTTPS || s.PoolHasCertificates
	case UpdateListener:
		tls := s.Settings.TLS()
		return len(tls.Refs())+len(tls.TLSVersions)+len(tls.ALPNProtocols) > 0 || tls.TLSCiphers != nil || s.PoolHasCertificates
	case UpdatePool:
		return s.Settings.HasCertificates()
	default:
		return false
	}
}

const whyUndo = "the load balancer refuses its TLS settings"

// Undo checks whether s, a step for which WritesTLS is true, has left its listener or pool in ERROR (failed). If so, it
// returns the step that reverts s, or nil if there is nothing to revert. before and after are the states of the load
// balancer before and after s.
//
// Reverting is necessary because HAProxy has one configuration for all ports, so one rejected setting blocks every
// other change to the load balancer.
func Undo(s step.Step, before, after *tree.Balancer) (undo step.Step, failed bool) {
	key, _ := listenerKeyOf(s)
	if after == nil || after.Listener(key) == nil {
		return nil, false
	}
	now, old := after.Listener(key), &tree.Listener{}
	if before != nil && before.Listener(key) != nil {
		old = before.Listener(key)
	}
	if update, ofPool := s.(UpdatePool); ofPool {
		return undoPoolUpdate(update.Pool, old.Pool, now.Pool)
	}
	if now.Provisioning != tree.Failed {
		return nil, false
	}
	if old.ID != now.ID {
		return DeleteListener{ID: now.ID, Key: key, Why: whyUndo}, true
	}
	d := differences{}
	back := UpdateListener{ID: now.ID, Key: key, Settings: changedSettings(&d, new(old.Settings.TLS()), new(now.Settings.TLS())), Why: whyUndo}
	if update, _ := s.(UpdateListener); update.PoolHasCertificates && old.Pool != nil {
		back.Pool = &PoolRef{ID: old.Pool.ID, Key: key}
	}
	if d.empty() && back.Pool == nil {
		return nil, true
	}
	return back, true
}

func undoPoolUpdate(ref PoolRef, old, now *tree.Pool) (undo step.Step, failed bool) {
	updateFailed := now != nil && now.ID == ref.ID && now.Provisioning == tree.Failed
	if old == nil || !updateFailed {
		return nil, false
	}
	d := differences{}
	if back := changedSettings(&d, new(old.Settings.TLS()), new(now.Settings.TLS())); !d.empty() {
		return UpdatePool{Pool: ref, Settings: back, Why: whyUndo}, true
	}
	return nil, true
}
