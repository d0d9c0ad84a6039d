package controller_test

import (
	"net/http"
	"testing"

	"google.golang.org/grpc/codes"

	simulator "underlay/sandbox/openstack"
)

// withStaleAttachment returns a scene in which Cinder shows the volume on a running server, and Nova does not.
func withStaleAttachment(t *testing.T) scene {
	s := newScene(t)
	s.attach(s.v, s.node)
	s.cloud.SetAttachmentOrphans(true)
	s.cloud.DeleteServer(s.node)
	s.cloud.AddServer(simulator.ServerSpec{Name: "node-000", ID: s.node})
	return s
}

func TestAttach_OnlyCinderHasAttachment(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := withStaleAttachment(t)
		s.attach(s.v, s.node)
		if !s.cloud.GuestHasDisk(s.node, s.v) {
			t.Error("the volume is reported as attached, and the server has no such disk")
		}
		s.wantEvent("VolumeAttachmentOrphaned", s.node)
	})
}

func TestAttach_StaleAttachmentKept(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(s scene)
		want    codes.Code
	}{
		"server is being built": {func(s scene) { s.cloud.SetServerStatus(s.node, "BUILD") }, codes.OK},
		"server is gone":        {func(s scene) { s.cloud.DeleteServer(s.node) }, codes.NotFound},
		"volume is busy":        {func(s scene) { s.cloud.SetVolumeStatus(s.v, "backing-up") }, codes.Aborted},
		"volume is extending":   {func(s scene) { s.cloud.SetVolumeStatus(s.v, "extending") }, codes.DeadlineExceeded},
		"Nova fails":            {func(s scene) { s.cloud.AddFault(simulator.Fault{Match: "GET /servers/*/os-volume_attachments"}) }, codes.Unavailable},
		"server cannot be read": {func(s scene) { s.cloud.AddFault(simulator.Fault{Match: "GET /servers/" + s.node}) }, codes.Unavailable},
		"Cinder refuses": {func(s scene) {
			s.cloud.AddFault(simulator.Fault{Match: "DELETE */attachments/*", Status: http.StatusConflict})
		}, codes.Aborted},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := withStaleAttachment(t)
				c.prepare(s)
				if _, err := once(s.w, s.ControllerPublishVolume, publish(s.v, s.node)); code(err) != c.want.String() {
					t.Errorf("got %v, want %s", err, c.want)
				}
				if got := s.cloud.Attachments(); len(got) != 1 {
					t.Errorf("got the attachments %+v", got)
				}
			})
		})
	}
}
