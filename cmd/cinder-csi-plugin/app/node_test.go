//go:build linux

package app

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/testing/disk"
	"underlay/pkg/volumes/device"
)

// testNode is a machine for the command: a sysfs, links, a kubelet's directory and a metadata
// service of its own.
type testNode struct {
	*testing.T
	sys, links, kubelet string
	// metadata is meta_data.json. It must not change while the command runs.
	metadata string
}

// newTestNode returns an i440fx with a root disk and 26 free slots.
func newTestNode(t *testing.T) *testNode {
	n := &testNode{T: t, sys: t.TempDir(), links: t.TempDir(), kubelet: t.TempDir(), metadata: `{"uuid": "server-1", "availability_zone": "nova"}`}
	for slot := range 5 {
		n.pci(slot, "0x8086", "0x7000")
	}
	n.pci(5, "0x1af4", "0x1001")
	n.put(n.sys, "block/vda/serial", "")
	n.put(n.sys, "fs/ext4/vda/errors_count", "0")
	return n
}

func (n *testNode) put(root, name, text string) {
	n.Helper()
	path := filepath.Join(root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		n.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text+"\n"), 0o644); err != nil {
		n.Fatal(err)
	}
}

func (n *testNode) pci(slot int, vendor, kind string) {
	n.put(n.sys, fmt.Sprintf("bus/pci/devices/0000:00:%02x.0/vendor", slot), vendor)
	n.put(n.sys, fmt.Sprintf("bus/pci/devices/0000:00:%02x.0/device", slot), kind)
}

func (n *testNode) command(name string, args ...string) {
	n.Helper()
	if out, err := exec.CommandContext(n.Context(), name, args...).CombinedOutput(); err != nil {
		n.Fatalf("%s %v: %v: %s", name, args, err, out)
	}
}

// number returns the device number as sysfs has it.
func (n *testNode) number(d *disk.Disk) string {
	n.Helper()
	number, _, err := device.NumberAt(d.Path)
	if err != nil {
		n.Fatal(err)
	}
	return number.String()
}

// start runs the node service until the test ends. blockStorage are lines of that section.
func (n *testNode) start(blockStorage string, args ...string) spec.NodeClient {
	meta := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, n.metadata) }))
	n.Cleanup(meta.Close)
	conn, stop := serve(n.T, append(args, "--provide-controller-service=false", "--sysfs="+n.sys, "--device-links="+n.links, "--metadata-url="+meta.URL,
		"--kubelet-registration-path="+n.kubelet+"/plugins/cinder.csi.openstack.org/csi.sock",
		"--cloud-config="+write(n.T, "[Metadata]\nsearch-order=metadataService\n[BlockStorage]\n"+blockStorage))...)
	n.Cleanup(func() {
		if err := stop(); err != nil {
			n.Error(err)
		}
	})
	return spec.NewNodeClient(conn)
}

// limit returns the limit that a new process reports.
func (n *testNode) limit(blockStorage string) int64 {
	n.Helper()
	info, err := n.start(blockStorage).NodeGetInfo(n.Context(), &spec.NodeGetInfoRequest{})
	if err != nil {
		n.Fatal(err)
	}
	return info.GetMaxVolumesPerNode()
}

// The scheduler counts the volumes of Pods against the limit, so the limit must not subtract them
// too. The kubelet asks for it after each start of the node service.
func TestAttachLimit_VolumesOfPods(t *testing.T) {
	disk.Need(t)
	const id = "0aeb2c4d-5e6f-4a1b-8c2d-3e4f5a6b7c8d"
	mounted := func(path string) func(n *testNode) {
		return func(n *testNode) {
			d, path := disk.New(n.T, 8<<20), filepath.Join(n.kubelet, path)
			n.command("mkfs.ext4", "-q", d.Path)
			n.command("mount", "-o", "X-mount.mkdir", d.Path, path)
			n.Cleanup(func() { _ = exec.Command("umount", path).Run() })
			n.put(n.sys, "block/vdb/dev", n.number(d))
			n.put(n.sys, "fs/ext4/vdb/errors_count", "0")
		}
	}
	for name, tc := range map[string]struct {
		use  func(n *testNode)
		want int64
	}{
		"attached":  {func(*testNode) {}, 26},
		"staged":    {mounted("plugins/kubernetes.io/csi/cinder.csi.openstack.org/0a/globalmount"), 26},
		"ephemeral": {mounted("pods/1/volumes/kubernetes.io~csi/scratch/mount"), 26},
		"raw and published with LVM": {func(n *testNode) {
			const path = "plugins/kubernetes.io/csi/volumeDevices/publish/pvc-1/pod-1"
			dev := n.TempDir()
			n.put(dev, "vdb", "")
			n.put(n.kubelet, path, "")
			n.command("mount", "--bind", filepath.Join(dev, "vdb"), filepath.Join(n.kubelet, path))
			n.Cleanup(func() { _ = exec.Command("umount", filepath.Join(n.kubelet, path)).Run() })
			n.put(n.sys, "block/vdb/holders/dm-0", "")
		}, 26},
		"raw and staged with LVM": {func(n *testNode) {
			n.put(n.kubelet, "plugins/kubernetes.io/csi/volumeDevices/pvc-1/data/vol_data.json", `{"volumeHandle": "`+id+`"}`)
			n.put(n.sys, "block/vdb/holders/dm-0", "")
		}, 26},
		"mounted by the machine": {mounted("etcd"), 25},
	} {
		t.Run(name, func(t *testing.T) {
			n := newTestNode(t)
			n.pci(6, "0x1af4", "0x1001")
			n.put(n.sys, "block/vdb/serial", id[:20])
			tc.use(n)
			if got := n.limit(""); got != tc.want {
				t.Errorf("got %d, want %d", got, tc.want)
			}
		})
	}
}

// Installers write the default of 256 into cloud.conf, and some write 0 or more: these must not
// promise the scheduler more than the bus takes.
func TestAttachLimit_Configured(t *testing.T) {
	for value, want := range map[int]int64{1: 1, 8: 8, 40: 40, 255: 255, 256: 26, 300: 26, 0: 26} {
		if got := newTestNode(t).limit(fmt.Sprintf("node-volume-attach-limit=%d\n", value)); got != want {
			t.Errorf("with %d: got %d, want %d", value, got, want)
		}
	}
}

// Hyper-V cannot give a disk a serial, and lists its address in the metadata instead.
func TestNode_DiskWithoutSerial(t *testing.T) {
	disk.Need(t)
	const first, second = "0aeb2c4d-5e6f-4a1b-8c2d-3e4f5a6b7c8d", "1aeb2c4d-5e6f-4a1b-8c2d-3e4f5a6b7c8d"
	n, d := newTestNode(t), disk.New(t, 320<<20)
	n.put(n.sys, "block/"+d.Name()+"/dev", n.number(d))
	n.put(n.sys, "dev/block/"+n.number(d), "")
	n.put(n.sys, "devices/host2/2:0:0:1/rescan", "")
	n.command("ln", "-s", filepath.Join(n.sys, "devices/host2/2:0:0:1"), filepath.Join(n.sys, "block", d.Name(), "device"))
	stage := func(id string) (spec.NodeClient, string, error) {
		n := *n
		n.metadata = `{"uuid": "server-1", "devices": [{"type": "disk", "bus": "scsi", "address": "0:0:0:1", "serial": "` + id + `"}]}`
		client, path := n.start(""), filepath.Join(n.kubelet, id)
		t.Cleanup(func() { _ = exec.Command("umount", path).Run() })
		_, err := client.NodeStageVolume(t.Context(), &spec.NodeStageVolumeRequest{
			VolumeId: id, StagingTargetPath: path, VolumeCapability: &spec.VolumeCapability{
				AccessType: &spec.VolumeCapability_Mount{Mount: &spec.VolumeCapability_MountVolume{FsType: "xfs"}},
				AccessMode: &spec.VolumeCapability_AccessMode{Mode: spec.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
			},
		})
		return client, path, err
	}
	client, path, err := stage(first)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.NodeExpandVolume(t.Context(), &spec.NodeExpandVolumeRequest{VolumeId: first, VolumePath: path}); err != nil {
		t.Error(err)
	}
	if _, _, err := stage(second); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "which is in use") {
		t.Errorf("the address of another volume's disk: got %v", err)
	}
}

// The firmware has the server's ID and no zone.
func TestNode_IdentityFromFirmware(t *testing.T) {
	const id = "0aeb2c4d-5e6f-4a1b-8c2d-3e4f5a6b7c8d"
	for name, tc := range map[string]struct{ product, topology, id, advice string }{
		"no zone is needed": {"OpenStack Nova", "false", id, ""},
		"a zone is needed":  {"OpenStack Compute", "true", "", "--with-topology=false"},
		"another machine":   {"VMware Virtual Platform", "false", "", "config drive"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newTestNode(t)
			n.metadata = ""
			n.put(n.sys, "class/dmi/id/product_name", tc.product)
			n.put(n.sys, "class/dmi/id/product_uuid", strings.ToUpper(id))
			info, err := n.start("", "--with-topology="+tc.topology).NodeGetInfo(t.Context(), &spec.NodeGetInfoRequest{})
			if info.GetNodeId() != tc.id || !strings.Contains(status.Convert(err).Message(), tc.advice) {
				t.Errorf("got %v, %v", info, err)
			}
		})
	}
}
