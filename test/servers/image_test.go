//go:build linux

package servers_test

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/api"
	"underlay/test/internal/testbed"
)

var mirror = flag.String("mirror", testbed.DefaultMirror, "where Debian packages come from")

var (
	//go:embed testdata/debian.sh
	debianScript string
	//go:embed testdata/node.sh
	nodeScript string
)

// fetchDebian returns the root of a Debian in the user's cache, which is there whole or not at all.
func fetchDebian(t *testing.T) string {
	t.Helper()
	key := sha256.Sum256([]byte(debianScript + *mirror))
	root := filepath.Join(cacheDir(t), fmt.Sprintf("debian-%x", key[:4]))
	if _, err := os.Stat(root); err == nil {
		return root
	}
	say("installing Debian for the servers, this once")
	partial, err := os.MkdirTemp(cacheDir(t), "partial-")
	must(t, err)
	defer os.RemoveAll(partial)
	must(t, os.Chmod(partial, 0o755)) // apt downloads as a user of its own
	script := exec.CommandContext(t.Context(), "bash", "-c", debianScript, "debian.sh", *mirror)
	script.Dir = partial
	run(t, script)
	must(t, os.Rename(filepath.Join(partial, "root"), root))
	return root
}

// buildImage returns a folder with the disk, the kernel and the initrd of a node.
func buildImage(t *testing.T, built programs) string {
	t.Helper()
	debian := fetchDebian(t)
	dir := t.TempDir()
	writeImages(t, filepath.Join(dir, "images"), debian, built)
	must(t, os.Mkdir(filepath.Join(dir, "programs"), 0o755))
	for _, name := range []string{kube.Kubeadm, kube.Kubelet} {
		must(t, os.Symlink(built[name], filepath.Join(dir, "programs", name)))
	}
	script := exec.CommandContext(t.Context(), "bash", "-c", nodeScript, "node.sh", debian)
	script.Dir = dir
	run(t, script)
	return dir
}

// slowMotion is how many seconds pass for each second of a guest's clock. Kubernetes has fixed periods and timeouts, such
// as 10 seconds for a TLS handshake. An emulated control plane that misses them spends all its time on retries.
const slowMotion = 4

// commandLine turns off what is slow under emulation: with random addresses, QEMU translates each program again
// at each start. The guest is told a frequency that slows its clock. Its timer keeps the real pace, so the tick is periodic.
func commandLine() string {
	line := "root=LABEL=root rw console=ttyS0 quiet nokaslr norandmaps mitigations=off nowatchdog init_on_alloc=0 cryptomgr.notests " +
		"no_timer_check highres=off audit=0 psi=0 modprobe.blacklist=psmouse,floppy,uhci_hcd"
	cpus, _ := os.ReadFile("/proc/cpuinfo")
	if mhz := regexp.MustCompile(`cpu MHz\s*: (\d+)`).FindSubmatch(cpus); mhz != nil {
		megahertz, _ := strconv.Atoi(string(mhz[1])) // only digits
		line += fmt.Sprintf(" tsc=reliable nohz=off tsc_early_khz=%d", slowMotion*megahertz*1000)
	}
	return line
}

// Nova keeps 255 characters of an image's property with a server, and a hard reboot has only those.
func TestCommandLine_SurvivesAReboot(t *testing.T) {
	if line := commandLine(); len(line) > 255 {
		t.Errorf("got %d characters, want at most 255: %s", len(line), line)
	}
}

// nodeName is the name of the servers' image and flavor.
const nodeName = "node"

// offerNode does the part of the cloud's operator: all projects get the node's image and flavor, until the test ends.
func offerNode(t *testing.T, built programs) {
	t.Helper()
	dir := buildImage(t, built)
	admin := login(t, "admin", "admin")
	upload(t, admin, filepath.Join(dir, "disk"), map[string]string{
		"name":            nodeName,
		"kernel_id":       upload(t, admin, filepath.Join(dir, "kernel"), map[string]string{}),
		"ramdisk_id":      upload(t, admin, filepath.Join(dir, "initrd"), map[string]string{}),
		"os_command_line": commandLine(),
	})
	addFlavor(t, admin, flavor{ID: nodeName, Name: nodeName, RAM: 3072, VCPUs: 2, Disk: 10})
}

type flavor struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	RAM   int    `json:"ram"`
	VCPUs int    `json:"vcpus"`
	Disk  int    `json:"disk"`
}

func addFlavor(t *testing.T, admin *api.Client, f flavor) {
	t.Helper()
	must(t, admin.Do(t.Context(), http.MethodPost, "compute", "/flavors", map[string]flavor{"flavor": f}, nil))
	deleteLater(t, admin, "compute", "/flavors/"+f.ID)
}

// upload returns the ID of a new image in Glance.
func upload(t *testing.T, admin *api.Client, file string, properties map[string]string) string {
	t.Helper()
	properties["disk_format"] = "raw"
	properties["container_format"] = "bare"
	properties["visibility"] = "public"
	var image struct{ ID string }
	must(t, admin.Do(t.Context(), http.MethodPost, "image", "/v2/images", properties, &image))
	deleteLater(t, admin, "image", "/v2/images/"+image.ID)
	content, err := os.Open(file)
	must(t, err)
	defer content.Close()
	must(t, admin.Upload(t.Context(), http.MethodPut, "image", "/v2/images/"+image.ID+"/file", content))
	return image.ID
}

func deleteLater(t *testing.T, admin *api.Client, service, path string) {
	t.Cleanup(func() {
		if err := admin.Do(context.Background(), http.MethodDelete, service, path, nil, nil); err != nil {
			t.Error(err)
		}
	})
}
