// Command image builds the container images of the controller manager and the CSI driver, without a container engine,
// and writes them as archives or pushes them to a registry.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"underlay/hack/oci"
	"underlay/sandbox/gocommand"
)

// job is what the command is asked to do.
type job struct {
	// refs has the full name of each image, by the name of its program.
	refs          map[string]string
	architectures []string
	sources, out  string
	// needsDriver makes it an error if the driver's image cannot be built for every architecture.
	needsDriver bool
	push        bool
	insecure    bool
	// system is the root of the Linux that runs this, or "".
	system string
	// authorities are trusted beside the public ones.
	authorities []byte
	// compile builds a program into a file.
	compile func(ctx context.Context, program, architecture, binary string) error
	// license adds the licences of what was compiled.
	license            func(context.Context, oci.Image) (oci.Image, error)
	progress, warnings io.Writer
}

func main() {
	j := job{progress: os.Stdout, warnings: os.Stderr, authorities: localAuthorities()}
	if runtime.GOOS == "linux" {
		j.system = "/"
	}
	controller := flag.String("controller", "", "The full name of the controller manager's image.")
	driver := flag.String("driver", "", "The full name of the CSI driver's image.")
	only := flag.String("only", "", "Build one image: "+oci.ControllerName+" or "+oci.DriverName+".")
	architectures := flag.String("arch", "", "The architectures, with commas. Default: this machine's on Linux; amd64,arm64 on other systems and with -push.")
	ldflags := flag.String("ldflags", "", "The -ldflags of go build.")
	flag.StringVar(&j.sources, "sources", "", "An apt sources.list for the driver's packages, such as one with a mirror. Default: Debian's own.")
	flag.StringVar(&j.out, "out", "bin", "The folder for the archives.")
	flag.BoolVar(&j.push, "push", false, "Push the images, with what docker login or podman login stored, and write no archives.")
	flag.BoolVar(&j.insecure, "insecure", false, "Allow a registry with plain HTTP.")
	flag.Parse()
	j.refs = map[string]string{oci.ControllerName: *controller, oci.DriverName: *driver}
	j.compile, j.license = compiler(*ldflags), oci.Licensed
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := j.choose(*only, *architectures)
	if err == nil {
		err = j.run(ctx)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

// localAuthorities returns the certificate authorities of this machine: that of a private cloud may be among them.
func localAuthorities() []byte {
	for _, file := range []string{oci.AuthoritiesPath, "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"} {
		if content, err := os.ReadFile(file); err == nil {
			return content
		}
	}
	return nil
}

// choose applies -only and -arch. The architecture of a Mac says nothing about the nodes, nor does that of a machine
// that pushes to a registry.
func (j *job) choose(only, architectures string) error {
	if only != "" {
		ref, known := j.refs[only]
		if !known {
			return fmt.Errorf("there is no image %s: ONLY is %s or %s", only, oci.ControllerName, oci.DriverName)
		}
		j.refs = map[string]string{only: ref}
	}
	j.needsDriver = only == oci.DriverName
	switch {
	case architectures != "":
		j.architectures = strings.Split(architectures, ",")
	case j.push, runtime.GOOS != "linux":
		j.architectures = []string{"amd64", "arm64"}
	default:
		j.architectures = []string{runtime.GOARCH}
	}
	return nil
}

// run finds out what would fail before it compiles, which takes minutes. It ends by naming what it could not build.
func (j *job) run(ctx context.Context) error {
	targets, err := j.targets()
	if err != nil {
		return err
	}
	packages, err := j.packages(ctx, targets[oci.DriverName])
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "underlay-image-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()
	architectures := map[string][]string{oci.ControllerName: j.architectures, oci.DriverName: slices.Sorted(maps.Keys(packages.Found))}
	for _, program := range slices.Sorted(maps.Keys(j.refs)) {
		var images []oci.Image
		for _, architecture := range architectures[program] {
			image, err := j.build(ctx, program, architecture, work, packages.Found[architecture])
			if err != nil {
				return err
			}
			images = append(images, image)
		}
		if len(images) == 0 {
			continue
		}
		if err := j.deliver(ctx, program, targets[program], images); err != nil {
			return err
		}
	}
	if !packages.Complete() {
		j.warn(packages.Advice(j.refs[oci.DriverName]))
	}
	return nil
}

// build compiles a program into the folder work, and returns its image. Only the driver needs packages.
func (j *job) build(ctx context.Context, program, architecture, work string, packages *oci.Debian) (image oci.Image, err error) {
	j.printf("Building %s for linux/%s\n", program, architecture)
	binary := filepath.Join(work, program+"-"+architecture)
	if err := j.compile(ctx, program, architecture, binary); err != nil {
		return image, fmt.Errorf("build %s for %s: %w", program, architecture, err)
	}
	image = oci.Controller(j.refs[program], binary, architecture)
	if program == oci.DriverName {
		if image, err = packages.Driver(j.refs[program], binary); err != nil {
			return image, err
		}
	}
	image, err = j.license(ctx, image)
	return image.Trusting(j.authorities), err
}

// targets returns where each image is pushed, if it is, after asking the registry whether it may.
func (j *job) targets() (map[string]oci.Target, error) {
	targets := map[string]oci.Target{}
	if !j.push {
		return targets, os.MkdirAll(j.out, 0o755)
	}
	for program, ref := range j.refs {
		target, err := oci.NewTarget(ref, j.insecure)
		if err != nil {
			return nil, err
		}
		if err := target.Check(); err != nil {
			return nil, fmt.Errorf("%w\n%s; for plain HTTP add IMAGE_FLAGS=-insecure", err, oci.LoginAdvice)
		}
		targets[program] = target
	}
	return targets, nil
}

// packages returns those of the driver's image, if that image is built.
func (j *job) packages(ctx context.Context, target oci.Target) (oci.DriverPackages, error) {
	ref, wanted := j.refs[oci.DriverName]
	if !wanted {
		return oci.DriverPackages{}, nil
	}
	j.printf("Fetching Debian's filesystem programs for %s\n", strings.Join(j.architectures, " and "))
	packages, err := oci.FetchDriverPackages(ctx, j.sources, j.architectures)
	if err != nil {
		return packages, err
	}
	if j.sources == "" && j.system != "" {
		j.useInstalled(packages)
	}
	if j.needsDriver && !packages.Complete() {
		return packages, errors.New(packages.Advice(ref))
	}
	if j.push {
		err = packages.KeepPublished(ctx, target)
	}
	return packages, err
}

// useInstalled takes this machine's programs if the packages for its architecture are missing.
func (j *job) useInstalled(packages oci.DriverPackages) {
	reason, missing := packages.Missing[runtime.GOARCH]
	if !missing {
		return
	}
	installed, err := oci.Installed(j.system, runtime.GOARCH)
	if err != nil {
		packages.Missing[runtime.GOARCH] = errors.Join(reason, err)
		return
	}
	j.warn(fmt.Sprintf("%v\nTaking the filesystem programs of this machine instead", reason))
	packages.Found[runtime.GOARCH] = installed
	delete(packages.Missing, runtime.GOARCH)
}

func (j *job) deliver(ctx context.Context, program string, target oci.Target, images []oci.Image) error {
	if j.push {
		j.printf("Pushing %s\n", j.refs[program])
		digest, err := target.Push(ctx, images...)
		if err == nil {
			j.printf("  %s\n", digest)
		}
		return err
	}
	archive := filepath.Join(j.out, program+".tar")
	err := oci.WriteFile(archive, images...)
	if err == nil {
		var platforms []string
		for _, image := range images {
			platforms = append(platforms, "linux/"+image.Architecture)
		}
		j.printf("Wrote %s for %s\n  %s\n", archive, strings.Join(platforms, " and "), j.refs[program])
	}
	return err
}

func (j *job) printf(format string, args ...any) { _, _ = fmt.Fprintf(j.progress, format, args...) }

func (j *job) warn(text string) { _, _ = fmt.Fprintln(j.warnings, "Warning:", text) }

func compiler(ldflags string) func(ctx context.Context, program, architecture, binary string) error {
	return func(ctx context.Context, program, architecture, binary string) error {
		env := []string{"CGO_ENABLED=0", "GOOS=linux", "GOARCH=" + architecture}
		build, clear := gocommand.New(ctx, env, "build", "-ldflags", ldflags, "-o", binary, "./cmd/"+program)
		defer clear()
		build.Stderr = os.Stderr
		return build.Run()
	}
}
