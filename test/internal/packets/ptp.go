//go:build linux

package packets

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// PTP is the CNI plugin of Debian's containernetworking-plugins.
const PTP = "/usr/lib/cni/ptp"

// Shell runs a script in the host's network namespace.
func (h Host) Shell(t *testing.T, script string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "nsenter", "--net=/proc/"+h.pid+"/ns/net", "sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("a script on %s: %v\n%s", h.Name, err, out)
	}
}

// plugByPTP takes the folder of host-local, its ranges and routes, and the pod's process.
const plugByPTP = `mtu=$(ip -o link show dev eth0 | cut -d' ' -f5)
echo '{"cniVersion": "1.0.0", "name": "pods", "type": "ptp", "mtu": '$mtu',
  "ipam": {"type": "host-local", "dataDir": %q, "ranges": [%s], "routes": [%s]}}' |
  CNI_COMMAND=ADD CNI_CONTAINERID=pod CNI_NETNS=/proc/%s/ns/net CNI_IFNAME=eth0 CNI_PATH=/usr/lib/cni ` + PTP

// StartPod returns a namespace that ptp has connected to the host, with the second address of each pod CIDR.
// It has the host's name, and ends with the test.
func (h Host) StartPod(t *testing.T, cidrs []string) Host {
	t.Helper()
	holder := exec.CommandContext(t.Context(), "sleep", "3600")
	holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = holder.Wait() }) // the test's context has killed it
	pod := Host{Name: h.Name, pid: strconv.Itoa(holder.Process.Pid)}
	var ranges, routes []string
	for _, cidr := range cidrs {
		all := "0.0.0.0/0"
		if strings.Contains(cidr, ":") {
			all = "::/0"
		}
		ranges = append(ranges, fmt.Sprintf(`[{"subnet": %q}]`, cidr))
		routes = append(routes, fmt.Sprintf(`{"dst": %q}`, all))
	}
	h.Shell(t, fmt.Sprintf(plugByPTP, t.TempDir(), strings.Join(ranges, ","), strings.Join(routes, ","), pod.pid))
	return pod
}
