package report_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"underlay/cli/report"
)

func TestScreen_OneLinePerStep(t *testing.T) {
	broken := errors.New("no such file\nlast words")
	got := told(t, func(s *report.Screen) {
		if err := s.Step("Kubernetes", func(say func(string)) (string, error) {
			say("compiling")
			return "ready in ~/.cache", nil
		}); err != nil {
			t.Error(err)
		}
		if err := s.Step("Control plane", func(func(string)) (string, error) { return "", broken }); !errors.Is(err, broken) {
			t.Errorf("got %v, want %v", err, broken)
		}
		s.Failure(broken)
	})
	want := `
 ✓ Kubernetes                ready in ~/.cache
 ✗ Control plane
 ✗ no such file
   last words
`
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("output (-want +got):\n%s", diff)
	}
}

func TestScreen_Terminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		s := report.NewTerminalScreen(&out, report.Page{Width: 30, Colored: true})
		_ = s.Step("Kubernetes", func(say func(string)) (string, error) {
			say("compiling a package with a long name")
			time.Sleep(450 * time.Millisecond)
			s.Line("meanwhile")
			return "ready", nil
		})
		s.Close()
		got := out.String()
		for _, want := range []string{"⠹", "⠸", "Kubernetes: compi…", "\r\033[Kmeanwhile\n", "\x1b[32m✓", "0.5s"} {
			if !strings.Contains(got, want) {
				t.Errorf("no %q in %q", want, got)
			}
		}
		if last := got[strings.LastIndex(got, "\r\033[K"):]; strings.Contains(last, "⠸") {
			t.Errorf("the moving line is left: %q", last)
		}
	})
}

func TestScreen_NoTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		s := report.NewScreen(&out, false)
		_ = s.Step("Kubernetes", func(say func(string)) (string, error) {
			say("compiling, 10 of 99 packages")
			time.Sleep(21 * time.Second)
			return "ready", nil
		})
		s.Close()
		if got := strings.Count(out.String(), "   … Kubernetes: compiling, 10 of 99 packages\n"); got != 2 {
			t.Errorf("got %d signs of life in 21 s, want 2:\n%s", got, out.String())
		}
		if strings.Contains(out.String(), "\033") {
			t.Errorf("control characters without a terminal: %q", out.String())
		}
	})
}

// told returns what a function prints without a terminal.
func told(t *testing.T, show func(s *report.Screen)) string {
	t.Helper()
	var out bytes.Buffer
	s := report.NewScreen(&out, true)
	show(s)
	s.Close()
	return "\n" + out.String()
}

func TestScreen_ProseFitsTerminal(t *testing.T) {
	var out bytes.Buffer
	s := report.NewTerminalScreen(&out, report.Page{Width: 30})
	s.Done("the load balancer serves all nodes")
	s.Quote("the first line of a log, which is long\nsecond")
	s.Line(s.Cut("b7dea9d0-04f4-4d1c-b640-df954e278a2e", 10))
	s.Close()
	want := " ✓ the load balancer serves\n   all nodes\n   │ the first line of a log,\n   which is long\n   │ second\nb7dea9d0-…54e278a2e\n"
	if got := strings.TrimSuffix(out.String(), "\r\033[K"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
