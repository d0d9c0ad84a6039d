package retry

import (
	"encoding/json"
	"time"

	"underlay/pkg/loadbalancer/tree"
)

// partLimit is how long a part may be in ERROR, or pending while no other finishes, on an ACTIVE load balancer.
//
// It is not shorter because the provider ovn reports a load balancer as ACTIVE while its parts still wait in the
// driver's queue (ovn_octavia_provider/helper.py, request_handler). A part that is deleted before its turn is created in
// OVN all the same, and stays there. On a busy cloud that takes more than a minute.
const partLimit = 2 * time.Minute

// partWatch has since when parts have been unsettled, and the TLS settings with which all listeners last were ACTIVE.
type partWatch struct {
	since   map[tree.Part]time.Time
	goodTLS string
}

// Parts is the state of the parts of an ACTIVE load balancer.
type Parts struct {
	// Pending is for how long Octavia has been at work on some; 0 if on none, or for so long that waiting is useless.
	Pending time.Duration
	// NeverCreated are the ids of listeners, pools and monitors that stay PENDING_CREATE.
	NeverCreated []string
	// Failed: some are in ERROR. Suspect: on an amphora, and for so long that it may be dead.
	Failed, Suspect bool
	// TLSProven: the TLS settings of the listeners are not the cause.
	TLSProven bool
}

// Watch notes the parts of the Service's load balancer (nil: none), and judges them.
func (m *Memory) Watch(b *tree.Balancer) (p Parts) {
	if b == nil || b.Provisioning != tree.Active {
		return p
	}
	since, unsettled := map[tree.Part]time.Time{}, b.Unsettled()
	progress := len(unsettled) < len(m.parts.since) // the driver's queue moves
	for _, part := range unsettled {
		failed := part.Provisioning == tree.Failed
		if since[part] = m.parts.since[part]; since[part].IsZero() || progress && !failed {
			since[part] = time.Now()
		}
		age := time.Since(since[part])
		p.Failed = p.Failed || failed
		switch {
		case age < partLimit && !failed:
			p.Pending = max(p.Pending, age+time.Nanosecond)
		case age < partLimit:
		case failed:
			p.Suspect = b.Provider != tree.OVN
		case part.Provisioning == tree.PendingCreate && !part.IsMember:
			p.NeverCreated = append(p.NeverCreated, part.ID)
		}
	}
	tls := tlsOf(b)
	if m.parts.since = since; len(since) == 0 {
		m.parts.goodTLS = tls
	}
	p.TLSProven = tls == "" || tls == m.parts.goodTLS
	return p
}

// tlsOf returns the TLS settings of all listeners as a text; "" without any.
func tlsOf(b *tree.Balancer) string {
	var all []byte
	for i := range b.Listeners {
		if l := &b.Listeners[i]; l.Protocol == tree.TerminatedHTTPS {
			text, _ := json.Marshal(l.Settings.TLS()) // plain values
			all = append(all, text...)
		}
	}
	return string(all)
}
