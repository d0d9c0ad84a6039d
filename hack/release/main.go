// Command release writes to a folder what a release has: the binaries as archives,
// the container images, the Helm charts, the release notes and the checksums of all.
// With -publish it also pushes the images and the charts to a registry.
// Without Debian's packages it leaves out the CSI driver's image and chart, and says so.
// With -trimpath, the same commit gives the same bytes, with the same Go and the same packages of Debian.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"underlay/hack/oci"
	"underlay/internal/version"
)

// release is one version, on its way into a folder.
type release struct {
	// version is vMAJOR.MINOR.PATCH, with what follows in a version between releases.
	version string
	// registry is the part of the images' names that the version's user has to know.
	registry string
	// publish pushes the images and the charts to the registry, which with insecure may speak plain HTTP.
	publish, insecure bool
	// only is the one program that gets an image and a chart, or "" for both.
	only string
	// complete makes it an error if the driver's image cannot be built for every architecture.
	complete bool
	// packages are those of the driver's image.
	packages oci.DriverPackages
	// warnings gets the parts that the release lacks.
	warnings io.Writer
	// flat: the registry takes no folder of charts.
	flat bool
	// build are the arguments of go build.
	build []string
	// sources is an apt sources.list for the packages of Debian; "" is Debian's own.
	sources string
	// out gets the files, and work what they are made of.
	out, work string
	// made is when the commit was, the time of every file.
	made time.Time
	// files are what out has got, by name.
	files []string
	// built has each image for all architectures, and packaged has the charts, both by name.
	built    map[string][]oci.Image
	packaged map[string]oci.Chart
}

func newRelease() *release {
	return &release{warnings: os.Stderr, built: map[string][]oci.Image{}, packaged: map[string]oci.Chart{}}
}

// imageArchitectures are those of the platforms for which there are images.
func imageArchitectures(platforms []string) []string {
	return slices.DeleteFunc([]string{"amd64", "arm64"}, func(a string) bool { return !slices.Contains(platforms, "linux/"+a) })
}

func main() {
	r := newRelease()
	flag.StringVar(&r.version, "version", version.Release, "The version, as vMAJOR.MINOR.PATCH.")
	flag.StringVar(&r.registry, "registry", oci.ExampleRegistry, "Where the images will be, for their names and for the charts.")
	flag.BoolVar(&r.publish, "publish", false, "Push the images and the charts, with what docker login or podman login stored.")
	flag.BoolVar(&r.insecure, "insecure", false, "Allow a registry with plain HTTP.")
	tag := flag.String("tag", "", "The git tag that is being released, which must be the version.")
	flag.StringVar(&r.out, "out", "dist", "The folder to write to.")
	ldflags := flag.String("ldflags", "", "The -ldflags of go build.")
	flag.StringVar(&r.sources, "sources", "", "An apt sources.list for the packages of the images, such as one with a mirror or a snapshot. Default: Debian's own.")
	platforms := flag.String("platforms", "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64", "For what to build, as OS/ARCHITECTURE.")
	flag.StringVar(&r.only, "only", "", "Release one image and its chart: "+oci.ControllerName+" or "+oci.DriverName+".")
	flag.BoolVar(&r.complete, "complete", false, "Fail if the CSI driver's image cannot be built. -tag implies this.")
	trimpath := flag.Bool("trimpath", false, "Leave this machine's paths out of the binaries, to make them reproducible. This compiles all packages again.")
	flag.Parse()
	// The name of a git repository may have capitals, and that of an image may not.
	r.registry = strings.ToLower(strings.TrimSuffix(r.registry, "/"))
	// Unless asked to, add no flag that changes the compiled packages: make build and make push share them.
	r.build = []string{"-buildvcs=false", "-ldflags", *ldflags}
	if *trimpath {
		r.build = append(r.build, "-trimpath")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := r.run(ctx, *tag, strings.Split(*platforms, ","))
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

// run writes the release and, if asked to, publishes it. It ends by naming what it could not build.
func (r *release) run(ctx context.Context, tag string, platforms []string) error {
	notes, err := r.prepare(ctx, tag, imageArchitectures(platforms))
	if err != nil {
		return err
	}
	if r.work, err = os.MkdirTemp("", "underlay-release-"); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(r.work) }()
	if err := r.write(ctx, platforms, notes); err != nil {
		return err
	}
	if r.publish {
		if err := r.push(ctx); err != nil {
			return err
		}
	}
	if !r.packages.Complete() {
		_, _ = fmt.Fprintln(r.warnings, "Warning:", r.missingParts())
	}
	return nil
}

// prepare finds what would stop the release, before the minutes of compiling, and returns the release notes.
func (r *release) prepare(ctx context.Context, tag string, architectures []string) (string, error) {
	if err := errors.Join(r.checkTag(tag), r.checkOnly()); err != nil {
		return "", err
	}
	notes, err := notesOf("CHANGELOG.md", r.version)
	if err != nil {
		return "", err
	}
	if r.publish {
		if err := r.checkPublishable(architectures); err != nil {
			return "", err
		}
	}
	needsDriver := r.complete || tag != "" || r.only == oci.DriverName
	if err := r.fetchPackages(ctx, architectures, needsDriver); err != nil {
		return "", err
	}
	if r.publish {
		notes += r.installation()
	}
	if !r.packages.Complete() {
		notes += "\n### Missing from this release\n\n```\n" + r.missingParts() + "\n```\n"
	}
	return notes, nil
}

// write builds the files of the release.
func (r *release) write(ctx context.Context, platforms []string, notes string) error {
	if err := errors.Join(os.MkdirAll(r.out, 0o755), removeReleased(r.out)); err != nil {
		return err
	}
	r.made = commitTime(ctx)
	fmt.Fprintln(os.Stderr, "Building", r.version+"; the first time, each platform takes minutes")
	completions, err := r.completions(ctx)
	if err != nil {
		return fmt.Errorf("write the completions: %w", err)
	}
	for _, platform := range platforms {
		fmt.Fprintln(os.Stderr, "Building for", platform)
		if err := r.binaries(ctx, platform, completions); err != nil {
			return fmt.Errorf("build for %s: %w", platform, err)
		}
	}
	if err := r.images(ctx, imageArchitectures(platforms)); err != nil {
		return err
	}
	if err := r.charts("charts"); err != nil {
		return fmt.Errorf("package the charts: %w", err)
	}
	if r.registry == oci.ExampleRegistry {
		fmt.Fprintln(os.Stderr, "Note: without REGISTRY, the images and charts name an example registry.")
	}
	if err := os.WriteFile(filepath.Join(r.out, "RELEASE_NOTES.md"), []byte(notes), 0o644); err != nil {
		return err
	}
	r.wrote("RELEASE_NOTES.md")
	return r.checksums()
}

// wrote notes a file of the release, and says that it is there.
func (r *release) wrote(name string) {
	r.files = append(r.files, name)
	_, _ = fmt.Fprintln(os.Stdout, filepath.Join(r.out, name))
}

// commitTime is the time of the commit, or the one that SOURCE_DATE_EPOCH gives.
func commitTime(ctx context.Context) time.Time {
	text := os.Getenv("SOURCE_DATE_EPOCH")
	if text == "" {
		out, _ := exec.CommandContext(ctx, "git", "log", "-1", "--format=%ct").Output() // a tree without git has none
		text = strings.TrimSpace(string(out))
	}
	seconds, _ := strconv.ParseInt(text, 10, 64)
	return time.Unix(seconds, 0).UTC()
}
