package controller_test

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// upstream is the description of volumes that the driver in kubernetes/cloud-provider-openstack creates.
const upstream = "Created by OpenStack Cinder CSI driver"

// importedVolume is a cluster in which a PersistentVolume with another name has the volume.
type importedVolume struct{ answering }

func (importedVolume) CheckVolumeHandle(context.Context, string) error { return nil }

// earlierRestore is a volume that Cinder has created directly from a backup for an earlier driver.
type earlierRestore struct {
	*process
	backup, volume string
}

func (r earlierRestore) setMetadata(key, value string) {
	if err := r.client.SetMetadata(r.w.t.Context(), r.volume, map[string]string{key: value}); err != nil {
		r.w.t.Fatal(err)
	}
}

func (r earlierRestore) markReturned() { r.setMetadata(block.MetadataRestoredAs, r.volume) }

func TestRestore_EarlierSingleStep(t *testing.T) {
	const (
		replaced, extended, warned = "replaced", "extended", "returned with a Warning"
		refused, needsConsent      = "kept and not returned", "returned only with consent"
	)
	none := answering{cloud.ErrNotFound}
	for name, test := range map[string]struct {
		release simulator.CinderRelease
		// backup is "ceph", "incremental", "full", or "full of 0.5.0", which does not name its PVC.
		backup, description string
		// reset is true if the restore was interrupted, and an administrator has made the volume available.
		reset   bool
		volumes controller.PersistentVolumes
		then    func(earlierRestore)
		want    string
	}{
		"on Ceph":                {backup: "ceph", want: replaced},
		"incremental":            {backup: "incremental", volumes: none, want: replaced},
		"short file":             {backup: "full", want: extended},
		"short file, has its PV": {backup: "full", volumes: answering{}, want: warned},
		"returned, no PV":        {backup: "ceph", volumes: none, then: earlierRestore.markReturned, want: needsConsent},
		"being uploaded":         {backup: "ceph", volumes: none, then: func(r earlierRestore) { r.w.cloud.SetVolumeStatus(r.volume, "uploading") }, want: refused},
		"backup deleted":         {backup: "ceph", want: needsConsent, then: func(r earlierRestore) { must(r.w, r.DeleteSnapshot, deleteCopy(r.backup)) }},
		"by upstream":            {backup: "ceph", description: upstream, volumes: none, want: replaced},
		"by upstream, no API":    {backup: "ceph", description: upstream, want: needsConsent},
		"PVs not readable":       {backup: "ceph", volumes: answering{cloud.ErrDenied}, want: replaced},
		"API server down":        {backup: "ceph", volumes: answering{cloud.ErrUnavailable}, want: refused},
		"has its PV":             {backup: "ceph", volumes: answering{}, want: warned},
		"has another PV":         {backup: "ceph", volumes: importedVolume{none}, want: warned},
		"returned":               {backup: "ceph", then: earlierRestore.markReturned, want: warned},
		"returned by 0.3.0":      {backup: "ceph", then: func(r earlierRestore) { r.setMetadata("csi.storage.k8s.io/pv/name", "restored") }, want: warned},
		"attached":               {backup: "ceph", then: func(r earlierRestore) { r.attach(r.volume, r.w.nodes[0]) }, want: warned},
		"second step denied":     {backup: "ceph", then: func(r earlierRestore) { r.w.denyRestore() }, want: needsConsent},
		"second step unknown": {backup: "ceph", want: refused, then: func(r earlierRestore) {
			r.w.cloud.AddFault(simulator.Fault{Match: restoreCall, Status: http.StatusBadGateway})
		}},
		"backup unreadable": {backup: "ceph", want: refused, then: func(r earlierRestore) {
			r.w.cloud.AddFault(simulator.Fault{Match: "GET /backups/" + r.backup, Nth: 2, Every: 1})
		}},
		"backup overwritten": {backup: "ceph", want: needsConsent, then: func(r earlierRestore) {
			source := r.storedBackup(r.backup).VolumeID
			if err := r.client.DeleteBackup(r.w.t.Context(), r.oldBackup("failed", source, false)); err != nil {
				r.w.t.Fatal(err)
			}
			time.Sleep(time.Minute)
			r.oldBackup("later", source, false)
		}},
		"reset":                       {backup: "full", reset: true, want: replaced},
		"reset, by upstream":          {backup: "full", description: upstream, reset: true, volumes: none, want: replaced},
		"reset, backup deleted":       {backup: "full", reset: true, want: refused, then: func(r earlierRestore) { must(r.w, r.DeleteSnapshot, deleteCopy(r.backup)) }},
		"reset on Train, no PV name":  {release: simulator.CinderTrain, backup: "full", description: upstream, reset: true, volumes: none, want: replaced},
		"reset on Train, by upstream": {release: simulator.CinderTrain, backup: "full of 0.5.0", description: upstream, reset: true, want: needsConsent},
		"reset, has its PV":           {backup: "full", reset: true, volumes: answering{}, want: refused},
		"reset, API server down":      {backup: "full", reset: true, volumes: answering{cloud.ErrUnavailable}, want: refused},
		"reset, returned":             {release: simulator.CinderZed, backup: "full", reset: true, then: earlierRestore.markReturned, want: warned},
		"reset on Train":              {release: simulator.CinderTrain, backup: "full", reset: true, want: replaced},
		"reset on Train, old backup":  {release: simulator.CinderTrain, backup: "full of 0.5.0", reset: true, want: needsConsent},
	} {
		t.Run(name, func(t *testing.T) {
			withBackupDriver(t, test.backup == "ceph", func(w *testCloud, p *process, source string) {
				w.cloud.SetCinderRelease(cmp.Or(test.release, simulator.CinderEpoxy))
				w.cloud.SetFileVolumes(true)
				r := earlierRestore{process: w.start(func(o *controller.Options) { o.PersistentVolumes = test.volumes })}
				switch test.backup {
				case "incremental":
					r.backup = p.zeroedBackup(source)
				case "full":
					r.backup = p.backUp("data|", source, fullBackup)
				default:
					r.backup = p.oldBackup("data|", source, false)
				}
				metadata := map[string]string{block.MetadataCluster: cluster}
				if test.description != upstream { // without --extra-create-metadata
					metadata["csi.storage.k8s.io/pv/name"] = "restored"
				}
				v, err := p.client.CreateVolume(w.t.Context(), block.VolumeRequest{
					Name: "restored", SizeGiB: 1, SourceBackupID: r.backup,
					Description: cmp.Or(test.description, "Restored from backup "+r.backup+" by cinder.csi.openstack.org for cluster "+cluster),
					Metadata:    metadata,
				})
				if err != nil {
					w.t.Fatal(err)
				}
				if r.volume = v.ID; test.reset {
					time.Sleep(5 * time.Second)
					w.cloud.RestartBackupService()
					w.cloud.SetVolumeStatus(v.ID, "available")
				}
				if time.Sleep(time.Minute); test.then != nil {
					test.then(r)
				}

				answer, err := once(w, r.CreateVolume, fromSnapshot("restored", 1, r.backup))
				id, got := answer.GetVolume().GetVolumeId(), "something else"
				switch kept, doubt := w.status(v.ID) != "gone", r.hasEvent("RestoredDataUncertain"); {
				case !kept && !doubt && w.cloud.ReadVolume(id) == "data|" && r.hasEvent("RestoreRestarted"):
					got = replaced
				case id == v.ID && doubt:
					got = warned
				case id == v.ID && w.cloud.ReadVolume(id) == "data|":
					got = extended
				case kept && isRetriable(status.Code(err)):
					got = refused
					r.consent(allowInexact)
					if answer, _ := once(w, r.CreateVolume, fromSnapshot("restored", 1, r.backup)); answer.GetVolume().GetVolumeId() == v.ID && strings.Contains(err.Error(), allowInexact) {
						got = needsConsent
					}
				}
				if got != test.want {
					w.t.Errorf("the volume is %s, want %s: error %v, events %q", got, test.want, err, r.events)
				}
			})
		})
	}
}

func TestRestore_KeepsOtherVolumesOfUpstream(t *testing.T) {
	onPosix(t, func(w *testCloud, _ *process, source string) {
		p := w.start(func(o *controller.Options) { o.PersistentVolumes = answering{cloud.ErrNotFound} })
		add := func(name, cluster string) string {
			return w.cloud.AddVolume(simulator.VolumeSpec{Name: name, SizeGiB: 1, Description: upstream, Metadata: map[string]string{block.MetadataCluster: cluster}})
		}
		empty, foreign := add("empty", cluster), add("foreign", "green")
		refused(w, p.CreateVolume, fromSnapshot("empty", 1, p.snapshot("snapshot", source, nil).GetSnapshotId()), codes.AlreadyExists)
		must(w, p.CreateVolume, fromSnapshot("foreign", 1, p.backUp("monday", source, fullBackup)))
		w.want(empty, "available")
		w.want(foreign, "available")
	})
}

// Each volume has the requested name, and could be mistaken for an unfinished restore, which is deleted.
func TestRestore_KeepsVolumeWithOtherData(t *testing.T) {
	for name, describe := range map[string]func(p *process, source string) block.VolumeRequest{
		"created empty": func(*process, string) block.VolumeRequest { return block.VolumeRequest{} },
		"by upstream, from a snapshot": func(p *process, source string) block.VolumeRequest {
			return block.VolumeRequest{Description: upstream, SourceSnapshotID: p.snapshot("snapshot", source, nil).GetSnapshotId()}
		},
		"by upstream, from another backup": func(p *process, source string) block.VolumeRequest {
			return block.VolumeRequest{Description: upstream, SourceBackupID: p.backUp("sunday", source, fullBackup)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			onPosix(t, func(w *testCloud, _ *process, source string) {
				p := w.start(func(o *controller.Options) { o.PersistentVolumes = answering{cloud.ErrNotFound} })
				request := describe(p, source)
				request.Name, request.SizeGiB, request.Metadata = "restored", 1, map[string]string{block.MetadataCluster: cluster}
				v, err := p.client.CreateVolume(w.t.Context(), request)
				if err != nil {
					w.t.Fatal(err)
				}
				time.Sleep(time.Minute)
				w.cloud.WriteVolume(v.ID, "mine")
				_, err = once(w, p.CreateVolume, fromSnapshot("restored", 1, p.backUp("monday", source, fullBackup)))
				if got := w.cloud.ReadVolume(v.ID); got != "mine" || status.Code(err) != codes.AlreadyExists {
					w.t.Errorf("the volume has %q after %v, want its data and AlreadyExists", got, err)
				}
			})
		})
	}
}

func TestRestore_ResetDuringCall(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, source string) {
		w.cloud.SetCinderRelease(simulator.CinderTrain)
		request := fromSnapshot("restored", 1, p.backUp("monday", source, fullBackup))
		reset := func() { w.cloud.SetVolumeStatus(w.named("restored")[0].ID, "available") }
		time.AfterFunc(5*time.Second, reset)
		refused(w, p.CreateVolume, request, codes.Aborted, "the next attempt starts again")
		// That looks like a backup driver that restores no metadata, with which no attempt would count as finished.
		time.AfterFunc(5*time.Second, reset)
		refused(w, p.CreateVolume, request, codes.Aborted, "does not show that it has finished", "openstack volume delete")
		if err := p.client.DeleteVolume(w.t.Context(), w.named("restored")[0].ID); err != nil {
			w.t.Fatal(err)
		}
		p.wantRestoredAt(request.GetVolumeContentSource().GetSnapshot().GetSnapshotId(), 1)
	})
}

// Cinder continues a restore after a reset.
func TestRestore_ResetWhileRunning(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, source string) {
		backup := p.backUp("monday", source, fullBackup)
		id := w.cloud.AddVolume(simulator.VolumeSpec{
			Name: "restored", SizeGiB: 1, Description: "Restored from backup " + backup + " by cinder.csi.openstack.org for cluster " + cluster,
		})
		if err := p.client.RestoreBackup(w.t.Context(), backup, p.create("keeps the backup in restoring", 1).GetVolumeId()); err != nil {
			w.t.Fatal(err)
		}
		time.AfterFunc(5*time.Second, func() { earlierRestore{p, backup, id}.setMetadata("src_backup_id", backup) })
		if got := must(w, p.CreateVolume, fromSnapshot("restored", 1, backup)).GetVolume().GetVolumeId(); got != id {
			w.t.Errorf("got volume %s, want %s, whose restore has finished", got, id)
		}
	})
}

func TestRestore_RepeatedAfterBackupWasDeleted(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, source string) {
		w.denyRestore()
		p.consent(allowInexact)
		backup := p.backUp("monday", source, fullBackup)
		must(w, p.CreateVolume, fromSnapshot("restored", 1, backup))
		must(w, p.DeleteSnapshot, deleteCopy(backup))
		again := w.start()
		if must(w, again.CreateVolume, fromSnapshot("restored", 1, backup)); len(again.events) > 0 {
			w.t.Errorf("got the events %q", again.events)
		}
	})
}
