//go:build linux

package app

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	spec "github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/internal/testing/disk"
	simulator "underlay/sandbox/openstack"
)

// Both services together, as Velero's data mover uses them with backupPVC.readOnly.
func TestReadOnlyRestore_HasEverySyncedFile(t *testing.T) {
	disk.Need(t)
	t.Setenv("KUBECONFIG", "")
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	for _, kind := range []string{"ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			cloud, disks := simulator.New(simulator.Options{}), simulator.VolumeDevices{Images: t.TempDir(), Links: t.TempDir(), Sys: t.TempDir()}
			check(cloud.UseVolumeDevices(disks))
			t.Cleanup(func() { check(cloud.Close()) })
			server, openstack := cloud.AddServer(simulator.ServerSpec{Name: "node"}), httptest.NewServer(cloud)
			t.Cleanup(openstack.Close)
			conn, stop := serve(t, "--cloud-config="+write(t, cloud.CloudConf(openstack.URL)), "--sysfs="+disks.Sys, "--device-links="+disks.Links, "--metadata-url="+openstack.URL)
			t.Cleanup(func() { check(stop()) })
			controller := spec.NewControllerClient(conn)
			mounted := func(mode spec.VolumeCapability_AccessMode_Mode, source *spec.VolumeContentSource) (id, path string) {
				c := &spec.VolumeCapability{
					AccessType: &spec.VolumeCapability_Mount{Mount: &spec.VolumeCapability_MountVolume{FsType: kind}},
					AccessMode: &spec.VolumeCapability_AccessMode{Mode: mode},
				}
				created, err := controller.CreateVolume(t.Context(), &spec.CreateVolumeRequest{Name: mode.String(), VolumeCapabilities: []*spec.VolumeCapability{c}, VolumeContentSource: source})
				check(err)
				id, path = created.GetVolume().GetVolumeId(), t.TempDir()
				attached, err := controller.ControllerPublishVolume(t.Context(), &spec.ControllerPublishVolumeRequest{VolumeId: id, NodeId: server.ID, VolumeCapability: c})
				check(err)
				t.Cleanup(func() { _ = syscall.Unmount(path, 0) })
				_, err = spec.NewNodeClient(conn).NodeStageVolume(t.Context(), &spec.NodeStageVolumeRequest{
					VolumeId: id, StagingTargetPath: path, VolumeCapability: c, PublishContext: attached.GetPublishContext(), VolumeContext: created.GetVolume().GetVolumeContext(),
				})
				check(err)
				return id, path
			}

			const files = 200
			content := strings.Repeat("x", 5000)
			volume, writer := mounted(spec.VolumeCapability_AccessMode_SINGLE_NODE_WRITER, nil)
			for i := range files {
				f, err := os.Create(filepath.Join(writer, fmt.Sprint(i)))
				check(err)
				_, err = f.WriteString(content)
				check(errors.Join(err, f.Sync(), f.Close()))
			}
			taken, err := controller.CreateSnapshot(t.Context(), &spec.CreateSnapshotRequest{Name: "snapshot-1", SourceVolumeId: volume})
			check(err)
			_, reader := mounted(spec.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY, &spec.VolumeContentSource{
				Type: &spec.VolumeContentSource_Snapshot{Snapshot: &spec.VolumeContentSource_SnapshotSource{SnapshotId: taken.GetSnapshot().GetSnapshotId()}},
			})
			whole := 0
			for i := range files {
				if got, _ := os.ReadFile(filepath.Join(reader, fmt.Sprint(i))); string(got) == content {
					whole++
				}
			}
			if whole != files {
				t.Errorf("the reader sees %d of %d files", whole, files)
			}
		})
	}
}
