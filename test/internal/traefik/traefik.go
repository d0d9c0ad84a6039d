// Package traefik is the real Traefik for the nodes of a lab, as conda-forge builds it.
package traefik

import (
	"context"
	"debug/elf"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"strings"

	"underlay/hack/oci"
	"underlay/test/internal/pinned"
)

// version is that of examples/ingress/traefik.yaml.
const version = "3.7.1"

// Archive is the image in a folder.
func Archive(dir string) string { return filepath.Join(dir, "traefik.tar") }

// Lacks returns what this machine lacks for BuildImage.
func Lacks() []string {
	if !pinned.CanInstall() {
		return []string{"micromamba, to install Traefik"}
	}
	return nil
}

// BuildImage makes the image in a folder, under the name of the official one. It needs the network once.
func BuildImage(ctx context.Context, dir string) error {
	binary, err := pinned.Package{Name: "traefik", Version: version}.Install(ctx, "traefik")
	if err != nil {
		return err
	}
	files := []oci.File{{Path: "/traefik", Source: binary, Mode: 0o755}}
	loader, err := loaderOf(binary)
	if err != nil {
		return fmt.Errorf("read %s: %w", binary, err)
	}
	if loader != "" {
		files = append(files, oci.File{Path: loader, Source: loader, Mode: 0o755})
	}
	return oci.Image{
		Ref: "docker.io/library/traefik:v" + version, Entrypoint: []string{"/traefik"}, Architecture: runtime.GOARCH, Files: files,
	}.WriteFile(Archive(dir))
}

// loaderOf returns the dynamic loader that a program needs, if any.
func loaderOf(binary string) (string, error) {
	file, err := elf.Open(binary)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	for _, segment := range file.Progs {
		if segment.Type == elf.PT_INTERP {
			path, err := io.ReadAll(segment.Open())
			return strings.TrimRight(string(path), "\x00"), err
		}
	}
	return "", nil
}
