// Command image builds the container images of the controller manager and the CSI driver, without a container engine,
// and writes them as archives or pushes them to a registry.
package main

import (
	"context"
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
	"underlay/internal/gocommand"
)

// job is what the command is asked to do.
type job struct {
	// refs has the full name of each image, by the name of its program.
	refs          map[string]string
	architectures []string
	sources, out  string
	push          bool
	insecure      bool
	// system is the root of the Linux that runs this, or "".
	system string
	// authorities are trusted beside the public ones.
	authorities []byte
	// compile builds a program into a file.
	compile func(ctx context.Context, program, architecture, binary string) error
	// license adds the licences of what was compiled.
	license  func(context.Context, oci.Image) (oci.Image, error)
	progress io.Writer
}

func main() {
	j := job{progress: os.Stdout, authorities: localAuthorities()}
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

// run finds out what would fail before it compiles, which takes minutes.
func (j *job) run(ctx context.Context) error {
	targets, err := j.targets()
	if err != nil {
		return err
	}
	packages, err := j.packages(ctx)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "underlay-image-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()
	for _, program := range slices.Sorted(maps.Keys(j.refs)) {
		var images []oci.Image
		for _, architecture := range j.architectures {
			j.printf("Building %s for linux/%s\n", program, architecture)
			binary := filepath.Join(work, program+"-"+architecture)
			if err := j.compile(ctx, program, architecture, binary); err != nil {
				return fmt.Errorf("build %s for %s: %w", program, architecture, err)
			}
			image := oci.Controller(j.refs[program], binary, architecture)
			if program == oci.DriverName {
				if image, err = packages[architecture].Driver(j.refs[program], binary); err != nil {
					return err
				}
			}
			if image, err = j.license(ctx, image); err != nil {
				return err
			}
			images = append(images, image.Trusting(j.authorities))
		}
		if err := j.deliver(ctx, program, targets[program], images); err != nil {
			return err
		}
	}
	return nil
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
			return nil, fmt.Errorf("%w\nLog in with docker login or podman login; for plain HTTP add IMAGE_FLAGS=-insecure", err)
		}
		targets[program] = target
	}
	return targets, nil
}

// packages returns those of the driver's image for each architecture, if that image is built.
func (j *job) packages(ctx context.Context) (map[string]*oci.Debian, error) {
	packages := map[string]*oci.Debian{}
	if _, wanted := j.refs[oci.DriverName]; !wanted {
		return packages, nil
	}
	for _, architecture := range j.architectures {
		j.printf("Fetching Debian's filesystem programs for %s\n", architecture)
		debian, err := oci.FetchDebian(ctx, j.sources, architecture)
		if err != nil && ctx.Err() == nil && j.sources == "" && j.system != "" && architecture == runtime.GOARCH {
			j.printf("Warning: %v\nTaking the filesystem programs of this machine instead\n", err)
			debian, err = oci.Installed(j.system, architecture)
		}
		if err != nil {
			return nil, fmt.Errorf("%w\nONLY=%s builds the other image alone", err, oci.ControllerName)
		}
		packages[architecture] = debian
	}
	return packages, nil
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
		j.printf("Wrote %s for linux/%s\n  %s\n", archive, strings.Join(j.architectures, " and linux/"), j.refs[program])
	}
	return err
}

func (j *job) printf(format string, args ...any) { _, _ = fmt.Fprintf(j.progress, format, args...) }

func compiler(ldflags string) func(ctx context.Context, program, architecture, binary string) error {
	return func(ctx context.Context, program, architecture, binary string) error {
		env := []string{"CGO_ENABLED=0", "GOOS=linux", "GOARCH=" + architecture}
		build, clear := gocommand.New(ctx, env, "build", "-ldflags", ldflags, "-o", binary, "./cmd/"+program)
		defer clear()
		build.Stderr = os.Stderr
		return build.Run()
	}
}
