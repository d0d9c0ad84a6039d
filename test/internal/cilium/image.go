//go:build linux

package cilium

import (
	"context"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"

	"underlay/hack/oci"
)

// imageRef is the image of both the agent and the operator; values.yaml names it too.
const imageRef = "underlay.test/cilium:pinned"

// programs are Cilium's own, at the paths where its chart expects them.
var programs = []struct {
	pkg, path string
	tags      []string
}{
	{pkg: "daemon", path: "/usr/bin/cilium-agent"},
	{pkg: "plugins/cilium-cni", path: "/opt/cni/bin/cilium-cni"},
	{pkg: "operator", path: "/usr/bin/cilium-operator-generic", tags: []string{"ipam_provider_operator"}},
	{pkg: "cilium-dbg", path: "/usr/bin/cilium-dbg"},
	{pkg: "tools/mount", path: "/usr/bin/cilium-mount"},
}

// scripts are run by the chart's containers. Each is in the root of the image.
var scripts = []string{"images/cilium/init-container.sh", "plugins/cilium-cni/install-plugin.sh", "plugins/cilium-cni/cni-uninstall.sh"}

// tools are programs of this computer that Cilium's published image has too, with their Debian packages and their
// paths in the image.
var tools = []struct {
	program, debian string
	paths           []string
}{
	{"clang-19", "clang-19", []string{"/usr/bin/clang"}},
	{"bpftool", "bpftool", nil},
	{"ip", "iproute2", nil},
	{"ipset", "ipset", nil},
	{"xtables-nft-multi", "iptables", []string{
		"/sbin/iptables", "/sbin/iptables-save", "/sbin/iptables-restore", "/sbin/ip6tables", "/sbin/ip6tables-save", "/sbin/ip6tables-restore",
	}},
	{"bash", "bash", []string{"/bin/bash", "/bin/sh"}},
	{"env", "coreutils", []string{"/usr/bin/env"}},
	{"basename", "coreutils", nil}, {"cat", "coreutils", nil}, {"cp", "coreutils", nil}, {"ln", "coreutils", nil},
	{"ls", "coreutils", nil}, {"mkdir", "coreutils", nil}, {"mv", "coreutils", nil}, {"rm", "coreutils", nil},
	{"sleep", "coreutils", nil},
	{"grep", "grep", nil}, {"mount", "mount", nil}, {"nsenter", "util-linux", nil},
}

// iptablesExtensions are loaded by iptables at run time.
const iptablesExtensions = "/usr/lib/*/xtables/*.so"

// newImage builds Cilium's programs, and lists them with all that they need. source is the folder of its module.
func newImage(ctx context.Context, source string, say func(string)) (oci.Image, error) {
	image := oci.Image{Ref: imageRef, Architecture: runtime.GOARCH}
	for _, program := range programs {
		tagged := module
		tagged.Tags = program.tags
		binary, err := tagged.Build(ctx, modulePath+"/"+program.pkg, "-X "+modulePath+"/pkg/version.ciliumVersion="+Version, say)
		if err != nil {
			return image, err
		}
		image.Files = append(image.Files, executable(program.path, binary))
	}
	for _, script := range scripts {
		image.Files = append(image.Files, executable(filepath.Base(script), filepath.Join(source, script)))
	}
	sources, err := bpfSources(source)
	if err != nil {
		return image, fmt.Errorf("list the BPF sources: %w", err)
	}
	system, err := systemFiles(ctx)
	if err != nil {
		return image, fmt.Errorf("list the tools for Cilium's image: %w", err)
	}
	image.Files = slices.Concat(image.Files, sources, system)
	return image, nil
}

func executable(path, source string) oci.File {
	return oci.File{Path: path, Source: source, Mode: 0o755}
}

// bpfSources are compiled by the agent whenever it starts.
func bpfSources(source string) (files []oci.File, err error) {
	err = filepath.WalkDir(filepath.Join(source, "bpf"), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		relative, err := filepath.Rel(source, path)
		files = append(files, oci.File{Path: filepath.Join("/var/lib/cilium", relative), Source: path, Mode: 0o644})
		return err
	})
	return files, err
}

// library matches a path in a line of ldd.
var library = regexp.MustCompile(`(/\S+) \(0x`)

// systemFiles returns the tools with their shared libraries.
func systemFiles(ctx context.Context) ([]oci.File, error) {
	libraries, err := filepath.Glob(iptablesExtensions)
	if err != nil {
		return nil, err
	}
	var files []oci.File
	linked := slices.Clone(libraries)
	for _, tool := range tools {
		binary, err := exec.LookPath(tool.program)
		if err != nil {
			return nil, err
		}
		linked = append(linked, binary)
		if tool.paths == nil {
			files = append(files, executable("/bin/"+tool.program, binary))
		}
		for _, path := range tool.paths {
			files = append(files, executable(path, binary))
		}
	}
	out, err := exec.CommandContext(ctx, "ldd", linked...).Output()
	if err != nil {
		return nil, fmt.Errorf("ldd: %w", err)
	}
	for _, match := range library.FindAllStringSubmatch(string(out), -1) {
		libraries = append(libraries, match[1])
	}
	slices.Sort(libraries)
	for _, path := range slices.Compact(libraries) {
		files = append(files, executable(path, path))
	}
	return files, nil
}
