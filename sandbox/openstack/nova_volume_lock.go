package openstack

import "time"

// nova-compute holds one lock for each server while it attaches or detaches a volume, and while it reserves the device
// name that the response to an attach request contains (nova/compute/manager.py: do_attach_volume, do_detach_volume,
// do_reserve).

// lockVolumes queues work of this duration, and returns how long it waits for the lock.
func (s *server) lockVolumes(now time.Time, work time.Duration) time.Duration {
	queued := max(0, s.volumesBusyUntil.Sub(now))
	s.volumesBusyUntil = now.Add(queued + work)
	return queued
}

// volumeLockWait returns how long the response to a request waits for the lock.
func (n *nova) volumeLockWait(r *request) time.Duration {
	s := n.byID[r.Vars["id"]]
	if s == nil || r.Pattern != "POST /servers/{id}/os-volume_attachments" {
		return 0
	}
	return max(0, time.Until(s.volumesBusyUntil))
}
