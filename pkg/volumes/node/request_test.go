//go:build linux

package node_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/testing/protocmp"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/device"
	"underlay/pkg/volumes/metadata"
	"underlay/pkg/volumes/node"
)

// bare is a node without devices: what is refused before any is needed.
func bare(t *testing.T, meta node.Metadata, o node.Options) *node.Service {
	t.Helper()
	sys := t.TempDir()
	if err := os.MkdirAll(filepath.Join(sys, "block", "vda"), 0o755); err != nil {
		t.Fatal(err)
	}
	return newService(t, device.Host{Sys: sys, Dev: sys, Links: sys, Mounts: filepath.Join(sys, "mounts"), Kubelet: sys}, meta, o)
}

func TestRequests_Validated(t *testing.T) {
	s, ctx := bare(t, machine{}, node.Options{DeviceWait: time.Nanosecond}), t.Context()
	good := mountCapability("ext4")
	many := withMode(mountCapability(""), csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER)
	stage := func(r *csi.NodeStageVolumeRequest) error { _, err := s.NodeStageVolume(ctx, r); return err }
	publish := func(r *csi.NodePublishVolumeRequest) error { _, err := s.NodePublishVolume(ctx, r); return err }
	for name, tc := range map[string]struct {
		err  error
		code codes.Code
		part string
	}{
		"stage nothing":             {stage(&csi.NodeStageVolumeRequest{}), codes.InvalidArgument, "volume id"},
		"stage nowhere":             {stage(&csi.NodeStageVolumeRequest{VolumeId: "v"}), codes.InvalidArgument, "staging path"},
		"stage at a relative path":  {stage(&csi.NodeStageVolumeRequest{VolumeId: "v", StagingTargetPath: "a/b"}), codes.InvalidArgument, "not absolute"},
		"stage without capability":  {stage(&csi.NodeStageVolumeRequest{VolumeId: "v", StagingTargetPath: "/p"}), codes.InvalidArgument, "capability is missing"},
		"stage neither":             {stage(&csi.NodeStageVolumeRequest{VolumeId: "v", StagingTargetPath: "/p", VolumeCapability: &csi.VolumeCapability{}}), codes.InvalidArgument, "neither"},
		"stage without mode":        {stage(&csi.NodeStageVolumeRequest{VolumeId: "v", StagingTargetPath: "/p", VolumeCapability: withMode(mountCapability(""), 0)}), codes.InvalidArgument, "access mode"},
		"a filesystem of many":      {stage(&csi.NodeStageVolumeRequest{VolumeId: "v", StagingTargetPath: "/p", VolumeCapability: many}), codes.InvalidArgument, "volumeMode Block"},
		"a filesystem that is none": {stage(&csi.NodeStageVolumeRequest{VolumeId: "v", StagingTargetPath: "/p", VolumeCapability: mountCapability("../sh")}), codes.InvalidArgument, "not a filesystem"},
		"a size that is none":       {stage(&csi.NodeStageVolumeRequest{VolumeId: "v", StagingTargetPath: "/p", VolumeCapability: good, PublishContext: map[string]string{block.PublishSize: "x"}}), codes.InvalidArgument, "not a number"},
		"a short id":                {stage(&csi.NodeStageVolumeRequest{VolumeId: "v", StagingTargetPath: "/p", VolumeCapability: good}), codes.Unavailable, "no device"},
		"publish nothing":           {publish(&csi.NodePublishVolumeRequest{}), codes.InvalidArgument, "volume id"},
		"publish nowhere":           {publish(&csi.NodePublishVolumeRequest{VolumeId: "v", VolumeCapability: good}), codes.InvalidArgument, "target path"},
		"publish without stage":     {publish(&csi.NodePublishVolumeRequest{VolumeId: "v", VolumeCapability: good, TargetPath: "/t"}), codes.FailedPrecondition, "stage the volume"},
		"publish what is not there": {publish(&csi.NodePublishVolumeRequest{VolumeId: "v", VolumeCapability: good, TargetPath: "/t", StagingTargetPath: "/nowhere"}), codes.FailedPrecondition, "not staged"},
		"publish raw, no device":    {publish(&csi.NodePublishVolumeRequest{VolumeId: "v", VolumeCapability: blockCapability(), TargetPath: "/t", StagingTargetPath: "/nowhere"}), codes.Unavailable, "no device"},
		"inline":                    {publish(&csi.NodePublishVolumeRequest{VolumeId: "v", VolumeCapability: good, VolumeContext: map[string]string{"csi.storage.k8s.io/ephemeral": "true"}}), codes.InvalidArgument, "volumeClaimTemplate"},
	} {
		want(t, name, tc.err, tc.code, tc.part)
	}
}

func TestRequests_NoCapability(t *testing.T) {
	s, ctx := bare(t, machine{}, node.Options{}), t.Context()
	here := t.TempDir()
	_, err := s.NodeUnstageVolume(ctx, &csi.NodeUnstageVolumeRequest{})
	want(t, "unstage nothing", err, codes.InvalidArgument, "volume id")
	_, err = s.NodeUnstageVolume(ctx, &csi.NodeUnstageVolumeRequest{VolumeId: "v"})
	want(t, "unstage nowhere", err, codes.InvalidArgument, "staging path")
	_, err = s.NodeUnpublishVolume(ctx, &csi.NodeUnpublishVolumeRequest{VolumeId: "v"})
	want(t, "unpublish nowhere", err, codes.InvalidArgument, "target path")
	_, err = s.NodeGetVolumeStats(ctx, &csi.NodeGetVolumeStatsRequest{VolumeId: "v"})
	want(t, "stats of nowhere", err, codes.InvalidArgument, "volume path")
	_, err = s.NodeGetVolumeStats(ctx, &csi.NodeGetVolumeStatsRequest{VolumeId: "v", VolumePath: here + "/none"})
	want(t, "stats of what is not there", err, codes.NotFound, "there is no")
	_, err = s.NodeGetVolumeStats(ctx, &csi.NodeGetVolumeStatsRequest{VolumeId: "v", VolumePath: here})
	want(t, "stats of what is not mounted", err, codes.NotFound, "nothing is mounted")
	_, err = s.NodeExpandVolume(ctx, &csi.NodeExpandVolumeRequest{VolumeId: "v", VolumePath: here + "/none"})
	want(t, "expand what is not there", err, codes.NotFound, "there is no")
	_, err = s.NodeExpandVolume(ctx, &csi.NodeExpandVolumeRequest{VolumeId: "v", VolumePath: here})
	want(t, "expand without device", err, codes.NotFound, "no device")
	_, err = s.NodeExpandVolume(ctx, &csi.NodeExpandVolumeRequest{VolumeId: "v", VolumePath: here, CapacityRange: &csi.CapacityRange{RequiredBytes: 2, LimitBytes: 1}})
	want(t, "expand beyond the limit", err, codes.OutOfRange, "limit")
}

// TestUnstage_ForeignFilesKept: a folder with something in it is not a mount point; a target that is not empty
// is not removed, and that is reported.
func TestUnstage_ForeignFilesKept(t *testing.T) {
	s, here := bare(t, machine{}, node.Options{}), t.TempDir()
	file := filepath.Join(here, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := s.NodeUnstageVolume(t.Context(), &csi.NodeUnstageVolumeRequest{VolumeId: "v", StagingTargetPath: here}); err != nil {
		t.Error(err)
	}
	_, err := s.NodeUnpublishVolume(t.Context(), &csi.NodeUnpublishVolumeRequest{VolumeId: "v", TargetPath: here})
	want(t, "unpublish", err, codes.Unavailable, "not empty")
	if _, err := os.Stat(file); err != nil {
		t.Error(err)
	}
}

// TestStage_DeviceTimeout: after its own bound, or with the call; meanwhile
// another call for the volume is told to come back, and one for another volume is not.
func TestStage_DeviceTimeout(t *testing.T) {
	s := bare(t, machine{}, node.Options{})
	synctest.Test(t, func(t *testing.T) {
		stage := func(ctx context.Context, id string) error {
			_, err := s.NodeStageVolume(ctx, &csi.NodeStageVolumeRequest{VolumeId: id, StagingTargetPath: "/p", VolumeCapability: mountCapability("")})
			return err
		}
		started := time.Now()
		var calls sync.WaitGroup
		calls.Go(func() { want(t, "one", stage(t.Context(), "one"), codes.Unavailable, "wait 1m0s for the device") })
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			want(t, "two", stage(ctx, "two"), codes.DeadlineExceeded, "no device of this volume two")
		})
		synctest.Wait()
		want(t, "one again", stage(t.Context(), "one"), codes.Aborted, "another request")
		calls.Wait()
		if took := time.Since(started); took > time.Minute {
			t.Errorf("took %s", took)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		want(t, "one, later, cut off", stage(ctx, "one"), codes.Canceled, "")
	})
}

func TestCapabilities(t *testing.T) {
	answer, err := bare(t, machine{}, node.Options{}).NodeGetCapabilities(t.Context(), nil)
	if err != nil || len(answer.GetCapabilities()) != 4 {
		t.Errorf("got %v, %v", answer, err)
	}
}

type nobody struct{ machine }

func (nobody) Read(context.Context) (metadata.Machine, error) {
	return metadata.Machine{}, errors.New("no answer")
}

func TestInfo(t *testing.T) {
	us := machine{ID: "server-1", Zone: "az-1"}
	for name, tc := range map[string]struct {
		machine machine
		options node.Options
		want    *csi.NodeGetInfoResponse
	}{
		"plain":                   {us, node.Options{AttachLimit: 9}, &csi.NodeGetInfoResponse{NodeId: "server-1", MaxVolumesPerNode: 9}},
		"with zone":               {us, node.Options{AttachLimit: 9, Zone: true}, &csi.NodeGetInfoResponse{NodeId: "server-1", MaxVolumesPerNode: 9, AccessibleTopology: &csi.Topology{Segments: map[string]string{block.TopologyZone: "az-1"}}}},
		"no zone is known":        {machine{ID: "server-1"}, node.Options{AttachLimit: 9, Zone: true}, &csi.NodeGetInfoResponse{NodeId: "server-1", MaxVolumesPerNode: 9, AccessibleTopology: &csi.Topology{Segments: map[string]string{block.TopologyZone: "nova"}}}},
		"a zone that is no label": {machine{ID: "server-1", Zone: "Failure domain 2"}, node.Options{AttachLimit: 9, Zone: true}, &csi.NodeGetInfoResponse{NodeId: "server-1", MaxVolumesPerNode: 9, AccessibleTopology: &csi.Topology{Segments: map[string]string{block.TopologyZone: "Failure-domain-2"}}}},
		"with more":               {us, node.Options{Segments: map[string]string{"rack": "r"}}, &csi.NodeGetInfoResponse{NodeId: "server-1", MaxVolumesPerNode: 255, AccessibleTopology: &csi.Topology{Segments: map[string]string{"rack": "r"}}}},
	} {
		got, err := bare(t, tc.machine, tc.options).NodeGetInfo(t.Context(), nil)
		if err != nil {
			t.Error(err)
		}
		if diff := cmp.Diff(tc.want, got, protocmp.Transform()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	_, err := bare(t, nobody{}, node.Options{}).NodeGetInfo(t.Context(), nil)
	want(t, "nobody", err, codes.Unavailable, "no answer")
}

func TestNew_IncompleteWiring(t *testing.T) {
	if _, err := node.New(device.Host{Sys: "/sys", Dev: "/dev", Kubelet: "/var/lib/kubelet"}, machine{}, node.Options{}); err == nil {
		t.Error("a host without a mount table was accepted")
	}
	if _, err := node.New(device.Local(), nil, node.Options{}); err == nil {
		t.Error("a service without metadata was created")
	}
}
