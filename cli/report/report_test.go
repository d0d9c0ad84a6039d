package report_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/fatih/color"

	"underlay/cli/report"
	"underlay/internal/testing/tooltest"
)

func TestOutput_TextStaysText(t *testing.T) {
	for name, write := range map[string]func(*bytes.Buffer, *report.Page){
		"line":     func(out *bytes.Buffer, _ *report.Page) { report.Line(out, "%v", errors.New(tooltest.Unruly)) },
		"painted":  func(out *bytes.Buffer, p *report.Page) { report.Line(out, "%s", p.Paint(tooltest.Unruly, color.Bold)) },
		"sentence": func(out *bytes.Buffer, p *report.Page) { p.Print(out, "Server %s", tooltest.Unruly) },
		"table": func(out *bytes.Buffer, p *report.Page) {
			names := report.Table{Head: []string{"NAME", "STATE"}}
			names.Add(report.Plain(tooltest.Unruly), report.Plain("up"))
			names.Write(out, p)
		},
		"JSON": func(out *bytes.Buffer, _ *report.Page) {
			var decoded map[string]string
			if err := errors.Join(report.WriteJSON(out, map[string]string{"name": tooltest.Unruly}), json.Unmarshal(out.Bytes(), &decoded)); err != nil {
				t.Fatal(err)
			}
			out.WriteString(decoded["name"])
		},
	} {
		for _, p := range []*report.Page{{}, {Colored: true}} {
			var out bytes.Buffer
			write(&out, p)
			tooltest.CheckOutput(t, name, out.String())
		}
	}
}

// A table gives up width where it has most, and keeps both ends of a name.
func TestTable_FitsWidth(t *testing.T) {
	rows := &report.Table{Head: []string{"SERVICE", "STATE"}}
	rows.Add(report.Plain("a-namespace-with-a-long-name/a-service-with-a-long-name-too"), report.Plain("ACTIVE"))
	var out bytes.Buffer
	rows.Write(&out, &report.Page{Width: 40})
	for _, row := range strings.Split(out.String(), "\n") {
		if report.Length(row) > 40 {
			t.Errorf("%d columns: %q", report.Length(row), row)
		}
	}
	if !strings.Contains(out.String(), "a-namespace-wi") || !strings.Contains(out.String(), "name-too  ACTIVE") {
		t.Errorf("got\n%s", out.String())
	}
}

// What people copy and what programs read is never shortened.
func TestTable_KeepsIDsWhole(t *testing.T) {
	const id = "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"
	rows := &report.Table{Head: []string{"CLUSTER ID", "NAME"}}
	rows.Add(report.Cell{Text: id, Untruncated: true}, report.Plain("production-of-the-northern-region"))
	for _, width := range []int{0, 60, 20} {
		var out bytes.Buffer
		rows.Write(&out, &report.Page{Width: width})
		if !strings.Contains(out.String(), id) || width == 0 && strings.Contains(out.String(), "…") {
			t.Errorf("width %d: got\n%s", width, out.String())
		}
	}
}

// A long line goes on below where its text began, within the width.
func TestOutput_HangingIndent(t *testing.T) {
	got := (&report.Page{Width: 30}).Wrap("  1. ", "delete load balancer kube_service_x with all its parts")
	want := "  1. delete load balancer\n     kube_service_x with all\n     its parts"
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// A shell reads the same words from a folded command.
func TestFoldCommand(t *testing.T) {
	words := func(lines ...string) string {
		out, err := exec.CommandContext(t.Context(), "sh", "-c", strings.Join(lines, "\n")).CombinedOutput()
		if err != nil {
			t.Fatalf("%q: %v: %s", lines, err, out)
		}
		return string(out)
	}
	for _, command := range []string{
		`printf '<%s>' --route destination=10.244.0.0/24,gateway=10.0.0.7 'two  spaces and '\''a quote'\''' -o a='b c' "d  e f" last | cat`,
		"# a long comment whose second line must not be run as a command",
	} {
		for _, width := range []int{10, 30, 50} {
			if lines := report.FoldCommand(command, width); len(lines) < 2 || words(lines...) != words(command) {
				t.Errorf("in %d columns: got %q", width, lines)
			}
		}
	}
}

func TestCommand_FoldsOnlyOnPageWithWidth(t *testing.T) {
	for width, want := range map[int]string{
		0:  "  underlay cleanup --orphans --context prod\n",
		32: "  underlay cleanup --orphans \\\n    --context prod\n",
	} {
		var out bytes.Buffer
		(&report.Page{Width: width}).Command(&out, "  ", "underlay cleanup --orphans --context prod")
		if out.String() != want {
			t.Errorf("width %d: got %q, want %q", width, &out, want)
		}
	}
}

func TestNarrowPage_WithoutTerminal(t *testing.T) {
	if p := report.NarrowPage(io.Discard); p.Width != report.NarrowWidth || p.Colored {
		t.Errorf("got %+v", p)
	}
}

func TestExitCode(t *testing.T) {
	cause := errors.New("first\nsecond")
	exit := fmt.Errorf("clean up: %w", &report.ExitError{Code: 2, Err: cause})
	for err, want := range map[error]int{nil: 0, cause: 1, exit: 2} {
		if got := report.ExitCode(err); got != want {
			t.Errorf("%v: got %d, want %d", err, got, want)
		}
	}
	var out bytes.Buffer
	report.PrintError(&out, exit)
	if !errors.Is(exit, cause) || out.String() != "Error: clean up: first\nsecond\n" {
		t.Errorf("got %q", &out)
	}
}
