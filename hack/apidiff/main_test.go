package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// edits are the packages of a small module, as released and as they are now. An empty text is no package.
var edits = []struct{ dir, released, current, want string }{
	{"internal/free", "func F() {}", "", ""},
	{"internal/here", "", "type T int", ""},
	{"internal/tool/here", "type T int", "", ""},
	{"internal/neutron", "type Port struct{ ID int }; type Ports int", "type Port struct{}", "Port.ID: removed"},
	{"pkg/added", "func F() {}", "func F() {}; func G() {}", ""},
	{"pkg/alias", alias, alias, ""},
	{"pkg/comparable", "type T struct{}", "type T struct{ s []int }", "T: old is comparable, new is not"},
	{"pkg/constant", "const C = 1", "const C = 2", "C: value changed from 1 to 2"},
	{"pkg/gone", "func F() {}", "", "package removed"},
	{"pkg/loadbalancer/internal/address", "func F() {}", "", ""},
	{"pkg/loadbalancer/plan", "func F() {}", "", "package removed"},
	{"pkg/loadbalancer", "func F() {}", "func G() {}", "F: removed"},
	{"pkg/method", "type I interface{}", "type I interface{ M() }", "I.M: added"},
	{"pkg/moved", `import "underlay/internal/tool/here"; var V here.T`, `import "underlay/internal/here"; var V here.T`, ""},
	{"pkg/volumes/node", `import "io"; var V io.Reader`, `import "io"; var V io.Writer`, "V: changed from io.Reader to io.Writer"},
	{"sandbox/kubernetes", `const KubernetesVersion, EtcdVersion = "1", "1"`, `const KubernetesVersion = "2"`, "EtcdVersion: removed"},
	{"sandbox/pace", "func F() {}", "func F(...int) {}", "F: changed from func() to func(...int)"},
}

const alias = `import "underlay/internal/neutron"; type Port = neutron.Port`

func TestCheck_NamesEachBreak(t *testing.T) {
	repository := releasedRepository(t)
	latest := checked()[len(checked())-1]
	latest.commit, latest.moved = "HEAD", nil
	if err := check(t.Context(), repository, latest); err != nil {
		t.Fatalf("unchanged tree: %v", err)
	}
	latest.moved = map[string]string{"internal/tool/here": "internal/here"}
	var want []string
	for _, edit := range edits {
		writePackage(t, filepath.Join(repository, edit.dir), edit.current)
		if edit.want != "" {
			want = append(want, "underlay/"+edit.dir+": "+edit.want)
		}
	}
	var out strings.Builder
	if code := report(&out, check(t.Context(), repository, latest), false); code != 1 {
		t.Errorf("got exit code %d, want 1", code)
	}
	got := strings.Split(strings.TrimSpace(out.String()), "\n  ")[1:]
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("changes (-want +got):\n%s\n%s", diff, &out)
	}
}

func TestCheck_WithoutHistory(t *testing.T) {
	for name, dir := range map[string]string{"shallow clone": releasedRepository(t), "unpacked archive": t.TempDir()} {
		err := check(t.Context(), dir, checked()[0])
		for inCI, want := range map[bool]int{false: 0, true: 1} {
			var out strings.Builder
			if got := report(&out, err, inCI); got != want || !strings.Contains(out.String(), "git fetch") {
				t.Errorf("%s, CI=%t: got exit code %d and %q, want %d and advice", name, inCI, got, &out, want)
			}
		}
	}
}

func releasedRepository(t *testing.T) string {
	t.Helper()
	repository := t.TempDir()
	for name, content := range map[string]string{"go.mod": "module underlay\n\ngo 1.26.0\n", "go.sum": ""} {
		if err := os.WriteFile(filepath.Join(repository, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, edit := range edits {
		writePackage(t, filepath.Join(repository, edit.dir), edit.released)
	}
	for _, args := range []string{
		"init",
		"add .",
		"-c user.name=nobody -c user.email=nobody@example.org commit --no-verify --no-gpg-sign --message Release",
	} {
		if _, err := output(t.Context(), repository, "git", strings.Fields(args)...); err != nil {
			t.Fatal(err)
		}
	}
	return repository
}

func writePackage(t *testing.T, dir, declarations string) {
	t.Helper()
	if declarations == "" {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		return
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	source := "package " + filepath.Base(dir) + "\n" + declarations
	if err := os.WriteFile(filepath.Join(dir, "source.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
}
