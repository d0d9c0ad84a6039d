package report

import (
	"os/exec"
	"strings"
	"testing"
)

func TestFold(t *testing.T) {
	for line, want := range map[string]string{
		"  it  fits":                                      "  it  fits",
		"  one two three four five six seven":             "  one two three four five six\n    seven",
		"\x1b[31mcolors take no room on a line\x1b[0m":    "\x1b[31mcolors take no room on a line\x1b[0m",
		"to go on, you run `underlay plan` again":         "to go on, you run\n  `underlay plan` again",
		"    at https://keystone.example.org/":            "    at\n https://keystone.example.org/",
		"check it with: underlay config check cloud.conf": "check it with:\n  underlay config check \\\n    cloud.conf",
		"Error: underlay handover needs a name of a kind": "Error: underlay handover needs\n  a name of a kind",
	} {
		if got := fold(line, 30); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func TestFold_CommandRunsAsPrinted(t *testing.T) {
	const command = `  helm upgrade release chart --set 'a text that is wider than the whole terminal' --reuse-values`
	words := func(line string) string {
		out, err := exec.CommandContext(t.Context(), "sh", "-c", `helm() { printf '%s\n' "$@"; }`+"\n"+line).CombinedOutput()
		if err != nil {
			t.Fatal(err, string(out))
		}
		return string(out)
	}
	if folded := fold(command, 30); !strings.Contains(folded, "\n") || words(folded) != words(command) {
		t.Errorf("got\n%s", folded)
	}
}

func TestCommandLines_KeepIndentAndPipe(t *testing.T) {
	for length := 1; length < 100; length++ {
		lines := commandLines("     ", "kubectl -n kube-system logs -l "+strings.Repeat("a", length)+" -c main --since=1h | grep -F web", 80)
		got := "\n" + strings.Join(lines, "\n")
		if strings.Count(got, "\n ") != len(lines) || !strings.HasSuffix(got, "| grep -F web") {
			t.Errorf("got%s", got)
		}
	}
}
