package cleanup

import (
	"context"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"underlay/cli/report"
)

// isTerminal reports whether the input is interactive.
func isTerminal(in io.Reader) bool {
	file, ok := in.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// confirmed asks for confirmation, and reports whether the user typed "yes". It returns false if ctx is cancelled
// first.
func confirmed(ctx context.Context, in io.Reader, out io.Writer) bool {
	_, _ = fmt.Fprint(out, "\nContinue with these steps? Type yes: ")
	answers := make(chan string, 1)
	go func() {
		var answer string
		if _, err := fmt.Fscanln(io.LimitReader(in, 1<<10), &answer); err != nil {
			answer = ""
		}
		answers <- answer
	}()
	select {
	case <-ctx.Done():
		report.Line(out, "")
		return false
	case answer := <-answers:
		return answer == "yes"
	}
}
