package main

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-containerregistry/pkg/registry"

	"underlay/hack/oci"
)

// testRegistry is a registry on loopback that notes the tags it is given.
type testRegistry struct {
	address string
	mu      sync.Mutex
	tags    []string
}

// startRegistry starts one that denies each request whose path contains denied, unless that is "".
func startRegistry(t *testing.T, denied string) *testRegistry {
	t.Helper()
	t.Setenv("HOME", t.TempDir())
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	started := &testRegistry{}
	store := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if denied != "" && strings.Contains(r.URL.Path, denied) {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		repository, tag, isManifest := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v2/"), "/manifests/")
		if isManifest && r.Method == http.MethodPut && !strings.HasPrefix(tag, "sha256:") {
			started.mu.Lock()
			started.tags = append(started.tags, repository+":"+tag)
			started.mu.Unlock()
		}
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	started.address = server.Listener.Addr().String()
	return started
}

func (r *testRegistry) pushed() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.tags)
}

// builtRelease has the charts of the tree, and empty images for two architectures.
func builtRelease(t *testing.T, address string) *release {
	t.Helper()
	r := newRelease()
	r.version, r.registry, r.out = "v1.2.3", address+"/team", t.TempDir()
	for _, name := range []string{oci.ControllerName, oci.DriverName} {
		r.built[name] = []oci.Image{{Ref: r.ref(name), Architecture: "amd64"}, {Ref: r.ref(name), Architecture: "arm64"}}
	}
	if err := r.charts("../../charts"); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestPush_ImagesBeforeCharts(t *testing.T) {
	server := startRegistry(t, "")
	if err := builtRelease(t, server.address).push(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := []string{
		"team/" + oci.DriverName + ":v1.2.3", "team/" + oci.ControllerName + ":v1.2.3",
		"team/charts/" + driverChart + ":1.2.3", "team/charts/" + controllerChart + ":1.2.3",
	}
	if diff := cmp.Diff(want, server.pushed()); diff != "" {
		t.Errorf("tags (-want +got):\n%s", diff)
	}
}

// TestPublish_RegistryWithoutFolders: Docker Hub allows only ACCOUNT/NAME.
func TestPublish_RegistryWithoutFolders(t *testing.T) {
	server := startRegistry(t, "/team/charts/")
	r := builtRelease(t, server.address)
	if err := r.placeCharts(); err != nil {
		t.Fatal(err)
	}
	if err := r.push(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := []string{"team/" + driverChart + "-chart:1.2.3", "team/" + controllerChart + "-chart:1.2.3"}
	if diff := cmp.Diff(want, server.pushed()[2:]); diff != "" {
		t.Errorf("tags (-want +got):\n%s", diff)
	}
	if notes := r.installation(); !strings.Contains(notes, "/team/"+driverChart+"-chart --version 1.2.3") {
		t.Errorf("the notes name another place:%s", notes)
	}
}

func TestPush_NoChartWithoutItsImage(t *testing.T) {
	server := startRegistry(t, "/team/"+oci.ControllerName+"/")
	if err := builtRelease(t, server.address).push(t.Context()); err == nil {
		t.Error("a denied image is no error")
	}
	if diff := cmp.Diff([]string{"team/" + oci.DriverName + ":v1.2.3"}, server.pushed()); diff != "" {
		t.Errorf("tags (-want +got):\n%s", diff)
	}
}

func TestPublish_RefusedBeforeBuilding(t *testing.T) {
	t.Chdir("../..")
	for name, test := range map[string]struct{ registry, denied, tag, platform, want string }{
		"another tag":          {tag: "v0.1.1", platform: "linux/amd64", want: "the tag is v0.1.1, but the version is v0.1.0"},
		"no image":             {platform: "darwin/arm64", want: "add linux/amd64"},
		"no right to a chart":  {denied: "chart", platform: "linux/amd64", want: "docker login"},
		"the example registry": {registry: oci.ExampleRegistry, platform: "linux/amd64", want: "set REGISTRY"},
	} {
		t.Run(name, func(t *testing.T) {
			server := startRegistry(t, test.denied)
			r := newRelease()
			r.version, r.registry, r.publish = "v0.1.0", server.address+"/team", true
			r.out = filepath.Join(t.TempDir(), "dist")
			if test.registry != "" {
				r.registry = test.registry
			}
			if err := r.run(t.Context(), test.tag, []string{test.platform}); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want %q", err, test.want)
			}
			if _, err := os.Stat(r.out); err == nil || len(server.pushed()) > 0 {
				t.Errorf("it has begun to write, and pushed %q", server.pushed())
			}
		})
	}
}

// fakeGH notes its last call in $CALL. Like gh, it views and uploads to only a release that exists, and creates only
// one that does not.
const fakeGH = `#!/bin/sh
case $2 in
  view) [ "$EXISTS" = yes ]; exit ;;
  upload) [ "$EXISTS" = yes ] || exit 1 ;;
  create) [ "$EXISTS" != yes ] || exit 1 ;;
esac
echo "$*" >"$CALL"
`

func TestAttach(t *testing.T) {
	script, err := filepath.Abs("attach")
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		built, tag, exists string
		damaged            bool
		// want is the call of gh; "" is none, and a failure.
		want string
	}{
		"new": {
			built: "v1.2.3", tag: "v1.2.3",
			want: "release create v1.2.3 --verify-tag --title Underlay v1.2.3 --notes-file ./RELEASE_NOTES.md ./SHA256SUMS ./underlay-v1.2.3-linux-amd64.tar.gz",
		},
		"candidate": {
			built: "v1.2.3-rc.1", tag: "v1.2.3-rc.1",
			want: "release create v1.2.3-rc.1 --verify-tag --title Underlay v1.2.3-rc.1 --notes-file ./RELEASE_NOTES.md --prerelease ./SHA256SUMS ./underlay-v1.2.3-rc.1-linux-amd64.tar.gz",
		},
		"again":           {built: "v1.2.3", tag: "v1.2.3", exists: "yes", want: "release upload v1.2.3 --clobber ./SHA256SUMS ./underlay-v1.2.3-linux-amd64.tar.gz"},
		"another version": {built: "v1.2.2", tag: "v1.2.3"},
		"its candidate":   {built: "v1.2.3-rc.1", tag: "v1.2.3"},
		"damaged":         {built: "v1.2.3", tag: "v1.2.3", damaged: true},
		"no tag":          {built: "v1.2.3"},
	} {
		t.Run(name, func(t *testing.T) {
			r := release{out: t.TempDir()}
			archive := "underlay-" + test.built + "-linux-amd64.tar.gz"
			if err := r.archive(archive, "underlay", nil); err != nil {
				t.Fatal(err)
			}
			if err := r.checksums(); err != nil {
				t.Fatal(err)
			}
			files := map[string]string{"gh": fakeGH}
			if test.damaged {
				files[archive] = "half"
			}
			for name, content := range files {
				if err := os.WriteFile(filepath.Join(r.out, name), []byte(content), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			call := filepath.Join(t.TempDir(), "call")
			cmd := exec.CommandContext(t.Context(), script, test.tag, ".")
			cmd.Dir = r.out
			cmd.Env = []string{"PATH=" + r.out + ":" + os.Getenv("PATH"), "EXISTS=" + test.exists, "CALL=" + call}
			out, err := cmd.CombinedOutput()
			got, _ := os.ReadFile(call)
			if strings.TrimSpace(string(got)) != test.want || (err == nil) != (test.want != "") {
				t.Errorf("got %q, %v, %s; want %q", got, err, out, test.want)
			}
		})
	}
}
