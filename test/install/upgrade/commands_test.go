package upgrade_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	cli "underlay/cmd/underlay/app"
	"underlay/internal/testing/releases"
)

// TestConfigCheck_AsReleased compares the results for each cloud.conf in the tree of the latest release.
func TestConfigCheck_AsReleased(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "OS_") {
			t.Setenv(name, "")
		}
	}
	old := oldBuild(t, releases.Latest())
	var files []string
	for _, pattern := range []string{"manifests/examples/*.conf", "cmd/underlay/app/testdata/config/*.conf", "pkg/config/testdata/*.conf"} {
		found, err := filepath.Glob(filepath.Join(old.tree, filepath.FromSlash(pattern)))
		if err != nil || len(found) == 0 {
			t.Fatalf("%s: got %v (%v)", pattern, found, err)
		}
		files = append(files, found...)
	}
	for _, file := range files {
		sameAnswers(t, old, "config", "check", "--output=json", file)
		sameAnswers(t, old, "config", "check", "--output=json", "--strict", file)
	}
}

// sameAnswers runs a command of underlay in both builds: the exit code is the same, and the JSON has all keys that it had.
func sameAnswers(t *testing.T, old build, args ...string) {
	t.Helper()
	said, err := exec.CommandContext(t.Context(), old.program("underlay"), args...).Output()
	want := 0
	if failed := (*exec.ExitError)(nil); errors.As(err, &failed) {
		want = failed.ExitCode()
	} else if err != nil {
		t.Fatal(err)
	}
	var out, errs bytes.Buffer
	if got := cli.Run(t.Context(), args, &out, &errs); got != want {
		t.Errorf("underlay %s: got exit code %d, want %d as before:\n%s%s", strings.Join(args, " "), got, want, &out, &errs)
	}
	before, now := keys(t, said), keys(t, out.Bytes())
	if len(before) == 0 {
		t.Errorf("underlay %s: the release prints %q", strings.Join(args, " "), said)
	}
	for _, key := range before {
		if !slices.Contains(now, key) {
			t.Errorf("underlay %s: %s is gone from\n%s", strings.Join(args, " "), key, &out)
		}
	}
}

// keys are all paths to values in a JSON document, with the kind of value: ".services[].steps[] string".
func keys(t *testing.T, document []byte) []string {
	t.Helper()
	var value any
	if err := json.Unmarshal(document, &value); err != nil {
		t.Fatalf("%v: %s", err, document)
	}
	found := map[string]bool{}
	var walk func(path string, value any)
	walk = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for key, inner := range value {
				walk(path+"."+key, inner)
			}
		case []any:
			found[path+"[]"] = true
			for _, inner := range value {
				walk(path+"[]", inner)
			}
		case string:
			found[path+" string"] = true
		case float64:
			found[path+" number"] = true
		case bool:
			found[path+" bool"] = true
		default:
			found[path] = true
		}
	}
	walk("", value)
	var all []string
	for key := range found {
		all = append(all, key)
	}
	slices.Sort(all)
	return all
}
