package openstack

import (
	"slices"
	"time"
)

// guestPatience is how long Nova's libvirt driver waits for a guest to release a disk: eight attempts of 20 s
// (nova/conf/libvirt.py, device_detach_attempts and device_detach_timeout), and libvirt's own wait in each.
const guestPatience = 205 * time.Second

// SetGuestStalled stops or resumes the guest of a server; the API shows no difference. Nova gives up a detachment from a
// stalled guest after 205 seconds, and the volume is in-use again. The guest ejects that disk when it resumes, of which
// neither Nova nor Cinder learns.
func (c *Cloud) SetGuestStalled(serverID string, stalled bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	s := c.nova.byID[serverID]
	if s == nil {
		return
	}
	s.stalled = stalled
	for _, v := range s.volumes {
		if v.ejectRequested && !stalled {
			c.nova.unplug(v)
			v.ejected = true
		}
	}
}

// GuestHasDisk reports whether the guest of a server sees a volume.
func (c *Cloud) GuestHasDisk(serverID, volumeID string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	s := c.nova.evenDeleted(serverID)
	if s == nil {
		return false
	}
	if s.outage != nil && slices.Contains(s.outage.disks, volumeID) {
		return true
	}
	v := s.volumeOf(volumeID)
	return v != nil && v.plugged()
}

func (v *serverVolume) plugged() bool { return v.attachment.Status == cinderAttached && !v.ejected }
