package openstack_test

import (
	"testing"
	"testing/synctest"
	"time"

	simulator "underlay/sandbox/openstack"
)

func TestEvacuate(t *testing.T) {
	for version, want := range map[string]string{"2.94": "ACTIVE", "2.95": "SHUTOFF"} {
		s := newStorage(t, simulator.Options{})
		node, volume := s.AddServer(simulator.ServerSpec{Name: "node"}).ID, s.AddVolume(simulator.VolumeSpec{})
		s.AttachVolumeOutOfBand(node, volume)
		evacuate := func(user *storage) answer {
			return raw(t, s.Cloud, "POST", "/compute/v2.1/servers/"+node+"/action", `{"evacuate":{}}`, "X-Auth-Token", user.token, "OpenStack-API-Version", "compute "+version)
		}
		s.want(evacuate(s.asAdmin()), 400) // the host works
		s.SetComputeServiceDown(node, true)
		s.want(evacuate(s), 403)
		s.want(evacuate(s.asAdmin()), 200)
		if got := s.Servers()[0].Status; got != want || s.status(volume) != "in-use" {
			t.Errorf("%s: the server is %s and its volume %s, want %s and in-use", version, got, s.status(volume), want)
		}
	}
}

func TestResetStatus_AttachStatus(t *testing.T) {
	s := newStorage(t, simulator.Options{})
	admin, node, id := s.asAdmin(), s.AddServer(simulator.ServerSpec{Name: "node"}).ID, s.AddVolume(simulator.VolumeSpec{})
	reset := func(fields string, want int) {
		t.Helper()
		s.want(raw(t, s.Cloud, "POST", "/volume/v3/volumes/"+id+"/action", `{"os-reset_status":{`+fields+`}}`, "X-Auth-Token", admin.token), want)
	}
	reset(`"status":"in-use"`, 400) // it has no attachment
	reset(`"attach_status":"loose"`, 400)
	s.ReserveVolumeOutOfBand(node, id)
	reset(`"status":"in-use"`, 202)
	s.want(s.do("POST", "/volumes/"+id+"/action", `{"os-begin_detaching":{}}`), 400)
	reset(`"attach_status":"attached"`, 202)
	s.want(s.do("POST", "/volumes/"+id+"/action", `{"os-begin_detaching":{}}`), 202)
	reset(`"attach_status":"detached"`, 202)
	if got := s.Volume(id); got.Status != "available" || len(got.Attachments) > 0 {
		t.Errorf("got %+v, want an available volume without attachments", got)
	}
}

func TestTransfer_Cancel(t *testing.T) {
	s := newStorage(t, simulator.Options{})
	id := s.AddVolume(simulator.VolumeSpec{})
	body := `{"transfer":{"volume_id":"` + id + `"}}`
	path := "/os-volume-transfer/" + at(s.want(s.do("POST", "/os-volume-transfer", body), 202).body, "transfer", "id").(string)
	s.want(s.do("POST", "/os-volume-transfer", body), 400)
	s.want(s.do("DELETE", "/volumes/"+id, ""), 400)
	s.want(s.do("DELETE", path, ""), 202)
	s.want(s.do("DELETE", path, ""), 404)
	if got := s.status(id); got != "available" {
		t.Errorf("the volume is %s, want available", got)
	}
}

func TestGroupSnapshot_Reset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStorage(t, simulator.Options{})
		kind, volume := s.AddGroupType("consistent"), s.AddVolume(simulator.VolumeSpec{})
		group := at(s.want(s.do("POST", "/groups", `{"group":{"group_type":"`+kind+`","volume_types":["__DEFAULT__"]}}`), 202).body, "group", "id").(string)
		time.Sleep(time.Minute)
		s.want(s.do("PUT", "/groups/"+group, `{"group":{"add_volumes":"`+volume+`"}}`), 202)
		time.Sleep(time.Minute)
		path := "/group_snapshots/" + at(s.want(s.do("POST", "/group_snapshots", `{"group_snapshot":{"group_id":"`+group+`"}}`), 202).body, "group_snapshot", "id").(string)
		const reset = `{"reset_status":{"status":"error"}}`
		s.want(s.do("DELETE", path, ""), 400)
		s.want(s.do("POST", path+"/action", reset), 403)
		s.want(raw(t, s.Cloud, "POST", "/volume/v3"+path+"/action", reset, "X-Auth-Token", s.asAdmin().token, "OpenStack-API-Version", "volume 3.19"), 202)
		s.want(s.do("DELETE", path, ""), 202)
	})
}
