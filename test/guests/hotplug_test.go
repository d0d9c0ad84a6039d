//go:build linux

package guests_test

import (
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// TestHotplug calls the driver's binary as a kubelet does, while disks come, fail and go. The cases share
// one guest for each kernel, since a boot takes longer than a case.
func TestHotplug(t *testing.T) {
	image := newImage(t)
	image.compile(t, "underlay/cmd/cinder-csi-plugin", "build")
	for _, kernel := range kernels {
		t.Run(kernel, func(t *testing.T) {
			t.Parallel()
			s := image.bootServer(t, kernel)
			s.run(t, "limit", limitExplained)
			for _, bus := range []string{blk, scsi} {
				for _, filesystem := range []string{"ext4", "xfs", raw} {
					s.run(t, "lifecycle,"+bus+","+filesystem, func(t *testing.T, s *server) { lifecycle(s.usedVolume(t, bus, filesystem, 1)) })
				}
				for _, filesystem := range []string{"ext4", "xfs", "btrfs"} {
					s.run(t, "outage,"+bus+","+filesystem, func(t *testing.T, s *server) { outage(s.usedVolume(t, bus, filesystem, 1)) })
				}
				s.run(t, "pulled,"+bus, func(t *testing.T, s *server) { pulledWhileMounted(s.usedVolume(t, bus, "ext4", 1)) })
			}
			for _, filesystem := range []string{"ext4", raw} {
				s.run(t, "unnoticed,swap,"+filesystem, func(t *testing.T, s *server) { swapped(t, s, filesystem) })
				s.run(t, "unnoticed,in use,"+filesystem, func(t *testing.T, s *server) { replacedInUse(t, s, filesystem) })
			}
			s.run(t, "unnoticed,blank", swappedBeforeFormat)
			s.run(t, "unnoticed,no serial", replacedWithoutSerial)
			s.run(t, "unnoticed,move", moved)
			s.run(t, "unnoticed,new", foundByScan)
		})
	}
}

func limitExplained(t *testing.T, s *server) {
	info, err := s.node.NodeGetInfo(t.Context(), &csi.NodeGetInfoRequest{})
	must(t, err)
	if got := info.GetMaxVolumesPerNode(); got != ports {
		t.Errorf("got a limit of %d, want %d", got, ports)
	}
	s.sh(t, "grep q35.*num_pcie_ports /run/log")
}

// lifecycle: a volume grows while it is used, and comes back at another place.
func lifecycle(v *volume) {
	v.server.qmp(v.t, "block_resize", object{"node-name": v.name, "size": 2 * size})
	must(v.t, v.expand(2*size))
	v.wantSize(2 * size)
	v.release()
	v.pull()
	v.plug(2)
	v.use()
	v.wantData("first")
}

// outage: the storage fails for one commit of the journal. Nothing is written afterwards, so ext4 has not
// yet seen that its journal is aborted.
func outage(v *volume) {
	v.server.sh(v.t, "sync -f "+v.path("first"))
	v.setStorage("failing")
	v.server.try(v.t, "touch "+v.file("first")+"; sync -f "+v.path("first"))
	v.setStorage("working")
	wantCode(v.t, "publish beside the first Pod", v.publish("second"), codes.FailedPrecondition)
	wantCode(v.t, "stage beside the first Pod", v.stage(), codes.FailedPrecondition)
	v.unpublish("first")
	must(v.t, v.publish("second"))
	v.wantData("second")
	v.write("second")
}

func pulledWhileMounted(v *volume) {
	name := v.server.sh(v.t, "basename $(findmnt -n -o SOURCE "+v.staging()+")")
	v.pull()
	v.server.sh(v.t, "while [ -e /sys/block/"+name+" ]; do sleep 1; done")
	v.plug(1)
	v.unpublish("first")
	must(v.t, v.publish("second"))
	v.wantData("second")
	v.write("second")
}

// swap exchanges the disks at LUN 1 and LUN 2, and checks that sysfs still has the old serial.
func swap(t *testing.T, s *server, first, second *volume) {
	s.unnoticed(t, func() {
		first.pull()
		second.pull()
		second.plug(1)
		first.plug(2)
	})
	s.sh(t, "sleep 2; grep -q "+first.id+" /sys/bus/scsi/devices/*:0:0:1/vpd_pg80")
}

func swapped(t *testing.T, s *server, filesystem string) {
	a := s.usedVolume(t, scsi, filesystem, 1)
	b := s.usedVolume(t, scsi, filesystem, 2)
	a.release()
	b.release()
	swap(t, s, a, b)
	for _, v := range []*volume{a, b} {
		v.use()
		v.wantData("first")
	}
}

// swappedBeforeFormat: the filesystem is created on the right disk, with the size of that disk.
func swappedBeforeFormat(t *testing.T, s *server) {
	a := s.newVolume(t, scsi, raw, size)
	b := s.newVolume(t, scsi, raw, 2*size)
	for i, v := range []*volume{a, b} {
		v.plug(1 + i)
		must(t, v.stage())
	}
	swap(t, s, a, b)
	a.filesystem = "ext4"
	a.use()
	a.wantSize(size)
	b.use()
	b.wantSize(2 * size)
	s.sh(t, "cmp -n 65536 /dev/zero /dev/$(ls /sys/bus/scsi/devices/*:0:0:1/block)")
}

// replacedInUse: the device has the mounts and the cache of one volume and the data of another, so it
// serves neither.
func replacedInUse(t *testing.T, s *server, filesystem string) {
	a := s.usedVolume(t, scsi, filesystem, 1)
	b := s.newVolume(t, scsi, filesystem, size)
	s.sh(t, "sync")
	s.unnoticed(t, func() {
		a.pull()
		b.plug(1)
	})
	wantCode(t, "publish the old volume", a.publish("second"), codes.FailedPrecondition)
	wantCode(t, "grow the old volume", a.expand(size), codes.FailedPrecondition)
	wantCode(t, "stage the new volume", b.stage(), codes.FailedPrecondition)
}

// replacedWithoutSerial: even after a rescan, the kernel keeps the old serial for a disk that has none.
func replacedWithoutSerial(t *testing.T, s *server) {
	a := s.usedVolume(t, scsi, raw, 1)
	a.release()
	b := s.newVolume(t, scsi, raw, size)
	b.serial = ""
	s.unnoticed(t, func() {
		a.pull()
		b.plug(1)
		a.plug(2)
	})
	a.use()
	a.wantData("first")
}

// moved: the new LUN lies behind a gap, where the kernel's own scan ends.
func moved(t *testing.T, s *server) {
	v := s.usedVolume(t, scsi, "ext4", 3)
	v.release()
	s.unnoticed(t, func() {
		v.pull()
		v.plug(4)
	})
	v.use()
	v.wantData("first")
}

// foundByScan: the scan for a new disk resets no SATA link.
func foundByScan(t *testing.T, s *server) {
	s.sh(t, "grep ahci /sys/class/scsi_host/*/proc_name")
	v := s.newVolume(t, scsi, raw, size)
	s.unnoticed(t, func() { v.plug(5) })
	v.use()
	if strings.Contains(s.sh(t, "dmesg"), "SATA link") {
		t.Error("the kernel has reset SATA links")
	}
}

func wantCode(t *testing.T, what string, err error, want codes.Code) {
	t.Helper()
	if status.Code(err) != want {
		t.Errorf("%s: got %v, want %s", what, err, want)
	}
}
