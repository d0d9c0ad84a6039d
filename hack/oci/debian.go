package oci

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// debianSources name a release and not "stable": mkfs of a later one may make filesystems that an older kernel does
// not mount, and fsck of an earlier one does not know what a later mkfs made.
const debianSources = `deb [signed-by=` + debianKeys + `] http://deb.debian.org/debian bookworm main
deb [signed-by=` + debianKeys + `] http://deb.debian.org/debian-security bookworm-security main
`

const debianKeys = "/usr/share/keyrings/debian-archive-keyring.gpg"

// Debian holds the unpacked Debian packages that the driver's image needs for one architecture.
type Debian struct {
	// dir has their descriptions; it is "" for installed ones.
	architecture, dir string
	packages          trees
}

// DebianLacks lists what this machine lacks for FetchDebian, with that file of sources.
func DebianLacks(sourcesFile string) []string {
	var lacks []string
	for _, tool := range []string{"apt-get", "dpkg-deb"} {
		if _, err := exec.LookPath(tool); err != nil {
			lacks = append(lacks, "the program "+tool)
		}
	}
	if _, err := os.Stat(debianKeys); err != nil && sourcesFile == "" {
		lacks = append(lacks, "the package debian-archive-keyring")
	}
	return lacks
}

// FetchDebian downloads the packages into the user's cache, once a day, so that images get security updates.
// sourcesFile is an apt sources.list; "" is Debian's own archive. It installs nothing and needs no root.
func FetchDebian(ctx context.Context, sourcesFile, architecture string) (*Debian, error) {
	if lacks := DebianLacks(sourcesFile); len(lacks) > 0 {
		return nil, fmt.Errorf("%w: this needs %s", ErrUnavailable, strings.Join(lacks, " and "))
	}
	sources := []byte(debianSources)
	cache, err := os.UserCacheDir()
	if err == nil && sourcesFile != "" {
		sources, err = os.ReadFile(sourcesFile)
	}
	if err != nil {
		return nil, fmt.Errorf("fetch Debian packages: %w", err)
	}
	wanted := slices.Compact(append(slices.Sorted(maps.Values(DriverPrograms)), "base-files"))
	key := sha256.Sum256(fmt.Append(nil, sources, wanted))
	dir := filepath.Join(cache, "underlay", "debian", fmt.Sprintf("%s-%s-%x", time.Now().UTC().Format(time.DateOnly), architecture, key[:4]))
	if _, err := os.Stat(dir); err != nil {
		if err := fill(ctx, dir, sources, architecture, wanted); err != nil {
			return nil, fmt.Errorf("linux/%s: %w", architecture, err)
		}
	}
	packages, err := filepath.Glob(filepath.Join(dir, "trees", "*"))
	return &Debian{architecture: architecture, dir: dir, packages: packages}, err
}

// Installed returns the packages of the Linux system at root, in place of fetched ones. The error names a program of the
// driver that it lacks.
func Installed(root, architecture string) (*Debian, error) {
	system := trees{root}
	for _, name := range slices.Sorted(maps.Keys(DriverPrograms)) {
		if _, found := system.program(name); !found {
			return nil, fmt.Errorf("this machine has no %s, of the package %s", name, DriverPrograms[name])
		}
	}
	return &Debian{architecture: architecture, packages: system}, nil
}

// fill creates a folder of the cache, whole or not at all, and removes those that nobody can be using any more.
func fill(ctx context.Context, dir string, sources []byte, architecture string, wanted []string) error {
	cache := filepath.Dir(dir)
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return err
	}
	others, _ := filepath.Glob(filepath.Join(cache, "*")) // the pattern is well-formed
	for _, other := range others {
		if info, err := os.Stat(other); err == nil && time.Since(info.ModTime()) > 48*time.Hour {
			_ = os.RemoveAll(other)
		}
	}
	work, err := os.MkdirTemp(cache, "partial-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()
	for _, folder := range []string{"lists/partial", "archives/partial", "unpacked/controls", "unpacked/trees"} {
		if err := os.MkdirAll(filepath.Join(work, folder), 0o755); err != nil {
			return err
		}
	}
	if err := download(ctx, work, sources, architecture, wanted); err != nil {
		return err
	}
	if err := unpack(ctx, filepath.Join(work, "archives"), filepath.Join(work, "unpacked")); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(work, "unpacked"), dir); !os.IsExist(err) { // else another process was quicker
		return err
	}
	return nil
}

// download has apt-get fetch the packages and all that they depend on, with lists, state and cache of its own.
func download(ctx context.Context, dir string, sources []byte, architecture string, wanted []string) error {
	for name, content := range map[string][]byte{"sources.list": sources, "status": nil} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			return err
		}
	}
	options := []string{"--quiet=2", "--no-install-recommends", "--download-only", "--yes"}
	for _, setting := range []string{
		"APT::Architecture=" + architecture, "APT::Architectures=" + architecture, "APT::Sandbox::User=root",
		"APT::Update::Error-Mode=any", "Acquire::Languages=none", "Acquire::Retries=3",
		"Dir::State=" + dir, "Dir::State::status=" + filepath.Join(dir, "status"), "Dir::Cache=" + dir,
		"Dir::Etc::SourceList=" + filepath.Join(dir, "sources.list"), "Dir::Etc::SourceParts=/dev/null", "Dir::Etc::PreferencesParts=/dev/null",
	} {
		options = append(options, "--option", setting)
	}
	for _, command := range [][]string{{"update"}, append([]string{"install"}, wanted...)} {
		if _, err := run(ctx, "apt-get", slices.Concat(options, command)...); err != nil {
			return fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
	}
	return nil
}

// unpack writes the files of each package to trees/NAME, and its description to controls/NAME.
func unpack(ctx context.Context, archives, dir string) error {
	found, err := filepath.Glob(filepath.Join(archives, "*.deb"))
	if err != nil {
		return err
	}
	for _, archive := range found {
		name, _, _ := strings.Cut(filepath.Base(archive), "_")
		if _, err := run(ctx, "dpkg-deb", "--extract", archive, filepath.Join(dir, "trees", name)); err != nil {
			return err
		}
		control, err := run(ctx, "dpkg-deb", "--field", archive)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, "controls", name), control, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func run(ctx context.Context, name string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	var problems bytes.Buffer
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", name, err, bytes.TrimSpace(problems.Bytes()))
	}
	return out, nil
}
