//go:build linux

package guests_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/google/uuid"
)

const (
	blk  = "virtio-blk"
	scsi = "virtio-scsi"
	// raw stands for the filesystem of a volume that has none.
	raw = "raw"
	// size is enough for xfs, which needs 300 MiB.
	size = 320 << 20
)

// volume is a sparse file, with what Nova and a kubelet do to it. Its Pods are "first" and "second".
type volume struct {
	t      *testing.T
	ctx    context.Context
	server *server
	// name is that of the volume's device and block node in QEMU.
	id, name        string
	bus, filesystem string
	// serial is the ID, unless a test changes it.
	serial string
}

func (s *server) newVolume(t *testing.T, bus, filesystem string, bytes int64) *volume {
	t.Helper()
	id := uuid.NewString()
	ctx, cancel := context.WithTimeout(context.Background(), patience) // the clean-up needs it too
	t.Cleanup(cancel)
	v := &volume{t: t, ctx: ctx, server: s, id: id, serial: id, name: "v" + id[:8], bus: bus, filesystem: filesystem}
	file := filepath.Join(t.TempDir(), "volume")
	must(t, os.WriteFile(file, nil, 0o600))
	must(t, os.Truncate(file, bytes))
	s.qmp(t, "blockdev-add", object{"node-name": v.name + "-working", "driver": "file", "filename": file, "cache": object{"no-flush": true}})
	s.qmp(t, "blockdev-add", object{
		"node-name": v.name + "-failing", "driver": "blkdebug", "image": object{"driver": "null-co", "size": bytes},
		"inject-error": []object{{"event": "read_aio", "iotype": "read"}, {"event": "write_aio", "iotype": "write"}},
	})
	s.qmp(t, "blockdev-add", object{"node-name": v.name, "driver": "raw", "file": v.name + "-working"})
	t.Cleanup(func() {
		v.release()
		if s.hasDevice(t, v.name) {
			v.pull()
		}
	})
	return v
}

// usedVolume returns a volume onto which its first Pod has written.
func (s *server) usedVolume(t *testing.T, bus, filesystem string, place int) *volume {
	t.Helper()
	v := s.newVolume(t, bus, filesystem, size)
	v.plug(place)
	v.use()
	v.write("first")
	return v
}

// plug attaches the volume at a port or LUN, from 1 on.
func (v *volume) plug(place int) {
	v.t.Helper()
	device := object{"driver": "virtio-blk-pci", "bus": fmt.Sprint("port", place)}
	if v.bus == scsi {
		device = object{"driver": "scsi-hd", "scsi-id": 0, "lun": place, "device_id": v.id}
	}
	device["id"] = v.name
	device["drive"] = v.name
	if v.serial != "" {
		device["serial"] = v.serial
	}
	v.server.qmp(v.t, "device_add", device)
}

func (v *volume) pull() {
	v.t.Helper()
	v.server.qmp(v.t, "device_del", object{"id": v.name})
	eventually(v.t, "the disk is detached", func() bool { return !v.server.hasDevice(v.t, v.name) })
}

// setStorage makes the storage "failing" or "working".
func (v *volume) setStorage(state string) {
	v.t.Helper()
	v.server.qmp(v.t, "blockdev-reopen", object{"options": []object{{"node-name": v.name, "driver": "raw", "file": v.name + "-" + state}}})
}

func (v *volume) capability() *csi.VolumeCapability {
	c := &csi.VolumeCapability{
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_MULTI_WRITER},
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{FsType: v.filesystem}},
	}
	if v.filesystem == raw {
		c.AccessType = &csi.VolumeCapability_Block{Block: &csi.VolumeCapability_BlockVolume{}}
	}
	return c
}

func (v *volume) staging() string {
	return "/var/lib/kubelet/plugins/kubernetes.io/csi/cinder.csi.openstack.org/" + v.name + "/globalmount"
}

func (v *volume) path(pod string) string {
	return "/var/lib/kubelet/pods/" + pod + "/volumes/kubernetes.io~csi/" + v.name
}

func (v *volume) stage() error {
	_, err := v.server.node.NodeStageVolume(v.ctx, &csi.NodeStageVolumeRequest{
		VolumeId: v.id, StagingTargetPath: v.staging(), VolumeCapability: v.capability(),
	})
	return err
}

func (v *volume) publish(pod string) error {
	_, err := v.server.node.NodePublishVolume(v.ctx, &csi.NodePublishVolumeRequest{
		VolumeId: v.id, StagingTargetPath: v.staging(), TargetPath: v.path(pod), VolumeCapability: v.capability(),
	})
	return err
}

func (v *volume) expand(bytes int64) error {
	_, err := v.server.node.NodeExpandVolume(v.ctx, &csi.NodeExpandVolumeRequest{
		VolumeId: v.id, VolumePath: v.path("first"), CapacityRange: &csi.CapacityRange{RequiredBytes: bytes},
	})
	return err
}

func (v *volume) unpublish(pod string) {
	v.t.Helper()
	_, err := v.server.node.NodeUnpublishVolume(v.ctx, &csi.NodeUnpublishVolumeRequest{VolumeId: v.id, TargetPath: v.path(pod)})
	must(v.t, err)
}

// use starts the first Pod.
func (v *volume) use() {
	v.t.Helper()
	must(v.t, v.stage())
	must(v.t, v.publish("first"))
}

// release ends all Pods and unstages the volume.
func (v *volume) release() {
	v.t.Helper()
	v.unpublish("first")
	v.unpublish("second")
	_, err := v.server.node.NodeUnstageVolume(v.ctx, &csi.NodeUnstageVolumeRequest{VolumeId: v.id, StagingTargetPath: v.staging()})
	must(v.t, err)
}

func (v *volume) file(pod string) string {
	if v.filesystem == raw {
		return v.path(pod)
	}
	return v.path(pod) + "/file"
}

// write has a Pod write the volume's ID.
func (v *volume) write(pod string) {
	v.t.Helper()
	v.server.sh(v.t, fmt.Sprintf("grep -q %s /proc/mounts; echo %s | dd of=%s conv=fsync,notrunc", v.path(pod), v.id, v.file(pod)))
}

// wantData checks that a Pod reads what write has written.
func (v *volume) wantData(pod string) {
	v.t.Helper()
	if got := v.server.sh(v.t, fmt.Sprintf(`head -c %d %s | tr -d '\0'`, len(v.id), v.file(pod))); got != v.id {
		v.t.Errorf("the %s Pod reads %q, want %q", pod, got, v.id)
	}
}

// wantSize checks what the first Pod has, less what a filesystem takes.
func (v *volume) wantSize(want int64) {
	v.t.Helper()
	stats, err := v.server.node.NodeGetVolumeStats(v.ctx, &csi.NodeGetVolumeStatsRequest{VolumeId: v.id, VolumePath: v.path("first")})
	must(v.t, err)
	if got := stats.GetUsage()[0].GetTotal(); got < want*3/4 || got > want {
		v.t.Errorf("got %d bytes, want about %d", got, want)
	}
}
