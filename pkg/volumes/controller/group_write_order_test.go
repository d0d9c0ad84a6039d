package controller_test

import (
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	simulator "underlay/sandbox/openstack"
)

// withDatabase runs a test with two volumes on Ceph, the first of them attached, and a class that states nothing.
func withDatabase(t *testing.T, test func(w *testCloud, p *process, tables string, request *csi.CreateVolumeGroupSnapshotRequest)) {
	t.Helper()
	onCeph(t, func(w *testCloud, p *process, log string) {
		w.cloud.AddGroupType("consistent")
		tables := p.create("tables", 1).GetVolumeId()
		p.attach(log, w.nodes[0])
		request := groupOf("nightly", log, tables)
		delete(request.Parameters, "consistency")
		test(w, p, tables, request)
	})
}

func TestWriteOrder_AttachedVolumes(t *testing.T) {
	for _, remedy := range []string{"stop their Pods", "backend", "application"} {
		withDatabase(t, func(w *testCloud, p *process, tables string, request *csi.CreateVolumeGroupSnapshotRequest) {
			p.attach(tables, w.nodes[0])
			w.cloud.ResetCalls()
			refused(w, p.CreateVolumeGroupSnapshot, request, codes.FailedPrecondition, "order of writes", remedy)
			if got := w.cloud.Count("POST /groups") + w.cloud.Count("POST /group_snapshots"); got > 0 {
				w.t.Errorf("the refused request has caused %d writes", got)
			}
			if remedy == "stop their Pods" {
				p.detach(tables, w.nodes[0])
			} else {
				request.Parameters["consistency"] = remedy
			}
			must(w, p.CreateVolumeGroupSnapshot, request)
		})
	}
}

func TestWriteOrder_InvalidStatement(t *testing.T) {
	withDatabase(t, func(w *testCloud, p *process, _ string, request *csi.CreateVolumeGroupSnapshotRequest) {
		request.Parameters["consistency"] = "none"
		refused(w, p.CreateVolumeGroupSnapshot, request, codes.InvalidArgument, "backend or application")
	})
}

func TestWriteOrder_AttachedMeanwhile(t *testing.T) {
	withDatabase(t, func(w *testCloud, p *process, tables string, request *csi.CreateVolumeGroupSnapshotRequest) {
		w.cloud.SetVolumePace(simulator.VolumePace{Snapshot: 90 * time.Second, Group: time.Second})
		refused(w, p.CreateVolumeGroupSnapshot, request, codes.DeadlineExceeded)
		p.attach(tables, w.nodes[0])
		time.Sleep(5 * time.Minute)
		w.cloud.SetVolumePace(simulator.VolumePace{})
		refused(w, p.CreateVolumeGroupSnapshot, request, codes.FailedPrecondition, "order of writes")
		if left := w.cloud.Snapshots(); len(left) > 0 {
			w.t.Errorf("the refusal has left %+v", left)
		}
	})
}

func TestWriteOrder_ReturnedSnapshotStays(t *testing.T) {
	withDatabase(t, func(w *testCloud, p *process, tables string, request *csi.CreateVolumeGroupSnapshotRequest) {
		must(w, p.CreateVolumeGroupSnapshot, request)
		p.attach(tables, w.nodes[0])
		must(w, p.CreateVolumeGroupSnapshot, request)
		must(w, w.start().CreateVolumeGroupSnapshot, request)
	})
}
