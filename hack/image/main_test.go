package main

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"underlay/hack/oci"
	"underlay/hack/oci/debiantest"
	"underlay/internal/testing/skip"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newJob returns a job for a registry on loopback that wants a password, and what the job has compiled.
func newJob(t *testing.T, password string) (*job, *[]string) {
	t.Helper()
	images := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, given, _ := r.BasicAuth(); given != "right" {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		images.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	host, home := strings.TrimPrefix(server.URL, "http://"), t.TempDir()
	login := fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, host, base64.StdEncoding.EncodeToString([]byte("me:"+password)))
	check(t, os.WriteFile(filepath.Join(home, "config.json"), []byte(login), 0o600))
	for _, variable := range []string{"HOME", "DOCKER_CONFIG", "XDG_CACHE_HOME"} {
		t.Setenv(variable, home)
	}
	var compiled []string
	return &job{
		refs: map[string]string{oci.ControllerName: host + "/team/ccm:v1", oci.DriverName: host + "/team/csi:v1"},
		out:  filepath.Join(t.TempDir(), "bin"), progress: io.Discard, warnings: &strings.Builder{},
		compile: func(_ context.Context, program, architecture, binary string) error {
			compiled = append(compiled, program+" "+architecture)
			return os.WriteFile(binary, []byte(program+architecture), 0o600)
		},
		license: func(_ context.Context, image oci.Image) (oci.Image, error) { return image, nil }, // those are no Go programs
	}, &compiled
}

func pulled(t *testing.T, ref string) *remote.Descriptor {
	t.Helper()
	tag, err := name.NewTag(ref)
	check(t, err)
	found, err := remote.Get(tag, remote.WithAuth(&authn.Basic{Username: "me", Password: "right"}))
	check(t, err)
	return found
}

func TestPush_LocalAuthorities(t *testing.T) {
	j, _ := newJob(t, "right")
	j.push, j.insecure, j.authorities = true, true, []byte("the private cloud's authority")
	check(t, j.choose(oci.ControllerName, "amd64"))
	check(t, j.run(t.Context()))
	image, err := pulled(t, j.refs[oci.ControllerName]).Image()
	check(t, err)
	files, err := io.ReadAll(mutate.Extract(image))
	check(t, err)
	if !strings.Contains(string(files), "-----END CERTIFICATE-----\n"+string(j.authorities)) {
		t.Error("the image lacks the public authorities or the local ones")
	}
}

func TestPush_BothArchitectures(t *testing.T) {
	j, _ := newJob(t, "right")
	j.push = true
	check(t, j.choose(oci.ControllerName, ""))
	check(t, j.run(t.Context()))
	index, err := pulled(t, j.refs[oci.ControllerName]).ImageIndex()
	check(t, err)
	check(t, validate.Index(index))
	manifest, err := index.IndexManifest()
	check(t, err)
	var got []string
	for _, image := range manifest.Manifests {
		got = append(got, image.Platform.String())
	}
	if diff := cmp.Diff([]string{"linux/amd64", "linux/arm64"}, got); diff != "" {
		t.Errorf("platforms (-want +got):\n%s", diff)
	}
}

func TestPush_BothImages(t *testing.T) {
	j, _ := newJob(t, "right")
	j.push, j.sources = true, debiantest.Sources(t)
	check(t, j.choose("", runtime.GOARCH))
	check(t, j.run(t.Context()))
	for program, ref := range j.refs {
		image, err := pulled(t, ref).Image()
		check(t, err)
		check(t, validate.Image(image))
		if config, err := image.ConfigFile(); err != nil || config.Config.Cmd[0] != "/bin/"+program {
			t.Errorf("%s: got %+v, %v", ref, config, err)
		}
	}
}

func TestPush_RefusedBeforeCompiling(t *testing.T) {
	j, compiled := newJob(t, "wrong")
	j.push = true
	check(t, j.choose(oci.ControllerName, ""))
	if err := j.run(t.Context()); err == nil || !strings.Contains(err.Error(), "docker login") || len(*compiled) > 0 {
		t.Errorf("got %v after compiling %q", err, *compiled)
	}
}

// TestImage_WithoutApt: as on macOS.
func TestImage_WithoutApt(t *testing.T) {
	for only, warns := range map[string]bool{"": true, oci.ControllerName: false} {
		j, _ := newJob(t, "")
		t.Setenv("PATH", t.TempDir())
		check(t, j.choose(only, ""))
		check(t, j.run(t.Context()))
		if written, _ := os.ReadDir(j.out); len(written) != 1 || written[0].Name() != oci.ControllerName+".tar" {
			t.Errorf("ONLY=%s: got %v", only, written)
		}
		if got := fmt.Sprint(j.warnings); strings.Contains(got, "Containerfile.csi -t ") != warns {
			t.Errorf("ONLY=%s: got the warning %q", only, got)
		}
	}
}

func TestPush_WithoutApt(t *testing.T) {
	j, compiled := newJob(t, "right")
	t.Setenv("PATH", t.TempDir())
	j.push = true
	check(t, j.choose("", ""))
	check(t, j.run(t.Context()))
	pulled(t, j.refs[oci.ControllerName])
	if diff := cmp.Diff([]string{oci.ControllerName + " amd64", oci.ControllerName + " arm64"}, *compiled); diff != "" {
		t.Errorf("compiled (-want +got):\n%s", diff)
	}
	if got := fmt.Sprint(j.warnings); !strings.Contains(got, "not built for linux/amd64, linux/arm64") || strings.Count(got, "apt-get") != 1 {
		t.Errorf("got the warning %q", got)
	}
}

// TestPush_OneArchitectureMissing: the driver's image is pushed for the other one, but never over an existing tag.
func TestPush_OneArchitectureMissing(t *testing.T) {
	j, compiled := newJob(t, "right")
	j.push, j.sources = true, debiantest.Sources(t)
	check(t, j.choose("", ""))
	check(t, j.run(t.Context()))
	pulled(t, j.refs[oci.DriverName])
	if got := fmt.Sprint(j.warnings); len(*compiled) != 3 || !strings.Contains(got, "is not built for") {
		t.Errorf("compiled %q, with the warning %q", *compiled, got)
	}
	*compiled = nil
	check(t, j.run(t.Context()))
	if got := fmt.Sprint(j.warnings); len(*compiled) != 2 || !strings.Contains(got, "already has this tag") {
		t.Errorf("again: compiled %q, with the warning %q", *compiled, got)
	}
	*compiled = nil
	check(t, j.choose(oci.DriverName, ""))
	if err := j.run(t.Context()); err == nil || !strings.Contains(err.Error(), "is not built for") || len(*compiled) > 0 {
		t.Errorf("with ONLY: got %v after compiling %q", err, *compiled)
	}
}

func TestOnly_UnknownImage(t *testing.T) {
	j, _ := newJob(t, "")
	if err := j.choose("ccm", ""); err == nil || !strings.Contains(err.Error(), oci.DriverName) {
		t.Errorf("got %v, want the names", err)
	}
}

// TestDriver_InstalledPrograms: as on Fedora, or without a network.
func TestDriver_InstalledPrograms(t *testing.T) {
	j, _ := newJob(t, "right")
	t.Setenv("PATH", t.TempDir())
	skip.UnlessLinux(t, "the filesystem programs of the host")
	j.push, j.system = true, t.TempDir()
	check(t, j.choose(oci.DriverName, runtime.GOARCH))
	if err := j.run(t.Context()); err == nil || !strings.Contains(err.Error(), "no blkid, of the package util-linux") {
		t.Errorf("without the programs: got %v", err)
	}
	check(t, os.Mkdir(filepath.Join(j.system, "sbin"), 0o755))
	for program := range oci.DriverPrograms {
		check(t, os.WriteFile(filepath.Join(j.system, "sbin", program), []byte("#!/bin/sh\n# The installed "+program), 0o755))
	}
	check(t, j.run(t.Context()))
	image, err := pulled(t, j.refs[oci.DriverName]).Image()
	check(t, err)
	files, err := io.ReadAll(mutate.Extract(image))
	check(t, err)
	if !strings.Contains(string(files), "The installed mkfs.xfs") {
		t.Error("the image lacks the machine's mkfs.xfs")
	}
}
