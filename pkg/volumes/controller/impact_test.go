package controller_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"underlay/internal/advice"
	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// pods is a cluster that gives the same answer for every volume.
type pods struct {
	waits bool
	err   error
}

func (p pods) HasWaitingPod(ctx context.Context, _ controller.Subject) (bool, error) {
	return p.waits && ctx.Err() == nil, p.err
}

func withWaitingPod(o *controller.Options) { o.Pods = pods{waits: true} }

func (s scene) wantNoEventWith(word string) {
	s.w.t.Helper()
	if got := strings.Join(s.events, "\n"); strings.Contains(got, word) {
		s.w.t.Errorf("got %q in %s", word, got)
	}
}

func TestImpact_NoRebootUnlessPodIsSeenToWait(t *testing.T) {
	for name, cluster := range map[string]controller.Pods{
		"no Pod waits": pods{}, "Pods cannot be read": pods{err: cloud.ErrDenied}, "no API server": nil,
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newScene(t)
				s.process = s.w.start(func(o *controller.Options) { o.Pods = cluster })
				s.dangle()
				s.wantWayOut(s.unpublish(), time.Minute, "VolumeHeld", string(block.ManualLostAttachment))
				s.wantNoEventWith("reboot --hard")
				s.wantWayOut(s.publish(s.other), time.Minute, "VolumeHeld", "drain", "reboot --hard", "cost: ")
			})
		})
	}
}

// The driver would delete the volume as soon as the command has freed it.
func TestImpact_DeletionTakesVolumeFromNobody(t *testing.T) {
	for command, hold := range map[string]func(s scene){
		"server remove volume":    func(s scene) { s.cloud.AttachVolumeOutOfBand(s.other, s.v) },
		"transfer request delete": func(s scene) { s.cloud.SetVolumeStatus(s.v, "awaiting-transfer") },
	} {
		t.Run(command, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newScene(t)
				hold(s)
				s.wantWayOut(s.remove(), time.Minute, "VolumeNotDeleted", "troubleshoot-volumes.md#")
				s.wantNoEventWith(command)
			})
		})
	}
}

// The API server rejects an event, or an error in a VolumeAttachment, that has more than 1024 bytes.
func TestReport_LongCauseLeavesAdviceWhole(t *testing.T) {
	for name, cause := range map[string]string{
		"Nova's timeout": "Unexpected API Error. Please report this at http://bugs.launchpad.net/nova/ and attach the Nova API log if possible.\n" +
			"<class 'oslo_messaging.exceptions.MessagingTimeout'>",
		"a long response": strings.Repeat("no reply ", 100),
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newScene(t)
				s.cloud.SetHostStatus(s.node, "UNKNOWN", true)
				s.cloud.AddFault(simulator.Fault{Match: "POST /servers/*/os-volume_attachments", Status: http.StatusInternalServerError, Message: cause})
				err := s.w.try(s.publish(s.node), time.Minute)
				if err == nil {
					t.Fatal("got no error")
				}
				if got := err.Error(); len(got) > 1024 || !strings.Contains(got, "[req-") {
					t.Errorf("got %d bytes, want at most 1024 that include the request ID: %s", len(got), got)
				}
				_, fix, _ := strings.Cut(err.Error(), "Fix: ")
				if want := cloud.HypervisorAdvice + "; " + cloud.Evacuation(s.node).Clause(advice.Target{Fails: true}); fix != want {
					t.Errorf("got the advice %q, want %q", fix, want)
				}
				s.wantEvent("VolumeNotAttached", fix)
				if event := s.events[0]; len(event[strings.Index(event, "attach volume"):]) > controller.MaxEventMessage {
					t.Errorf("the event is too long: %s", event)
				}
			})
		})
	}
}
