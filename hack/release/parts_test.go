package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/hack/oci"
	"underlay/hack/oci/debiantest"
	"underlay/internal/testing/skip"
)

// otherArchitecture is one for which debiantest has no packages.
var otherArchitecture = map[bool]string{true: "arm64", false: "amd64"}[runtime.GOARCH == "amd64"]

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wrapGo returns a folder with a go command that first runs a script, in which $go is the real command. It keeps the
// user's caches when a test changes HOME.
func wrapGo(t *testing.T, script string) string {
	t.Helper()
	program, err := exec.LookPath("go")
	check(t, err)
	bash, err := exec.LookPath("bash")
	check(t, err)
	dir := t.TempDir()
	text := fmt.Sprintf("#!%s\ngo=%q\nexport HOME=%q XDG_CACHE_HOME=%q\n%s\nexec \"$go\" \"$@\"\n", bash, program, os.Getenv("HOME"), os.Getenv("XDG_CACHE_HOME"), script)
	check(t, os.WriteFile(filepath.Join(dir, "go"), []byte(text), 0o700))
	return dir
}

// smallTree is a source tree with the real charts and manifests and with empty programs, and a registry to publish to.
type smallTree struct {
	registry *testRegistry
	warnings strings.Builder
}

// enterSmallTree makes one the working directory. Its programs are always compiled for this machine.
func enterSmallTree(t *testing.T, withApt bool) *smallTree {
	t.Helper()
	skip.Slow(t)
	dir := t.TempDir()
	for _, name := range []string{"charts", "manifests"} {
		check(t, os.CopyFS(filepath.Join(dir, name), os.DirFS(filepath.Join("../..", name))))
	}
	files := map[string]string{"go.mod": "module small\n", "LICENSE": "A licence\n", "CHANGELOG.md": changelog}
	for _, command := range commandsFor("linux") {
		files["cmd/"+command+"/main.go"] = "package main\n\nfunc main() {}\n"
	}
	for name, content := range files {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	t.Chdir(dir)
	path := wrapGo(t, "unset GOOS GOARCH")
	if withApt {
		path += ":" + os.Getenv("PATH")
	}
	t.Setenv("PATH", path)
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	return &smallTree{registry: startRegistry(t, "")}
}

func (s *smallTree) release() *release {
	r := newRelease()
	r.version, r.registry, r.out, r.publish = "v0.2.0", s.registry.address+"/team", "dist", true
	r.build, r.warnings = []string{"-buildvcs=false", "-ldflags=-s -w"}, &s.warnings
	return r
}

func (s *smallTree) wantPushed(t *testing.T, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, s.registry.pushed()); diff != "" {
		t.Errorf("tags (-want +got):\n%s", diff)
	}
}

const (
	controllerImageTag = "team/" + oci.ControllerName + ":v0.2.0"
	controllerChartTag = "team/charts/" + controllerChart + ":0.2.0"
	driverImageTag     = "team/" + oci.DriverName + ":v0.2.0"
	driverChartTag     = "team/charts/" + driverChart + ":0.2.0"
)

var hostPlatform = []string{"linux/" + runtime.GOARCH}

func TestPublish_WithoutApt(t *testing.T) {
	tree := enterSmallTree(t, false)
	check(t, tree.release().run(t.Context(), "", hostPlatform))
	tree.wantPushed(t, controllerImageTag, controllerChartTag)
	notes, err := os.ReadFile("dist/RELEASE_NOTES.md")
	check(t, err)
	for _, want := range []string{"apt-get", "docker build --platform " + hostPlatform[0], "/" + driverImageTag, "install charts/" + driverChart} {
		if !strings.Contains(tree.warnings.String(), want) || !strings.Contains(string(notes), want) {
			t.Errorf("want %q in the warning\n%s\nand in the notes\n%s", want, &tree.warnings, notes)
		}
	}
	if !strings.Contains(string(notes), "--install openstack-ccm") || strings.Contains(string(notes), "--install cinder-csi") {
		t.Errorf("want only the published chart in\n%s", notes)
	}
}

func TestRelease_WithoutApt(t *testing.T) {
	tree := enterSmallTree(t, false)
	r := tree.release()
	r.publish = false
	check(t, r.run(t.Context(), "", hostPlatform))
	ofDriver := slices.ContainsFunc(r.files, func(name string) bool { return strings.Contains(name, "cinder") })
	if ofDriver || !slices.Contains(r.files, controllerChart+"-0.2.0.tgz") || tree.warnings.Len() == 0 {
		t.Errorf("got %q and the warning %q", r.files, &tree.warnings)
	}
	tree.wantPushed(t)
}

func TestPublish_DriverRequired(t *testing.T) {
	for name, test := range map[string]struct {
		tag, only, want string
		complete        bool
	}{
		"tag":           {tag: "v0.2.0", want: "apt-get"},
		"complete":      {complete: true, want: "apt-get"},
		"only":          {only: oci.DriverName, want: "apt-get"},
		"unknown image": {only: "csi", want: "ONLY is"},
	} {
		t.Run(name, func(t *testing.T) {
			tree := enterSmallTree(t, false)
			r := tree.release()
			r.only, r.complete = test.only, test.complete
			if err := r.run(t.Context(), test.tag, hostPlatform); err == nil || !strings.Contains(err.Error(), test.want) || len(r.files) > 0 {
				t.Errorf("got %v after writing %q, want %q", err, r.files, test.want)
			}
			tree.wantPushed(t)
		})
	}
}

func TestPublish_Only(t *testing.T) {
	sources := debiantest.Sources(t)
	tree := enterSmallTree(t, true)
	for _, only := range []string{oci.DriverName, oci.ControllerName} {
		r := tree.release()
		r.only, r.sources = only, sources
		check(t, r.run(t.Context(), "", hostPlatform))
	}
	tree.wantPushed(t, driverImageTag, driverChartTag, controllerImageTag, controllerChartTag)
	if tree.warnings.Len() > 0 {
		t.Errorf("got the warning %s", &tree.warnings)
	}
}

// TestPublish_OneArchitectureMissing: the driver's image is pushed without its chart, but never over an existing tag.
func TestPublish_OneArchitectureMissing(t *testing.T) {
	sources := debiantest.Sources(t)
	tree := enterSmallTree(t, true)
	for _, want := range []struct {
		warning string
		drivers int
	}{{"not built for linux/" + otherArchitecture + ":", 1}, {"already has this tag", 0}} {
		r := tree.release()
		r.sources = sources
		check(t, r.run(t.Context(), "", []string{"linux/amd64", "linux/arm64"}))
		if !strings.Contains(tree.warnings.String(), want.warning) {
			t.Errorf("got the warning %q, want %q", &tree.warnings, want.warning)
		}
		if controllers, drivers := len(r.built[oci.ControllerName]), len(r.built[oci.DriverName]); controllers != 2 || drivers != want.drivers {
			t.Errorf("got %d and %d images, want 2 and %d", controllers, drivers, want.drivers)
		}
	}
	if got := tree.registry.pushed(); !slices.Contains(got, driverImageTag) || slices.Contains(got, driverChartTag) {
		t.Errorf("got %q", got)
	}
}

func TestPublish_CompilerErrorFails(t *testing.T) {
	tree := enterSmallTree(t, false)
	check(t, os.WriteFile("cmd/"+oci.ControllerName+"/main.go", []byte("package main\n"), 0o600))
	if err := tree.release().run(t.Context(), "", hostPlatform); err == nil {
		t.Error("got no error")
	}
	tree.wantPushed(t)
}

func TestArchive_AccessRulesAndClasses(t *testing.T) {
	t.Chdir("../..")
	files, err := sourceFiles()
	check(t, err)
	for _, want := range []string{"LICENSE", "manifests/examples/access-rules.json", "manifests/examples/access-rules-csi.json", "manifests/csi/storage-classes.yaml"} {
		if !slices.ContainsFunc(files, func(f file) bool { return f.name == want && len(f.content) > 0 }) {
			t.Errorf("the archive lacks %s", want)
		}
	}
}
