package controller

import (
	"context"
	"maps"
	"sync"
	"time"

	"underlay/pkg/volumes/block"
)

// external-attacher compares its VolumeAttachments with ListVolumes, and calls ControllerPublishVolume again for a volume
// that is no longer attached. That request looks like a first one, so the driver remembers which volumes were attached.

// attachmentLifetime is how long an attachment is remembered. It spans two calls of ListVolumes with the chart's
// --reconcile-sync. It is no longer, because another replica may detach the volume while this one is not the leader.
const attachmentLifetime = 25 * time.Minute

type attachmentState int

const (
	attachmentPresent attachmentState = iota + 1
	// attachmentReleased means that Kubernetes has requested the detachment.
	attachmentReleased
	// attachmentLost means that the volume was detached without such a request, and is not attached again yet.
	attachmentLost
)

type attachmentKey struct{ volumeID, serverID string }

type knownAttachment struct {
	state attachmentState
	at    time.Time
}

// knownAttachments detects volumes that were detached outside Kubernetes. It makes no API call. The zero value is ready
// to use.
type knownAttachments struct {
	mu    sync.Mutex
	byKey map[attachmentKey]knownAttachment
	swept time.Time
}

// update replaces an entry with the result of change, which gets the zero value for an unknown or expired attachment.
func (k *knownAttachments) update(key attachmentKey, change func(knownAttachment) knownAttachment) {
	k.mu.Lock()
	defer k.mu.Unlock()
	expired := func(_ attachmentKey, a knownAttachment) bool { return time.Since(a.at) > attachmentLifetime }
	if time.Since(k.swept) > attachmentLifetime {
		maps.DeleteFunc(k.byKey, expired)
		k.swept = time.Now()
	}
	if k.byKey == nil {
		k.byKey = map[attachmentKey]knownAttachment{}
	}
	if expired(key, k.byKey[key]) {
		delete(k.byKey, key)
	}
	k.byKey[key] = change(k.byKey[key])
}

// noteListed remembers the attachments of a volume from a list that was requested at the given time. A call that has ended
// since then has newer information.
func (k *knownAttachments) noteListed(v block.Volume, requested time.Time) {
	for _, serverID := range attachedServers(v) {
		k.update(attachmentKey{v.ID, serverID}, func(a knownAttachment) knownAttachment {
			if a.state == attachmentLost || !requested.After(a.at) {
				return a
			}
			return knownAttachment{attachmentPresent, requested}
		})
	}
}

// notePublishing checks, before a volume is attached, whether it should have been attached already.
func (k *knownAttachments) notePublishing(v block.Volume, serverID string) {
	_, attached := v.AttachedTo(serverID)
	k.update(attachmentKey{v.ID, serverID}, func(a knownAttachment) knownAttachment {
		if a.state == attachmentLost || a.state == attachmentPresent && !attached {
			return knownAttachment{attachmentLost, time.Now()}
		}
		return a
	})
}

// set records the result of a call, and returns the previous state.
func (k *knownAttachments) set(volumeID, serverID string, state attachmentState) (before attachmentState) {
	k.update(attachmentKey{volumeID, serverID}, func(a knownAttachment) knownAttachment {
		before = a.state
		return knownAttachment{state, time.Now()}
	})
	return before
}

// notePublished records an event if the volume had been detached outside Kubernetes. It is called only after the volume is
// attached again, because Nova also detaches the volumes of a server that is deleted.
func (s *Service) notePublished(ctx context.Context, v block.Volume, serverID string) {
	if s.attachments.set(v.ID, serverID, attachmentPresent) == attachmentLost {
		s.recordEvent(ctx, volumeSubject(v), eventDetachedExternally, serverID,
			"Volume "+v.ID+" was detached from server "+serverID+" outside Kubernetes, and is attached again. "+
				"A pod that had it mounted cannot use it any more, and may have lost its last writes")
	}
}
