package pinned

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Package is a package of conda-forge.
type Package struct{ Name, Version string }

// CanInstall reports whether this machine has micromamba, which Install needs.
func CanInstall() bool {
	_, err := exec.LookPath("micromamba")
	return err == nil
}

// Install returns the path of one of the package's programs. It installs the package unless the cache has it.
func (p Package) Install(ctx context.Context, program string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("install %s: %w", p.Name, err)
	}
	prefix := filepath.Join(cache, "underlay", p.Name+"-"+p.Version)
	binary := filepath.Join(prefix, "bin", program)
	if _, err := os.Stat(binary); err == nil {
		return binary, nil
	}
	out, err := exec.CommandContext(ctx, "micromamba", "create", "--quiet", "--yes", "--prefix", prefix,
		"--override-channels", "--channel", "conda-forge", p.Name+"="+p.Version).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("install %s: %w: %s", p.Name, err, out)
	}
	return binary, nil
}
