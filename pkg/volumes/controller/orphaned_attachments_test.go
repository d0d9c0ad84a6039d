package controller_test

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"underlay/internal/testing/cloudtest"
	"underlay/pkg/openstack/session"
	simulator "underlay/sandbox/openstack"
)

// TestReservation_OrphanRemoved: Nova's API reserves the volume in Cinder, and fails before it reaches the
// compute host. The server exists, and does not list the volume.
func TestReservation_OrphanRemoved(t *testing.T) {
	for name, then := range map[string]func(w *testCloud, p *process, v string){
		"attach to the same server": func(w *testCloud, p *process, v string) { p.attach(v, w.nodes[0]) },
		"attach to another":         func(w *testCloud, p *process, v string) { p.attach(v, w.nodes[1]) },
		"delete":                    func(_ *testCloud, p *process, v string) { p.delete(v) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newCloud(t, 2)
				p := w.start()
				v := p.create("pvc-1", 1).GetVolumeId()
				w.cloud.ReserveVolumeOutOfBand(w.nodes[0], v)
				w.want(v, "reserved")
				then(w, p, v)
			})
		})
	}
}

// TestReservation_OtherServer: Cinder does not show for which server a volume is reserved,
// Nova does. The reservation is kept, however long that takes.
func TestReservation_OtherServer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 2)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		w.cloud.SetVolumePace(simulator.VolumePace{Attach: time.Hour})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		_, err := p.ControllerPublishVolume(ctx, publish(v, w.nodes[0]))
		cancel()
		if err == nil {
			t.Fatal("an attachment of an hour ended at once")
		}
		refused(w, p.ControllerPublishVolume, publish(v, w.nodes[1]), codes.FailedPrecondition, w.nodes[0])
		time.Sleep(2 * time.Hour)
		p.attach(v, w.nodes[0])
	})
}

// attachOutsideNova attaches the volume to a host that is not a server of Nova, as `cinder local-attach` does.
func (s scene) attachOutsideNova() {
	t := s.w.t
	t.Helper()
	client := cloudtest.Client(t, s.cloud, session.New, session.Options{})
	post := func(path, body string) {
		if err := client.Send(t.Context(), session.Request{
			Op: session.Operation{Name: "attach", Method: http.MethodPost}, Path: strings.Split(path, "/"), Body: json.RawMessage(body),
			Service: session.Service{Kind: "block-storage", Version: "v3", Scoped: true, Minor: 44},
		}); err != nil {
			t.Fatal(err)
		}
	}
	post("attachments", `{"attachment": {"volume_uuid": "`+s.v+`", "connector": {"host": "metal"}}}`)
	post("attachments/"+s.cloud.Attachments()[0].ID+"/action", `{"os-complete": {}}`)
}

// Each attachment looks like an orphan, and may have a user. Cinder asks Nova only about a connected attachment of a
// server, so it would delete most of them.
func TestAttachment_KeptUnlessKnownToBeOrphaned(t *testing.T) {
	building := func(s *scene) {
		s.cloud.ReserveVolumeOutOfBand(s.node, s.v)
		s.cloud.SetServerStatus(s.node, "BUILD")
	}
	for name, prepare := range map[string]func(s *scene){
		"server is being built": building,
		"server cannot be read": func(s *scene) {
			building(s)
			s.cloud.AddFault(simulator.Fault{Match: "GET /servers/" + s.node})
		},
		"volumes of a shelved server cannot be read": func(s *scene) {
			s.attach(s.v, s.node)
			s.cloud.SetServerStatus(s.node, "SHELVED_OFFLOADED")
			s.cloud.AddFault(simulator.Fault{Match: "GET /servers/" + s.node + "/os-volume_attachments"})
		},
		"reserved outside of Nova": func(s *scene) { s.cloud.ReserveVolumeOutOfBand("", s.v) },
		"attached outside of Nova": func(s *scene) { s.attachOutsideNova() },
		"only the last of two servers is deleted": func(s *scene) {
			s.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "shared", Multiattach: true})
			s.v = s.cloud.AddVolume(simulator.VolumeSpec{Name: "pvc-2", Type: "shared"})
			deleted := s.w.cloud.Boot("deleted").ID
			s.cloud.AttachVolumeOutOfBand(s.node, s.v)
			s.cloud.AttachVolumeOutOfBand(deleted, s.v)
			s.cloud.SetAttachmentOrphans(true)
			s.cloud.DeleteServer(deleted)
		},
	} {
		for call, request := range map[string]func(scene) rpc{
			"delete":                   scene.remove,
			"attach to another server": func(s scene) rpc { return s.publish(s.other) },
		} {
			t.Run(name+", "+call, func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					s := newScene(t)
					prepare(&s)
					before := s.cloud.Attachments()
					if s.w.try(request(s), time.Minute) == nil {
						t.Error("the call succeeded")
					}
					s.wantAttachmentsUntouched(before)
				})
			})
		}
	}
}

// wantAttachmentsUntouched also counts requests that Cinder has refused: without the fix for CVE-2023-2088 it accepts them.
func (s scene) wantAttachmentsUntouched(before []simulator.AttachmentState) {
	s.w.t.Helper()
	if got := s.cloud.Attachments(); !slices.Equal(got, before) {
		s.w.t.Errorf("got the attachments %+v, want %+v", got, before)
	}
	if got := s.cloud.Count("DELETE */attachments/*"); got > 0 {
		s.w.t.Errorf("got %d requests to delete an attachment", got)
	}
}

// A 404 for the detach request does not prove that the server no longer has the disk.
func TestDetach_NotFoundIsConfirmed(t *testing.T) {
	for name, unreadable := range map[string]bool{"Nova lists the volume": false, "Nova cannot list the volumes": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newScene(t)
				s.attach(s.v, s.node)
				before := s.cloud.Attachments()
				s.cloud.AddFault(simulator.Fault{
					Match: "DELETE /servers/*/os-volume_attachments/*", Status: http.StatusNotFound,
					Message: "Instance " + s.node + " is not attached to volume " + s.v,
				})
				if unreadable {
					s.cloud.AddFault(simulator.Fault{Match: "GET /servers/*/os-volume_attachments"})
				}
				if s.w.try(s.unpublish(), time.Minute) == nil {
					t.Error("the volume is reported as detached")
				}
				s.wantAttachmentsUntouched(before)
			})
		})
	}
}
