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

// commandLine turns off what is slow under emulation: with random addresses, QEMU translates each program again
// at each start. A starved guest measures its clock wrongly, so it is told the frequency.
func commandLine() string {
	line := "root=LABEL=root rw console=ttyS0 quiet nokaslr norandmaps mitigations=off nowatchdog init_on_alloc=0 cryptomgr.notests " +
		"no_timer_check highres=off audit=0 psi=0 modprobe.blacklist=psmouse,floppy,uhci_hcd systemd.ssh_auto=no systemd.default_timeout_start_sec=900"
	cpus, _ := os.ReadFile("/proc/cpuinfo")
	if mhz := regexp.MustCompile(`cpu MHz\s*: (\d+)`).FindSubmatch(cpus); mhz != nil {
		line += fmt.Sprintf(" tsc=reliable tsc_early_khz=%s000", mhz[1])
	}
	return line
}

// offer does the part of the cloud's operator: all projects get an image and a flavor of this name, until the test ends.
func offer(t *testing.T, admin *api.Client, name, dir string) {
	t.Helper()
	upload(t, admin, filepath.Join(dir, "disk"), map[string]string{
		"name":            name,
		"kernel_id":       upload(t, admin, filepath.Join(dir, "kernel"), map[string]string{}),
		"ramdisk_id":      upload(t, admin, filepath.Join(dir, "initrd"), map[string]string{}),
		"os_command_line": commandLine(),
	})
	type flavor struct {
		ID    string `json:"id"`
		Name  string `json:"name"`
		RAM   int    `json:"ram"`
		VCPUs int    `json:"vcpus"`
		Disk  int    `json:"disk"`
	}
	body := map[string]flavor{"flavor": {ID: name, Name: name, RAM: 3072, VCPUs: 2, Disk: 10}}
	must(t, admin.Do(t.Context(), http.MethodPost, "compute", "/flavors", body, nil))
	deleteLater(t, admin, "compute", "/flavors/"+name)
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
