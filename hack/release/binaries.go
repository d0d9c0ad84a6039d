package main

import (
	"context"
	_ "embed" // the README of the archives
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"underlay/sandbox/gocommand"
)

// archiveReadme is the README.md of the archives; VERSION stands for the version.
//
//go:embed README.archive.md
var archiveReadme string

// commandsFor are the commands of a platform. A Mac gets the operator's tool, and the
// controller manager for its demo.
func commandsFor(system string) []string {
	if system == "linux" {
		return []string{"underlay", "openstack-cloud-controller-manager", "cinder-csi-plugin"}
	}
	return []string{"underlay", "openstack-cloud-controller-manager"}
}

// binary is where a command was built.
func (r *release) binary(system, architecture, command string) string {
	return filepath.Join(r.work, system+"-"+architecture, command)
}

// compile builds commands for a platform.
func (r *release) compile(ctx context.Context, system, architecture string, commands ...string) error {
	args := append([]string{"build"}, r.build...)
	args = append(args, "-o", r.binary(system, architecture, "")+"/")
	for _, command := range commands {
		args = append(args, "./cmd/"+command)
	}
	build, clear := gocommand.New(ctx, []string{"CGO_ENABLED=0", "GOOS=" + system, "GOARCH=" + architecture}, args...)
	defer clear()
	build.Stderr = os.Stderr
	return build.Run()
}

// sourceFiles returns what the archives copy from the source tree. The paths stay, so that the manual's commands work
// in an unpacked archive.
func sourceFiles() ([]file, error) {
	rules, _ := filepath.Glob("manifests/examples/access-rules*.json") // the pattern is well-formed
	var files []file
	for _, name := range append(rules, "LICENSE", "manifests/examples/cloud.conf", "manifests/csi/storage-classes.yaml") {
		content, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		files = append(files, file{name: name, content: content, mode: 0o644})
	}
	return files, nil
}

// binaries builds the commands for a platform and archives them.
func (r *release) binaries(ctx context.Context, platform string, completions []file) error {
	system, architecture, _ := strings.Cut(platform, "/")
	if err := r.compile(ctx, system, architecture, commandsFor(system)...); err != nil {
		return err
	}
	name := fmt.Sprintf("underlay-%s-%s-%s", r.version, system, architecture)
	copied, err := sourceFiles()
	if err != nil {
		return err
	}
	files := append(slices.Concat(completions, copied),
		file{name: "README.md", content: []byte(strings.ReplaceAll(archiveReadme, "VERSION", r.version)), mode: 0o644},
		file{name: "kubectl-underlay", link: "underlay", mode: 0o755},
		file{name: "kubectl_complete-underlay", link: "underlay", mode: 0o755},
	)
	for _, command := range commandsFor(system) {
		content, err := os.ReadFile(r.binary(system, architecture, command))
		if err != nil {
			return err
		}
		files = append(files, file{name: command, content: content, mode: 0o755})
	}
	return r.archive(name+".tar.gz", name, files)
}

// completions has underlay write those for the shells, under the names by which these find them.
func (r *release) completions(ctx context.Context) ([]file, error) {
	if err := r.compile(ctx, runtime.GOOS, runtime.GOARCH, "underlay"); err != nil {
		return nil, err
	}
	var files []file
	for shell, name := range map[string]string{"bash": "underlay.bash", "zsh": "_underlay", "fish": "underlay.fish"} {
		text, err := exec.CommandContext(ctx, r.binary(runtime.GOOS, runtime.GOARCH, "underlay"), "completion", shell).Output()
		if err != nil {
			return nil, fmt.Errorf("underlay completion %s: %w", shell, err)
		}
		files = append(files, file{name: "completions/" + name, content: text, mode: 0o644})
	}
	return files, nil
}
