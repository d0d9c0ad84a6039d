package controller_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"underlay/internal/cloud"
	simulator "underlay/sandbox/openstack"
)

// Nova hides host_status from members by default, so only its refusal shows that the hypervisor is down.
func TestDetach_ComputeServiceDown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScene(t)
		s.attach(s.v, s.node)
		s.cloud.SetComputeServiceDown(s.node, true)
		for range 24 {
			refused(s.w, s.ControllerUnpublishVolume, unpublish(s.v, s.node), codes.Unavailable, cloud.HypervisorAdvice, "openstack server evacuate "+s.node)
			time.Sleep(15 * time.Second)
		}
		s.wantEvent("VolumeHeld", cloud.HypervisorAdvice, "openstack server evacuate "+s.node)
		if got := strings.Join(s.events, "\n"); strings.Contains(got, "volume set --state") {
			t.Errorf("got the advice to reset a volume that is in order: %s", got)
		}
		refused(s.w, s.ControllerPublishVolume, publish(s.v, s.other), codes.FailedPrecondition)
		s.cloud.SetComputeServiceDown(s.node, false)
		s.detach(s.v, s.node)
		s.attach(s.v, s.other)
	})
}

func TestAttach_ComputeServiceDown(t *testing.T) {
	for name, prepare := range map[string]func(s scene){
		"timeout, host_status is visible": func(s scene) {
			s.cloud.SetComputeServiceDown(s.node, true)
			s.cloud.SetHostStatus(s.node, "UNKNOWN", true)
		},
		"refusal as for a detachment": func(s scene) {
			s.cloud.AddFault(simulator.Fault{Match: "POST /servers/*/os-volume_attachments", Status: http.StatusConflict, Message: "Service is unavailable at this time."})
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newScene(t)
				prepare(s)
				refused(s.w, s.ControllerPublishVolume, publish(s.v, s.node), codes.Aborted, cloud.HypervisorAdvice, "openstack server evacuate "+s.node)
				s.wantEvent("VolumeNotAttached", cloud.HypervisorAdvice, "openstack server evacuate "+s.node)
			})
		})
	}
}
