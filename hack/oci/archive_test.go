package oci_test

import (
	"archive/tar"
	"bytes"
	"crypto/x509"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"underlay/hack/oci"
)

const ref = "registry.example.org/underlay/web:v1"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func binary(t *testing.T) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "web")
	check(t, os.WriteFile(name, []byte("program"), 0o600))
	return name
}

func archive(t *testing.T, images ...oci.Image) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "image.tar")
	check(t, oci.WriteFile(name, images...))
	return name
}

// loaded returns the image of an archive as docker load reads it.
func loaded(t *testing.T, archive string) v1.Image {
	t.Helper()
	tag, err := name.NewTag(ref)
	check(t, err)
	image, err := tarball.ImageFromPath(archive, &tag)
	check(t, err)
	return image
}

// contents returns the files of an image by path, and their modes and paths in order.
func contents(t *testing.T, image v1.Image) (map[string][]byte, []string) {
	t.Helper()
	files, listing := map[string][]byte{}, []string{}
	layer := mutate.Extract(image)
	defer layer.Close()
	for reader := tar.NewReader(layer); ; {
		header, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return files, listing
		}
		check(t, err)
		files[header.Name], err = io.ReadAll(reader)
		check(t, err)
		listing = append(listing, header.FileInfo().Mode().String()+" "+header.Name)
	}
}

func TestController(t *testing.T) {
	image := loaded(t, archive(t, oci.Controller(ref, binary(t), "arm64")))
	config, err := image.ConfigFile()
	check(t, err)
	want := v1.Config{User: "65532:65532", Cmd: []string{"/bin/openstack-cloud-controller-manager"}, Env: []string{oci.SearchPath}}
	if diff := cmp.Diff(want, config.Config); diff != "" || config.Platform().String() != "linux/arm64" {
		t.Errorf("configuration for %s (-want +got):\n%s", config.Platform(), diff)
	}
	files, listing := contents(t, image)
	if diff := cmp.Diff([]string{
		"drwxr-xr-x bin", "-rwxr-xr-x bin/openstack-cloud-controller-manager",
		"drwxr-xr-x etc", "drwxr-xr-x etc/ssl", "drwxr-xr-x etc/ssl/certs", "-rw-r--r-- etc/ssl/certs/ca-certificates.crt",
	}, listing); diff != "" {
		t.Errorf("files (-want +got):\n%s", diff)
	}
	if got := string(files["bin/openstack-cloud-controller-manager"]); got != "program" {
		t.Errorf("program: got %q", got)
	}
	authorities := files["etc/ssl/certs/ca-certificates.crt"]
	if n := bytes.Count(authorities, []byte("BEGIN CERTIFICATE")); n < 50 || !x509.NewCertPool().AppendCertsFromPEM(authorities) {
		t.Errorf("got %d certificate authorities", n)
	}
}

func TestWriteFile_DockerTag(t *testing.T) {
	file := archive(t, oci.Controller("registry.test:5000/web:v1", binary(t), "amd64"))
	manifest, err := tarball.LoadManifest(func() (io.ReadCloser, error) { return os.Open(file) })
	check(t, err)
	if diff := cmp.Diff([]string{"registry.test:5000/web:v1"}, manifest[0].RepoTags); diff != "" {
		t.Errorf("tags (-want +got):\n%s", diff)
	}
}

func TestWriteFile_Architectures(t *testing.T) {
	folder := t.TempDir()
	file := archive(t, oci.Controller(ref, binary(t), "amd64"), oci.Controller(ref, binary(t), "arm64"))
	check(t, exec.CommandContext(t.Context(), "tar", "-C", folder, "-xf", file).Run())
	top, err := layout.ImageIndexFromPath(folder)
	check(t, err)
	check(t, validate.Index(top))
	named, err := top.IndexManifest()
	check(t, err)
	if len(named.Manifests) != 1 || named.Manifests[0].Annotations["io.containerd.image.name"] != ref {
		t.Fatalf("got %+v, want one entry named %s", named.Manifests, ref)
	}
	index, err := top.ImageIndex(named.Manifests[0].Digest)
	check(t, err)
	platforms, err := index.IndexManifest()
	check(t, err)
	var got []string
	for _, manifest := range platforms.Manifests {
		got = append(got, manifest.Platform.String())
	}
	if diff := cmp.Diff([]string{"linux/amd64", "linux/arm64"}, got); diff != "" {
		t.Errorf("platforms (-want +got):\n%s", diff)
	}
	if _, err := os.Stat(filepath.Join(folder, "manifest.json")); err == nil {
		t.Error("there is a manifest.json, which would make Docker take one platform for all")
	}
}

func TestWriteFile_Reproducible(t *testing.T) {
	first, second := oci.Controller(ref, binary(t), "amd64"), oci.Controller(ref, binary(t), "amd64")
	second.Files[0], second.Files[1] = second.Files[1], second.Files[0]
	a, err := os.ReadFile(archive(t, first))
	check(t, err)
	b, err := os.ReadFile(archive(t, second))
	check(t, err)
	if !bytes.Equal(a, b) {
		t.Error("the same files give another archive")
	}
}

func TestWriteFile_FailureLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	err := oci.Controller(ref, filepath.Join(dir, "missing"), "amd64").WriteFile(filepath.Join(dir, "web.tar"))
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), ref) {
		t.Errorf("got %v, want the image and the missing file", err)
	}
	if left, _ := os.ReadDir(dir); len(left) != 0 {
		t.Errorf("left behind: %v", left)
	}
}

// TestNewTarget_Refused makes no request: it only parses.
func TestNewTarget_Refused(t *testing.T) {
	for ref, want := range map[string]string{
		oci.ControllerRef:             "set REGISTRY",
		"team/web:v1":                 "names no registry",
		"registry.test/Team/web:v1":   "is not the name of an image",
		"registry.test/team/web:v1+2": "is not the name of an image",
	} {
		if _, err := oci.NewTarget(ref, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", ref, err, want)
		}
	}
}

// TestLicensed builds a program, since the binary of a test names no modules.
func TestLicensed(t *testing.T) {
	program := filepath.Join(t.TempDir(), "program")
	check(t, exec.CommandContext(t.Context(), "go", "build", "-o", program, "underlay/hack/image").Run())
	image, err := oci.Licensed(t.Context(), oci.Controller(ref, program, "amd64"))
	check(t, err)
	root := t.TempDir()
	check(t, image.Unpack(root))
	for _, module := range []string{"underlay", "github.com/google/go-containerregistry"} {
		if text, err := os.ReadFile(filepath.Join(root, "usr/share/licenses", module, "LICENSE")); !bytes.Contains(text, []byte("Apache License")) {
			t.Errorf("%s: got %.40q, %v, want its licence", module, text, err)
		}
	}
}

func TestImage_NamesItsRepositoryOnGitHub(t *testing.T) {
	for ref, want := range map[string]string{"ghcr.io/team/underlay/web:v1": "https://github.com/team/underlay", "ghcr.io/team/web:v1": ""} {
		tag, err := name.NewTag(ref)
		check(t, err)
		image, err := tarball.ImageFromPath(archive(t, oci.Controller(ref, binary(t), "amd64")), &tag)
		check(t, err)
		config, err := image.ConfigFile()
		check(t, err)
		if got := config.Config.Labels["org.opencontainers.image.source"]; got != want {
			t.Errorf("%s: got the source %q, want %q", ref, got, want)
		}
	}
}
