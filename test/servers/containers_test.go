//go:build linux

package servers_test

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"underlay/hack/oci"
	"underlay/internal/version"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/sidecars"
)

// registry is where the tutorial has the product's images.
const registry = "registry.example.com/team"

// busybox is the image of the lab's own pods.
const busybox = "localhost/busybox:1"

// writeImages writes an archive of each image that the cluster needs into dir. The cloud has no registry.
func writeImages(t *testing.T, dir, debian string, built programs) {
	t.Helper()
	shell := oci.Image{
		Ref: busybox, Cmd: []string{"/bin/busybox", "sleep", "inf"}, Architecture: runtime.GOARCH,
		Files: []oci.File{{Path: "/bin/busybox", Source: filepath.Join(debian, "usr/bin/busybox"), Mode: 0o755}},
	}
	images := append(kubeadmImages(t, debian, built, shell), shell)
	images = append(images, productImages(t, built)...)
	images = append(images, sidecarImages(t, built)...)
	must(t, os.MkdirAll(dir, 0o755))
	for _, image := range images {
		must(t, image.WriteFile(filepath.Join(dir, programOf(image.Ref)+".tar")))
	}
}

// programOf returns the last name of an image, without its tag.
func programOf(ref string) string {
	name, _, _ := strings.Cut(path.Base(ref), ":")
	return name
}

func programImage(ref, binary string) oci.Image {
	file := oci.File{Path: "/usr/local/bin/" + programOf(ref), Source: binary, Mode: 0o755}
	return oci.Image{Ref: ref, Files: []oci.File{file}, Architecture: runtime.GOARCH}
}

// kubeadmImages are those that kubeadm would pull. shell stands in for pause, and for CoreDNS, which the lab does not run.
func kubeadmImages(t *testing.T, debian string, built programs, shell oci.Image) []oci.Image {
	t.Helper()
	refs, err := exec.CommandContext(t.Context(), built[kube.Kubeadm], "config", "images", "list", "--kubernetes-version", kube.KubernetesVersion).Output()
	must(t, err)
	var images []oci.Image
	for _, ref := range strings.Fields(string(refs)) {
		image := programImage(ref, built[programOf(ref)])
		switch programOf(ref) {
		case "pause", "coredns":
			image = shell
			image.Ref = ref
		case kube.Proxy:
			image.Files = append(image.Files, proxyTools(t, debian)...)
		}
		images = append(images, image)
	}
	return images
}

// proxyTools are the programs that kube-proxy runs, with the extensions of iptables and all libraries.
func proxyTools(t *testing.T, debian string) []oci.File {
	t.Helper()
	const list = `cd /usr/sbin; set -- $PWD/iptables* $PWD/ip6tables* $PWD/ipset $PWD/nft $PWD/conntrack /usr/lib/*/xtables/*
		{ printf '%s\n' "$@" /etc/protocols; ldd "$@" 2>/dev/null | grep -o '/[^ ]* (' | cut -d' ' -f1; } | sort -u |
		while read -r file; do echo "$file $(realpath "$file")"; done`
	var files []oci.File
	for line := range strings.Lines(run(t, exec.CommandContext(t.Context(), "chroot", debian, "sh", "-c", list))) {
		name, target, _ := strings.Cut(strings.TrimSpace(line), " ")
		files = append(files, oci.File{Path: name, Source: filepath.Join(debian, target), Mode: 0o755})
	}
	return files
}

func productImages(t *testing.T, built programs) []oci.Image {
	t.Helper()
	ref := func(name string) string { return registry + "/" + name + ":" + version.Release }
	tools, err := oci.FetchDebian(t.Context(), "", runtime.GOARCH)
	must(t, err)
	driver, err := tools.Driver(ref(oci.DriverName), built[oci.DriverName])
	must(t, err)
	return []oci.Image{driver, oci.Controller(ref(oci.ControllerName), built[oci.ControllerName], runtime.GOARCH)}
}

// sidecarImages are those that the driver's chart names without snapshots.
func sidecarImages(t *testing.T, built programs) []oci.Image {
	t.Helper()
	manifest := run(t, exec.CommandContext(t.Context(), built["helm"], "template", top+"/charts/openstack-cinder-csi", "--set", "csi.snapshotter.enabled=false"))
	var images []oci.Image
	for _, ref := range regexp.MustCompile(`registry\.k8s\.io/sig-storage/[^\s"']+`).FindAllString(manifest, -1) {
		binary, err := sidecars.Binary(t.Context(), programOf(ref), say)
		must(t, err)
		image := programImage(ref, binary)
		image.Entrypoint = []string{image.Files[0].Path}
		images = append(images, image)
	}
	return images
}
