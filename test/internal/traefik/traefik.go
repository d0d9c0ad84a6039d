// Package traefik is the real Traefik for the nodes of a lab, as conda-forge builds it.
package traefik

import (
	"context"
	"debug/elf"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"underlay/hack/oci"
)

// version is that of examples/ingress/traefik.yaml.
const version = "3.7.1"

// Archive is the image in a folder.
func Archive(dir string) string { return filepath.Join(dir, "traefik.tar") }

// Lacks returns what this machine lacks for BuildImage.
func Lacks() []string {
	if _, err := exec.LookPath("micromamba"); err != nil {
		return []string{"micromamba, to install Traefik"}
	}
	return nil
}

// BuildImage makes the image in a folder, under the name of the official one. It needs the network once.
func BuildImage(ctx context.Context, dir string) error {
	binary, err := install(ctx)
	if err != nil {
		return fmt.Errorf("install Traefik: %w", err)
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

// install returns the program in the user's cache.
func install(ctx context.Context) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	prefix := filepath.Join(cache, "underlay", "traefik-"+version)
	binary := filepath.Join(prefix, "bin", "traefik")
	if _, err := os.Stat(binary); err == nil {
		return binary, nil
	}
	out, err := exec.CommandContext(ctx, "micromamba", "create", "--quiet", "--yes", "--prefix", prefix,
		"--override-channels", "--channel", "conda-forge", "traefik="+version).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return binary, nil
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
