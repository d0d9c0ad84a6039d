package upgrade_test

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"underlay/internal/testing/releases"
	"underlay/pkg/volumes/block"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	simulator "underlay/sandbox/openstack"
)

const driverName = "cinder-csi-plugin"

var mounted = &csi.VolumeCapability{
	AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{FsType: "ext4"}},
	AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
}

// storage is a cloud with one server, which drivers of both builds serve in turn.
type storage struct {
	t      *testing.T
	cloud  *simulator.Cloud
	server string
	conf   string
	csi.ControllerClient
}

// TestUpgrade_Volumes: what the sidecars ask again after a change of the driver is
// answered as before, and nothing is made, attached or changed again. A rollback is tested to the latest release.
func TestUpgrade_Volumes(t *testing.T) {
	t.Parallel()
	eachRelease(t, upgradeVolumes)
}

func upgradeVolumes(t *testing.T, release releases.Release) {
	old, current := builds(t, release, driverName)
	s := newStorage(t)
	var first, second []proto.Message
	s.by(old, func() { first = s.use("first", "once") })
	s.by(current, func() {
		s.again(first, "first", "once")
		second = s.use("second", "later")
	})
	if release == releases.Latest() {
		s.by(old, func() {
			s.again(first, "first", "once")
			s.again(second, "second", "later")
			s.remove(second)
		})
	} else {
		s.by(current, func() { s.remove(second) })
	}
	s.by(current, func() { s.remove(first) })
	if left := s.cloud.Volumes(); len(left) > 0 {
		t.Errorf("left volumes: %+v", left)
	}
}

func newStorage(t *testing.T) *storage {
	s := &storage{t: t, cloud: simulator.New(simulator.Options{}), conf: filepath.Join(t.TempDir(), "cloud.conf")}
	api := httptest.NewServer(s.cloud)
	t.Cleanup(api.Close)
	network := s.cloud.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"192.168.11.0/24"}})
	s.server = s.cloud.AddServer(simulator.ServerSpec{Name: "node-1", Networks: []simulator.NIC{{NetworkID: network.ID}}}).ID
	if err := os.WriteFile(s.conf, []byte(s.cloud.CloudConf(api.URL)), 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}

// by runs the controller service of a build for as long as the work takes.
func (s *storage) by(b build, work func()) {
	s.t.Helper()
	dir := s.t.TempDir()
	socket := "unix://" + filepath.Join(dir, "csi.sock")
	driver, err := kube.StartProcess(s.t.Context(), kube.ProcessSpec{
		Name: driverName, Path: b.program(driverName), LogFile: filepath.Join(dir, "log"),
		Args: []string{"--endpoint=" + socket, "--cloud-config=" + s.conf, "--cluster=blue", "--provide-node-service=false"},
	})
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() {
		if err := driver.Stop(sandbox.StopGrace); err != nil {
			s.t.Error(err)
		}
		if s.t.Failed() {
			s.t.Log(driver.LogTail(30))
		}
	}()
	connection, err := grpc.NewClient(socket, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = connection.Close() }()
	s.ControllerClient = csi.NewControllerClient(connection)
	work()
}

// use asks for a volume on the server, for a snapshot of it, and for a second volume of that, and gives the answers.
func (s *storage) use(volume, snapshot string) []proto.Message {
	s.t.Helper()
	ctx := s.t.Context()
	size := &csi.CapacityRange{RequiredBytes: 1 << 30}
	made, err := s.CreateVolume(ctx, &csi.CreateVolumeRequest{Name: volume, CapacityRange: size, VolumeCapabilities: []*csi.VolumeCapability{mounted}})
	s.must(err)
	attached, err := s.ControllerPublishVolume(ctx, &csi.ControllerPublishVolumeRequest{VolumeId: made.Volume.VolumeId, NodeId: s.server, VolumeCapability: mounted})
	s.must(err)
	// No release has this key. A VolumeAttachment keeps its first context, and the node service works with either.
	delete(attached.PublishContext, block.PublishShared)
	taken, err := s.CreateSnapshot(ctx, &csi.CreateSnapshotRequest{SourceVolumeId: made.Volume.VolumeId, Name: snapshot})
	s.must(err)
	restored, err := s.CreateVolume(ctx, &csi.CreateVolumeRequest{
		Name: volume + "-restored", CapacityRange: size, VolumeCapabilities: []*csi.VolumeCapability{mounted},
		VolumeContentSource: &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{
			Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: taken.Snapshot.SnapshotId},
		}},
	})
	s.must(err)
	return []proto.Message{made, attached, taken, restored}
}

// again asks for what is there, which changes nothing.
func (s *storage) again(before []proto.Message, volume, snapshot string) {
	s.t.Helper()
	volumes := s.cloud.Volumes()
	s.cloud.ResetCalls()
	if after := s.use(volume, snapshot); !slices.EqualFunc(before, after, proto.Equal) {
		s.t.Errorf("%s: got %v, want %v as before", volume, after, before)
	}
	for _, call := range s.cloud.Calls() {
		if changes(call) {
			s.t.Errorf("%s: it wrote %s %s", volume, call.Method, call.Path)
		}
	}
	if diff := cmp.Diff(volumes, s.cloud.Volumes()); diff != "" {
		s.t.Errorf("%s: volumes changed (-before +after):\n%s", volume, diff)
	}
}

// remove takes away what use has made.
func (s *storage) remove(answers []proto.Message) {
	s.t.Helper()
	ctx := s.t.Context()
	volume := answers[0].(*csi.CreateVolumeResponse).Volume.VolumeId
	restored := answers[3].(*csi.CreateVolumeResponse).Volume.VolumeId
	_, err := s.ControllerUnpublishVolume(ctx, &csi.ControllerUnpublishVolumeRequest{VolumeId: volume, NodeId: s.server})
	s.must(err)
	_, err = s.DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: restored})
	s.must(err)
	_, err = s.DeleteSnapshot(ctx, &csi.DeleteSnapshotRequest{SnapshotId: answers[2].(*csi.CreateSnapshotResponse).Snapshot.SnapshotId})
	s.must(err)
	_, err = s.DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: volume})
	s.must(err)
}

func (s *storage) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
