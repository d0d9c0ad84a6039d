package retry

import (
	"encoding/json"
	"time"

	"underlay/pkg/loadbalancer/tree"
)

// childResourceTimeout is how long a listener, pool, member or health monitor can be PENDING or in ERROR before it
// counts as stuck.
//
// It cannot be shorter, because the ovn provider reports a load balancer as ACTIVE while its child resources still wait
// in the driver's queue (ovn_octavia_provider/helper.py, request_handler). On a busy cloud they wait for more than a
// minute. If a queued resource were taken for stuck and deleted, the driver would still create it in OVN, where it
// would leak.
const childResourceTimeout = 2 * time.Minute

// childResourceWatch records when each child resource became PENDING or ERROR, and the last TLS settings that worked.
type childResourceWatch struct {
	since          map[tree.Part]time.Time
	lastWorkingTLS string
}

// Parts summarizes the state of the child resources (listeners, pools, members and health monitors) of an ACTIVE load
// balancer.
type Parts struct {
	// Pending is the longest time for which a child resource has been PENDING, or 0. A resource that has been PENDING
	// for childResourceTimeout or longer counts as stuck, and is ignored here.
	Pending time.Duration
	// NeverCreated are the IDs of the listeners, pools and health monitors that are stuck in PENDING_CREATE.
	NeverCreated []string
	// Failed is true if a child resource is in ERROR. Suspect is true if the ERROR has lasted for childResourceTimeout,
	// which suggests that the amphora is dead. Suspect is never true for the ovn provider.
	Failed, Suspect bool
	// TLSProven is true if TLS cannot be the cause of a failure: no listener terminates TLS, or the same TLS settings
	// worked before.
	TLSProven bool
}

// Watch records the provisioning statuses of b's child resources, and returns a summary. b may be nil.
func (m *Memory) Watch(b *tree.Balancer) (p Parts) {
	if b == nil || b.Provisioning != tree.Active {
		return p
	}
	since, unsettled := map[tree.Part]time.Time{}, b.Unsettled()
	// If fewer resources are PENDING or in ERROR than at the last call, the provider driver is working through its
	// queue. The PENDING resources are then not stuck, so their timers restart.
	progress := len(unsettled) < len(m.childResources.since)
	for _, part := range unsettled {
		failed := part.Provisioning == tree.Failed
		if since[part] = m.childResources.since[part]; since[part].IsZero() || progress && !failed {
			since[part] = time.Now()
		}
		age := time.Since(since[part])
		p.Failed = p.Failed || failed
		switch {
		case age < childResourceTimeout && !failed:
			p.Pending = max(p.Pending, age+time.Nanosecond)
		case age < childResourceTimeout:
		case failed:
			p.Suspect = b.Provider != tree.OVN
		case part.Provisioning == tree.PendingCreate && !part.IsMember:
			p.NeverCreated = append(p.NeverCreated, part.ID)
		}
	}
	tls := encodeTLSSettings(b)
	if m.childResources.since = since; len(since) == 0 {
		m.childResources.lastWorkingTLS = tls
	}
	p.TLSProven = tls == "" || tls == m.childResources.lastWorkingTLS
	return p
}

// encodeTLSSettings serializes the TLS settings of all listeners. It returns "" if no listener terminates TLS.
func encodeTLSSettings(b *tree.Balancer) string {
	var all []byte
	for i := range b.Listeners {
		if l := &b.Listeners[i]; l.Protocol == tree.TerminatedHTTPS {
			// Marshaling these plain values cannot fail.
			text, _ := json.Marshal(l.Settings.TLS())
			all = append(all, text...)
		}
	}
	return string(all)
}
