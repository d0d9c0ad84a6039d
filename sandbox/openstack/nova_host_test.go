package openstack_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	simulator "underlay/sandbox/openstack"
)

func TestComputeServiceDown_Requests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStorage(t, simulator.Options{})
		node := s.AddServer(simulator.ServerSpec{Name: "node"}).ID
		path, attached, free := "/servers/"+node, s.AddVolume(simulator.VolumeSpec{}), s.AddVolume(simulator.VolumeSpec{})
		s.AttachVolumeOutOfBand(node, attached)
		wantServer := func(status string, task any) {
			t.Helper()
			got := s.want(s.nova("GET", path, ""), 200)
			if at(got.body, "server", "status") != status || at(got.body, "server", "OS-EXT-STS:task_state") != task {
				t.Errorf("want %s with the task %v, got %s", status, task, got.text)
			}
		}

		s.SetComputeServiceDown(node, true)
		wantServer("ACTIVE", nil)
		if got := s.want(s.nova("DELETE", path+"/os-volume_attachments/"+attached, ""), 409); !strings.Contains(got.text, "Service is unavailable") {
			t.Errorf("got %s", got.text)
		}
		s.want(s.nova("POST", path+"/os-volume_attachments", `{"volumeAttachment":{"volumeId":"`+free+`"}}`), 500)
		s.want(s.nova("POST", path+"/action", `{"pause":null}`), 501)
		s.want(s.nova("POST", path+"/action", `{"os-stop":null}`), 202)
		s.want(s.nova("POST", path+"/action", `{"os-stop":null}`), 409)
		time.Sleep(30 * time.Minute)
		wantServer("ACTIVE", "powering-off")
		if s.status(attached) != "in-use" || s.status(free) != "available" {
			t.Errorf("the volumes are %s and %s", s.status(attached), s.status(free))
		}

		s.SetComputeServiceDown(node, false)
		wantServer("SHUTOFF", nil)
	})
}

func TestComputeServiceDown_GuestOutlivesDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStorage(t, simulator.Options{})
		node, volume := s.AddServer(simulator.ServerSpec{Name: "node"}).ID, s.AddVolume(simulator.VolumeSpec{})
		s.AttachVolumeOutOfBand(node, volume)
		s.SetComputeServiceDown(node, true)
		s.want(s.nova("DELETE", "/servers/"+node, ""), 204)
		s.want(s.nova("GET", "/servers/"+node, ""), 404)
		if s.status(volume) != "available" || !s.GuestHasDisk(node, volume) {
			t.Errorf("the volume is %s; the guest has it: %t", s.status(volume), s.GuestHasDisk(node, volume))
		}
		if s.SetComputeServiceDown(node, false); s.GuestHasDisk(node, volume) {
			t.Error("the guest has the volume after the service is back")
		}
	})
}

func TestDetach_FailsForUnfinishedAttachment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStorage(t, simulator.Options{})
		node, volume := s.AddServer(simulator.ServerSpec{Name: "node"}).ID, s.AddVolume(simulator.VolumeSpec{})
		path := "/servers/" + node + "/os-volume_attachments"
		s.SetVolumePace(simulator.VolumePace{Attach: 1000 * time.Hour})
		s.want(s.nova("POST", path, `{"volumeAttachment":{"volumeId":"`+volume+`"}}`), 200)
		s.SetComputeServiceDown(node, true)
		s.SetComputeServiceDown(node, false)
		s.SetVolumeStatus(volume, "in-use")
		s.want(s.nova("DELETE", path+"/"+volume, ""), 202)
		time.Sleep(time.Minute)
		if s.want(s.nova("GET", path+"/"+volume, ""), 200); s.status(volume) != "in-use" {
			t.Errorf("the volume is %s", s.status(volume))
		}
	})
}
