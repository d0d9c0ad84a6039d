//go:build linux

package guests_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// server is a guest with udev and the node service.
type server struct {
	*guest
	node csi.NodeClient
}

// ports is how many free PCI Express ports a server has.
const ports = 2

// bootServer starts a q35 machine, which has six SATA hosts, with a virtio-blk disk of its own and a
// virtio-scsi controller whose LUN 0 is taken.
func (i image) bootServer(t *testing.T, kernel string) *server {
	t.Helper()
	hardware := []string{"-machine", "q35"}
	for port := range 1 + ports {
		hardware = append(hardware, "-device", fmt.Sprintf("pcie-root-port,id=port%d,chassis=%d", port, port+1))
	}
	hardware = append(hardware,
		"-blockdev", "null-co,node-name=root,read-zeroes=on", "-device", "virtio-blk-pci,drive=root,bus=port0",
		"-device", "virtio-scsi-pci",
		"-blockdev", "null-co,node-name=ephemeral,read-zeroes=on", "-device", "scsi-hd,drive=ephemeral,scsi-id=0,lun=0")
	g := i.boot(t, kernel, hardware...)
	g.sh(t, "/lib/systemd/systemd-udevd --daemon --resolve-names=never >/dev/console 2>&1")
	g.sh(t, `mkdir /metadata; echo '{"uuid": "server-1"}' >/metadata/meta_data.json; httpd -p 127.0.0.1:8775 -h /metadata >/dev/console 2>&1`)
	g.sh(t, "/cinder-csi-plugin --provide-controller-service=false --endpoint=unix:///run/csi.sock --v=2 "+
		"--metadata-url=http://127.0.0.1:8775/meta_data.json >>/run/log 2>&1 &")
	g.sh(t, "until [ -S /run/csi.sock ]; do sleep 1; done; socat OPEN:/dev/csi UNIX-CONNECT:/run/csi.sock >/dev/console 2>&1 &")

	// A serial port carries one connection, which must last.
	conn, err := grpc.NewClient("passthrough:guest",
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return g.csi, nil }),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: patience}),
		grpc.WithIdleTimeout(0))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	conn.Connect()
	return &server{guest: g, node: csi.NewNodeClient(conn)}
}

// run runs a subtest, and shows the log of the node service if it fails.
func (s *server) run(t *testing.T, name string, test func(*testing.T, *server)) {
	t.Run(name, func(t *testing.T) {
		s.sh(t, ": >/run/log; dmesg --clear")
		defer func() {
			if t.Failed() {
				t.Log(s.sh(t, "tail -n 20 /run/log; dmesg | tail -n 20"))
			}
		}()
		test(t, s)
	})
}

// unnoticed changes SCSI disks so that the guest gets no event: it is paused, and other events take the
// eight buffers that it has for them (VIRTIO_SCSI_EVENT_LEN in Linux).
func (s *server) unnoticed(t *testing.T, change func()) {
	t.Helper()
	const unusedLUN = 9
	other := s.newVolume(t, scsi, raw, size)
	s.sh(t, "udevadm settle")
	s.qmp(t, "stop", object{})
	defer s.qmp(t, "cont", object{})
	for range 4 {
		other.plug(unusedLUN)
		other.pull()
	}
	change()
}

// hasDevice reports whether QEMU has a device.
func (s *server) hasDevice(t *testing.T, id string) bool {
	t.Helper()
	return strings.Contains(s.qmp(t, "query-block", object{}), id)
}
