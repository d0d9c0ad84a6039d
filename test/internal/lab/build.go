//go:build linux

package lab

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"runtime"

	"underlay/hack/oci"
	"underlay/internal/version"
	"underlay/sandbox/gocommand"
	kube "underlay/sandbox/kubernetes"
)

// Build makes all that a lab runs, into dir. It needs the network for what is not
// in Go's caches yet, so it is done before a lab is enclosed. root is the top of
// the source tree.
func Build(ctx context.Context, dir, root string, progress func(kube.Progress)) (Options, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return Options{}, err
	}
	opts := Options{
		Dir: dir, Root: root,
		ControllerImage: filepath.Join(dir, "controller.tar"), ProbeImage: filepath.Join(dir, "probe.tar"),
	}
	if opts.Binaries, err = kube.Build(ctx, progress, Programs...); err != nil {
		return opts, err
	}
	controller, err := compile(ctx, root, dir, "./cmd/openstack-cloud-controller-manager")
	if err != nil {
		return opts, err
	}
	if err := oci.Controller(oci.ControllerRef, controller, runtime.GOARCH).WriteFile(opts.ControllerImage); err != nil {
		return opts, err
	}
	probe, err := compile(ctx, root, dir, "./test/internal/probe")
	if err != nil {
		return opts, err
	}
	return opts, oci.Image{
		Ref: ProbeRef, Entrypoint: []string{"/probe"}, Cmd: []string{"pause"}, Architecture: runtime.GOARCH,
		Files: []oci.File{{Path: "/probe", Source: probe, Mode: 0o755}},
	}.WriteFile(opts.ProbeImage)
}

// BuildTool makes the operator's tool, which Options.Tool then names.
func BuildTool(ctx context.Context, opts Options) error {
	_, err := compile(ctx, opts.Root, opts.Dir, "./cmd/underlay")
	return err
}

// Tool is the program that BuildTool has made.
func (o Options) Tool() string { return filepath.Join(o.Dir, "underlay") }

// compile builds a static binary of the source tree into dir, with the flags of a release.
func compile(ctx context.Context, root, dir, pkg string) (string, error) {
	out := filepath.Join(dir, filepath.Base(pkg))
	cmd, clear := gocommand.New(ctx, []string{"CGO_ENABLED=0"}, "build", "-ldflags=-s -w -X k8s.io/component-base/version.gitVersion="+version.Release, "-o", out, pkg)
	defer clear()
	cmd.Dir = root
	if text, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w: %s", pkg, err, bytes.TrimSpace(text))
	}
	return out, nil
}
