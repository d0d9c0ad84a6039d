package controller_test

import (
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// grouped takes a group snapshot of the volumes.
func (p *process) grouped(name string, volumes ...string) string {
	p.w.t.Helper()
	return must(p.w, p.CreateVolumeGroupSnapshot, groupOf(name, volumes...)).GetGroupSnapshot().GetGroupSnapshotId()
}

func groupOf(name string, volumes ...string) *csi.CreateVolumeGroupSnapshotRequest {
	return &csi.CreateVolumeGroupSnapshotRequest{Name: name, SourceVolumeIds: volumes, Parameters: map[string]string{"groupType": "consistent", "consistency": "backend"}}
}

func (p *process) dropGroup(id string) {
	p.w.t.Helper()
	must(p.w, p.DeleteVolumeGroupSnapshot, &csi.DeleteVolumeGroupSnapshotRequest{GroupSnapshotId: id})
}

// groups are those with the names.
func (p *process) groups(names ...string) int {
	p.w.t.Helper()
	count := 0
	for _, name := range names {
		found, err := p.client.GroupsNamed(p.w.t.Context(), name)
		if err != nil {
			p.w.t.Fatal(err)
		}
		count += len(found)
	}
	return count
}

// TestGroup_KeptWhileDetaching: a namespace is deleted,
// and its pods, group snapshots and claims go at once. Cinder leaves a group
// "updating" forever whose volume is detached just as it is to leave.
func TestGroup_KeptWhileDetaching(t *testing.T) {
	for _, delay := range []time.Duration{0, 300 * time.Millisecond, time.Second, 2 * time.Second, 4 * time.Second} {
		inBubble(t, func(t *testing.T) {
			w := newCloud(t, 1)
			p := w.start()
			w.cloud.AddGroupType("consistent")
			w.cloud.SetVolumePace(simulator.VolumePace{Attach: time.Second, Detach: 2 * time.Second, Snapshot: time.Second, Group: time.Second})
			one, two := p.create("pvc-1", 1).GetVolumeId(), p.create("pvc-2", 1).GetVolumeId()
			p.attach(one, w.nodes[0])
			p.attach(two, w.nodes[0])
			id := p.grouped("group-1", one, two)
			left := make(chan struct{})
			go func() {
				defer close(left)
				time.Sleep(delay)
				p.detach(one, w.nodes[0])
				p.detach(two, w.nodes[0])
			}()
			p.dropGroup(id)
			<-left
			ended := make(chan struct{})
			go func() { defer close(ended); p.delete(two) }()
			p.delete(one)
			<-ended
			if volumes, groups := w.left(), p.groups("group-1"); len(volumes) > 0 || groups > 0 {
				t.Errorf("detached after %s: left are %v and %d groups", delay, volumes, groups)
			}
		})
	}
}

// TestGroup_LeftoverReused: the group that volumes in use have kept is used
// for the same volumes, and makes way for another choice; not while a group
// snapshot needs it.
func TestGroup_LeftoverReused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		w.cloud.AddGroupType("consistent")
		one, two, three := p.create("pvc-1", 1).GetVolumeId(), p.create("pvc-2", 1).GetVolumeId(), p.create("pvc-3", 1).GetVolumeId()
		p.attach(one, w.nodes[0])
		p.dropGroup(p.grouped("group-1", one, two))
		if got := p.groups("group-1"); got != 1 {
			t.Fatalf("%d groups are left to volumes in use, want one", got)
		}
		created := w.cloud.Count("POST /groups")
		again := p.grouped("group-2", one, two)
		if now := w.cloud.Count("POST /groups"); created != 1 || now != created {
			t.Errorf("%d groups were made and then %d more, want one for the same volumes", created, now-created)
		}
		for _, choice := range [][]string{{one}, {one, two, three}} {
			refused(w, p.CreateVolumeGroupSnapshot, groupOf("group-3", choice...), codes.FailedPrecondition, "group")
		}
		p.dropGroup(again)
		p.dropGroup(p.grouped("group-4", one))
		p.dropGroup(p.grouped("group-5", one, two, three))
		p.detach(one, w.nodes[0])
		for _, id := range []string{one, two, three} {
			p.delete(id)
		}
		if volumes, groups := w.left(), p.groups("group-1", "group-2", "group-4", "group-5"); len(volumes) > 0 || groups > 0 {
			t.Errorf("left are %v and %d groups", volumes, groups)
		}
	})
}

// TestGroup_Undeletable: it was left by a process that died, and has
// nothing to do with the group snapshot that is to go.
func TestGroup_Undeletable(t *testing.T) {
	for _, code := range []int{403, 500} {
		inBubble(t, func(t *testing.T) {
			w := newCloud(t, 1)
			p := w.start()
			w.cloud.AddGroupType("consistent")
			v := p.create("pvc-1", 1).GetVolumeId()
			left, err := p.client.CreateGroup(t.Context(), block.Group{
				Name: "left", Type: "consistent", VolumeTypes: []string{w.cloud.Volume(v).Type},
				Description: "Created by cinder.csi.openstack.org for group snapshots of cluster " + cluster,
			})
			if err != nil {
				t.Fatal(err)
			}
			w.cloud.AddFault(simulator.Fault{Match: "POST /groups/" + left.ID + "/action", Kind: simulator.FailBefore, Status: code})
			id := p.grouped("group-1", v)
			for range 2 { // the second time it is gone
				p.dropGroup(id)
			}
			if got := p.groups("group-1"); got != 0 {
				t.Errorf("%d: the group of the snapshot is left", code)
			}
			w.cloud.ClearFaults()
			p.dropGroup(id)
			if got := p.groups("left"); got != 0 {
				t.Errorf("%d: the group is not deleted when it can be", code)
			}
		})
	}
}

func (p *process) wantMembers(group string, want int) {
	p.w.t.Helper()
	if got, err := p.client.Group(p.w.t.Context(), group); err != nil || len(got.VolumeIDs) != want {
		p.w.t.Errorf("got the group %+v and %v, want %d volumes in it", got, err, want)
	}
}

func TestGroup_OfAnotherOwnerIsUnchanged(t *testing.T) {
	for name, test := range map[string]struct {
		members int
		then    func(s scene, second string)
	}{
		"a member is deleted": {2, func(s scene, _ string) {
			refused(s.w, s.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: s.v}, codes.FailedPrecondition, "did not create")
		}},
		"snapshot of one member": {2, func(s scene, _ string) {
			refused(s.w, s.CreateVolumeGroupSnapshot, groupOf("daily", s.v), codes.FailedPrecondition, "also contains other volumes")
		}},
		"its snapshot is deleted":     {2, func(s scene, second string) { s.dropGroup(s.grouped("daily", s.v, second)) }},
		"another snapshot is deleted": {0, func(s scene, _ string) { s.dropGroup(s.grouped("daily", s.v)) }},
		"snapshot with the same name": {0, func(s scene, _ string) { s.grouped("theirs", s.v) }},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newScene(t)
				volumes := []string{s.v, s.create("pvc-2", 1).GetVolumeId()}
				group, err := s.client.CreateGroup(t.Context(), block.Group{Name: "theirs", Type: "consistent", VolumeTypes: []string{s.cloud.Volume(s.v).Type}})
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				if err := s.client.SetGroupVolumes(t.Context(), group.ID, volumes[:test.members], nil); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				test.then(s, volumes[1])
				s.wantMembers(group.ID, test.members)
			})
		})
	}
}

func TestGroup_KeptWhileItMayBeNeeded(t *testing.T) {
	for name, then := range map[string]func(s scene, groupSnapshot string){
		"snapshots cannot be listed": func(s scene, _ string) {
			s.cloud.AddFault(simulator.Fault{Match: "GET /snapshots/detail"})
			refused(s.w, s.CreateVolumeGroupSnapshot, groupOf("group-2", s.v), codes.Unavailable)
		},
		"a volume is being attached": func(s scene, groupSnapshot string) {
			s.cloud.ReserveVolumeOutOfBand(s.node, s.v)
			s.dropGroup(groupSnapshot)
		},
		"an attached volume was reset to available": func(s scene, groupSnapshot string) {
			s.attach(s.v, s.node)
			s.cloud.SetVolumeStatus(s.v, "available")
			s.dropGroup(groupSnapshot)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newScene(t)
				groupSnapshot := s.grouped("group-1", s.v, s.create("pvc-2", 1).GetVolumeId())
				group := s.cloud.Volume(s.v).GroupID
				then(s, groupSnapshot)
				s.wantMembers(group, 2)
			})
		})
	}
}
