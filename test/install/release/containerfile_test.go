package release_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"underlay/hack/oci"
	"underlay/internal/testing/skip"
)

// TestContainerfiles builds both with buildah, and runs what they have. It pulls nothing: both base images are a
// Debian that it bootstraps, with this machine's Go and caches mounted. It is part of make test-release.
func TestContainerfiles(t *testing.T) {
	skip.Large(t)
	skip.Program(t, "buildah", "buildah", "buildah")
	skip.Program(t, "buildah", "mmdebstrap", "mmdebstrap")
	if os.Geteuid() != 0 {
		skip.Missing(t, "buildah", "needs root")
	}
	work := t.TempDir()
	tree := filepath.Join(work, "tree")
	run(t, "../../..", "bash", "-ec", `mkdir "$0"; git ls-files -z --cached --others --exclude-standard | xargs -0 cp --parents -t "$0"
		for name in cloud.conf clouds.yaml charts/cloud.conf; do echo secret >"$0/$name"; done`, tree)
	buildah := func(args ...string) string {
		t.Helper()
		storage := []string{"--storage-driver=vfs", "--root=" + filepath.Join(work, "storage"), "--runroot=" + filepath.Join(work, "run")}
		return strings.TrimSpace(run(t, tree, "buildah", append(storage, args...)...))
	}
	t.Setenv("BUILDAH_ISOLATION", "chroot")

	run(t, work, "mmdebstrap", "--quiet", "--variant=apt", "--include=make,ca-certificates", "bookworm", "base.tar", "http://deb.debian.org/debian")
	base := buildah("from", "scratch")
	buildah("add", base, filepath.Join(work, "base.tar"), "/")
	build := []string{"build", "--pull-never", "--build-arg=GO_IMAGE=localhost/base", "--build-arg=BASE_IMAGE=localhost/base"}
	for _, name := range []string{"GOROOT", "GOMODCACHE", "GOCACHE"} {
		folder := strings.TrimSpace(run(t, tree, "go", "env", name))
		build = append(build, "--volume="+folder+":"+folder)
		buildah("config", "--env="+name+"="+folder, base)
		if name == "GOROOT" {
			buildah("config", "--env="+oci.SearchPath+":"+folder+"/bin", base)
		}
	}
	buildah("commit", "--rm", base, "localhost/base")

	for program, file := range map[string]string{oci.ControllerName: "Containerfile", oci.DriverName: "Containerfile.csi"} {
		buildah(append(build, "-f", "manifests/image/"+file, "-t", "localhost/"+program, ".")...)
		container := buildah("from", "--quiet", "--pull-never", "localhost/"+program)
		if got := buildah("run", container, "/bin/"+program, "--version"); !strings.HasSuffix(got, " "+version) {
			t.Errorf("%s --version: got %q, want %s", program, got, version)
		}
		if program == oci.DriverName {
			for name := range oci.DriverPrograms {
				buildah("run", container, "sh", "-c", "command -v "+name)
			}
		}
	}

	// The ignore file holds for every build in the tree.
	if err := os.WriteFile(filepath.Join(work, "Containerfile"), []byte("FROM localhost/base\nCOPY . /src\nRUN ! find /src -name cloud.conf -o -name clouds.yaml | grep .\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	buildah("build", "--pull-never", "-f", filepath.Join(work, "Containerfile"), ".")
}
