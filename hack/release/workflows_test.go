package main

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func readTree(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// workflows returns the text of each by its name.
func workflows(t *testing.T) map[string]string {
	t.Helper()
	entries, err := os.ReadDir("../../.github/workflows")
	if err != nil || len(entries) == 0 {
		t.Fatalf("no workflows: %v", err)
	}
	all := map[string]string{}
	for _, entry := range entries {
		all[entry.Name()] = readTree(t, ".github/workflows/"+entry.Name())
	}
	return all
}

// TestWorkflows_NewestPatchOfGo: go.mod names the oldest patch, which lacks the security fixes since.
func TestWorkflows_NewestPatchOfGo(t *testing.T) {
	minor := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(readTree(t, "go.mod"))[1]
	newest := regexp.MustCompile(`go-version: ` + regexp.QuoteMeta(minor) + `\.x\b.*\n +check-latest: true`)
	for name, text := range workflows(t) {
		if len(newest.FindAllString(text, -1)) != strings.Count(text, "actions/setup-go") {
			t.Errorf("%s: want go-version: %s.x and check-latest: true", name, minor)
		}
	}
}

// TestWorkflows_TargetsExist: a workflow that runs only on a tag would show a missing one too late.
func TestWorkflows_TargetsExist(t *testing.T) {
	makefile := readTree(t, "Makefile")
	for name, text := range workflows(t) {
		calls := regexp.MustCompile(`run: .*\bmake ([a-z-]+)`).FindAllStringSubmatch(text, -1)
		if len(calls) == 0 {
			t.Errorf("%s does not call make", name)
		}
		for _, call := range calls {
			if !strings.Contains(makefile, "\n"+call[1]+":") {
				t.Errorf("%s: there is no make %s", name, call[1])
			}
		}
	}
}

// The owner of an action can move its tags.
func TestWorkflows_ActionsPinned(t *testing.T) {
	for name, text := range workflows(t) {
		for _, use := range regexp.MustCompile(`uses: \S+@(\S+)`).FindAllStringSubmatch(text, -1) {
			if len(use[1]) != 40 {
				t.Errorf("%s: want a commit in %q", name, use[0])
			}
		}
	}
}

func TestDependabot_EveryModuleAndTool(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "git", "-C", "../..", "ls-files", "go.mod", "*/go.mod").Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("list the modules: %q, %v", out, err)
	}
	settings := readTree(t, ".github/dependabot.yml")
	for _, module := range strings.Fields(string(out)) {
		if want := "gomod\n    directory: " + path.Dir("/"+module) + "\n"; !strings.Contains(settings, want) {
			t.Errorf("%s gets no updates", module)
		}
	}
	_, tools, _ := strings.Cut(readTree(t, "hack/tools/go.mod"), "tool (")
	tools, _, _ = strings.Cut(tools, ")")
	for _, tool := range strings.Fields(tools) {
		module, _, _ := strings.Cut(tool, "/cmd/")
		if !strings.Contains(settings, "dependency-name: "+module+"\n") {
			t.Errorf("%s gets no updates", tool)
		}
	}
}

// TestWorkflows_ReleaseIsComplete: without these arguments, a missing image would only be a warning in the log.
func TestWorkflows_ReleaseIsComplete(t *testing.T) {
	for name, want := range map[string]string{"release.yml": `make publish .* TAG=\S+ RELEASE_FLAGS=-trimpath`, "ci.yml": `make release .* RELEASE_FLAGS=-complete`} {
		if !regexp.MustCompile(want).MatchString(workflows(t)[name]) {
			t.Errorf("%s lacks %s", name, want)
		}
	}
}
