package controller_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// adviceCase is a state that blocks a request, and the commands of the advice that an operator chooses.
type adviceCase struct {
	name string
	// block is that of the obstacle with the same name if it is nil.
	block func(s scene) rpc
	// run has a part of each command to run, in order. Without any, the advice must not delete, detach or reset anything.
	run []string
	// inUse repeats the case with a Pod that uses the volume, which must keep its disk.
	inUse bool
}

var adviceCases = []adviceCase{
	{name: "mapping without attachment, detach", run: []string{"reboot --hard"}},
	{name: "mapping without attachment, attach to that server", run: []string{"reboot --hard"}},
	{name: "mapping without attachment, attach to another", run: []string{"reboot --hard"}},
	{name: "attachment lost by the hypervisor", run: []string{"--state in-use", "server remove volume"}},
	{name: "attachment lost by the hypervisor, detach", run: []string{"--state in-use", "server remove volume"}},
	{name: "reserved for nobody", run: []string{"--state available"}},
	{name: "reserved for a shelved server", run: []string{"server remove volume"}},
	{name: "attached by hand", run: []string{"server remove volume"}},
	{name: "reset to available while attached", run: []string{"--state in-use"}},
	{name: "detachment lost by the hypervisor", run: []string{"reboot --hard", "--state in-use"}},
	{name: "detach after a failed extension", run: []string{"--state in-use"}},
	{name: "server in a task, detach", run: []string{"server set --state"}},
	{name: "orphan that Cinder does not delete", run: []string{"attachment delete"}},
	{name: "creation lost", run: []string{"--state error"}},
	{name: "source stays backing-up", run: []string{"volume set --state"}, inUse: true},
	{name: "deletion lost", run: []string{"--state error"}},
	{name: "migration that members do not see", run: []string{"--reset-migration-status"}},
	{name: "group stays updating", run: []string{"--type group"}},
	{name: "extension lost", run: []string{"--state in-use"}, inUse: true},
	{name: "retype lost", run: []string{"volume set --state"}, inUse: true},
	{name: "snapshot lost", run: []string{"snapshot set --state error"}, inUse: true},
	{name: "group lost", run: []string{"--type group"}, inUse: true},
	{name: "volume with a snapshot"},
	{name: "volume with a linked clone"},
	{name: "backup with an incremental one"},
	{name: "in use without an attachment", run: []string{"--detached"}, block: func(s scene) rpc {
		s.cloud.SetVolumeStatus(s.v, "in-use")
		return s.publish(s.node)
	}},
	{name: "guest that does not release the disk", run: []string{"reboot --hard"}, block: func(s scene) rpc {
		s.attach(s.v, s.node)
		s.cloud.SetGuestStalled(s.node, true)
		return s.unpublish()
	}},
	{name: "server in ERROR", run: []string{"reboot --hard"}, block: func(s scene) rpc {
		s.attach(s.v, s.node)
		s.cloud.SetServerStatus(s.node, "ERROR")
		return s.unpublish()
	}},
	{name: "volume in error", run: []string{"volume set --state"}, inUse: true, block: func(s scene) rpc {
		s.cloud.SetVolumeStatus(s.v, "error")
		return s.expand()
	}},
	{name: "failed migration", run: []string{"--reset-migration-status"}, inUse: true, block: func(s scene) rpc {
		s.cloud.SetVolumeStatus(s.v, "maintenance")
		return s.expand()
	}},
	{name: "failed deletion", run: []string{"--state error"}, block: func(s scene) rpc {
		s.cloud.SetVolumeStatus(s.v, "error_deleting")
		return s.remove()
	}},
	{name: "failed deletion of a snapshot", run: []string{"snapshot set --state error"}, inUse: true, block: func(s scene) rpc {
		id := s.snapshot("snapshot-1", s.v, nil).GetSnapshotId()
		s.cloud.SetSnapshotStatus(id, "error_deleting")
		return s.removeCopy(id)
	}},
	{name: "deletion of a backup lost", run: []string{"backup set --state error"}, inUse: true, block: func(s scene) rpc {
		id := s.backUp("monday", s.v, fullBackup)
		s.cloud.SetVolumePace(simulator.VolumePace{Delete: never, Backup: never})
		return s.removeCopy(id)
	}},
	{name: "volume in the group of another client", run: []string{"--remove-volumes"}, block: func(s scene) rpc {
		s.joinForeignGroup()
		return s.remove()
	}},
	{name: "backup outage without room for a temporary volume", run: []string{"volume set --state"}, inUse: true, block: func(s scene) rpc {
		next := s.create("pvc-2", 1).GetVolumeId()
		s.backUp("shows the driver", next, fullBackup)
		s.cloud.SetVolumeQuota("", "volumes", len(s.cloud.Volumes()))
		s.unscheduledBackup("monday", s.v, fullBackup)
		s.cloud.SetBackupService(true)
		return rpcOf(s.CreateSnapshot, aCopy("backup", next))
	}},
	{name: "backup that the scheduler has not decided on", block: func(s scene) rpc {
		next := s.create("pvc-2", 1).GetVolumeId()
		s.backUp("shows the driver", next, fullBackup)
		s.cloud.SetVolumeQuota("", "volumes", len(s.cloud.Volumes()))
		s.cloud.SetVolumePace(simulator.VolumePace{Create: never, Backup: never})
		s.snapshot("monday", s.v, fullBackup)
		return rpcOf(s.CreateSnapshot, aCopy("backup", next))
	}},
	{name: "unfinished restore that a PersistentVolume names", run: []string{"volume delete"}, block: func(s scene) rpc {
		s.process = s.w.start(func(o *controller.Options) { o.PersistentVolumes = answering{} })
		return rpcOf(s.CreateVolume, fromSnapshot("restored", 1, s.interruptRestore()))
	}},
	{name: "unfinished restore of a deleted backup", block: func(s scene) rpc {
		backup := s.interruptRestore()
		must(s.w, s.DeleteSnapshot, deleteCopy(backup))
		return rpcOf(s.CreateVolume, fromSnapshot("restored", 1, backup))
	}},
	{name: "ReadOnlyMany on two nodes without multiattach", block: func(s scene) rpc {
		reader := func(node string) *csi.ControllerPublishVolumeRequest {
			return &csi.ControllerPublishVolumeRequest{VolumeId: s.v, NodeId: node, VolumeCapability: mount(csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY)}
		}
		must(s.w, s.ControllerPublishVolume, reader(s.node))
		return rpcOf(s.ControllerPublishVolume, reader(s.other))
	}},
}

// interruptRestore leaves the volume "restored" available, without the data of the backup whose ID it returns.
func (s scene) interruptRestore() string {
	backup := s.backUp("data", s.v, fullBackup)
	v, err := s.client.CreateVolume(s.w.t.Context(), block.VolumeRequest{
		Name: "restored", SizeGiB: 1, SourceBackupID: backup, Description: "Restored from backup " + backup + " by cinder.csi.openstack.org for cluster " + cluster,
		Metadata: map[string]string{block.MetadataCluster: cluster, "csi.storage.k8s.io/pv/name": "restored"},
	})
	if err != nil {
		s.w.t.Fatal(err)
	}
	time.Sleep(5 * time.Second)
	s.cloud.RestartBackupService()
	s.cloud.SetVolumeStatus(v.ID, "available")
	return backup
}

// joinForeignGroup puts the volume into a group that the driver did not create.
func (s scene) joinForeignGroup() {
	group, err := s.client.CreateGroup(s.w.t.Context(), block.Group{Name: "other", Type: "consistent", VolumeTypes: []string{"__DEFAULT__"}})
	if time.Sleep(time.Minute); err == nil {
		err = s.client.SetGroupVolumes(s.w.t.Context(), group.ID, []string{s.v}, nil)
	}
	if time.Sleep(time.Minute); err != nil {
		s.w.t.Fatal(err)
	}
}

var (
	quotedCommand = regexp.MustCompile("`([^`]+)`")
	destructive   = regexp.MustCompile(` (delete|remove|reboot|reset-state|--state|--remove-volumes) `)
)

// advice repeats a request until its error has a fix, and returns the commands of the fix that delete, detach or reset.
func (s scene) advice(request rpc) (commands []string) {
	s.w.t.Helper()
	for range 45 {
		err := s.w.try(request, 3*time.Minute)
		if err == nil {
			s.w.t.Fatal("the request is not blocked")
		}
		if _, fix, found := strings.Cut(err.Error(), "Fix: "); found {
			for _, quoted := range quotedCommand.FindAllStringSubmatch(fix, -1) {
				if destructive.MatchString(quoted[1]) {
					commands = append(commands, quoted[1])
				}
			}
			return commands
		}
		time.Sleep(time.Minute)
	}
	s.w.t.Fatal("the error has no fix")
	return nil
}

// succeeds reports whether a request that is repeated succeeds within two minutes.
func (s scene) succeeds(request rpc) bool {
	for began := time.Now(); time.Since(began) < 2*time.Minute; time.Sleep(15 * time.Second) {
		if s.w.try(request, time.Minute) == nil {
			return true
		}
	}
	return false
}

func (c adviceCase) begin(s scene) rpc {
	if c.block != nil {
		return c.block(s)
	}
	for _, o := range obstacles {
		if o.name == c.name {
			request, _ := o.block(s)
			return request
		}
	}
	s.w.t.Fatal("there is no such obstacle")
	return nil
}

func (c adviceCase) follow(t *testing.T, inUse bool) {
	s := newScene(t)
	bystander := s.create("bystander", 1).GetVolumeId()
	s.attach(bystander, s.other)
	if inUse {
		s.attach(s.v, s.node)
	}
	request := c.begin(s)
	commands := s.advice(request)
	if len(c.run) == 0 {
		if len(commands) > 0 {
			t.Errorf("got %q, want no command that deletes, detaches or resets", commands)
		}
		return
	}

	// The cloud works again after a restart of its services, but has lost what it was doing.
	s.cloud.SetVolumePace(simulator.VolumePace{})
	s.cloud.SetComputeServiceDown(s.node, true)
	s.cloud.SetComputeServiceDown(s.node, false)
	if s.succeeds(request) {
		t.Fatalf("the request succeeds without %q", commands)
	}
	s.cloud.ClearFaults()
	for _, part := range c.run {
		at := slices.IndexFunc(commands, func(command string) bool { return strings.Contains(command, part) })
		if at < 0 {
			t.Fatalf("no command has %q: %q", part, commands)
		}
		if err := s.w.cloud.Run(t, commands[at]); err != nil {
			t.Fatalf("%s: %v", commands[at], err)
		}
		time.Sleep(10 * time.Second)
	}
	if !s.succeeds(request) {
		t.Fatalf("after %q: %v", commands, s.w.try(request, time.Minute))
	}
	if !s.cloud.GuestHasDisk(s.other, bystander) || inUse && !s.cloud.GuestHasDisk(s.node, s.v) {
		t.Errorf("a Pod has lost its disk after %q", commands)
	}
	if inUse {
		s.w.want(s.v, "in-use")
		s.detach(s.v, s.node)
	}
}

// The commands in an error end a state that does not end without them, and take no disk from a Pod.
func TestAdvice_EndsObstacle(t *testing.T) {
	for _, c := range adviceCases {
		t.Run(c.name, func(t *testing.T) { inBubble(t, func(t *testing.T) { c.follow(t, false) }) })
		if c.inUse {
			t.Run(c.name+", in use", func(t *testing.T) { inBubble(t, func(t *testing.T) { c.follow(t, true) }) })
		}
	}
}
