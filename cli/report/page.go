// Package report is the output of the operator's tool: pages of text that fit the terminal, tables, JSON, commands to
// paste and exit codes. Nothing that it prints lets the text of others add a line or a control character.
package report

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/fatih/color"
	"golang.org/x/term"

	"underlay/internal/text"
)

// Page formats output: colored and wrapped on a terminal, plain elsewhere. Colors only repeat what
// the text says.
type Page struct {
	Colored bool
	Width   int // of the text; 0 for unlimited
}

// NarrowWidth is the most columns of output that is pasted into tickets and chats, also in a pipe.
const NarrowWidth = 80

// The colors of what is well, what fails, what needs a look and what matters less.
var (
	InkOK      = []color.Attribute{color.FgGreen}
	InkError   = []color.Attribute{color.FgRed}
	InkWarning = []color.Attribute{color.FgYellow}
	InkFaint   = []color.Attribute{color.Faint}
)

// NewPage returns the page for a writer: with the width and the colors of a terminal, if the writer is one.
func NewPage(out io.Writer) *Page {
	p := &Page{}
	file, ok := out.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return p
	}
	p.Colored = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	p.Width = min(terminalWidth(out), 110)
	return p
}

// Styled is text that a page has made. Its only control characters are the page's own colors and line breaks.
type Styled string

// Line prints one line, folded if it is wider than the terminal. An argument that is not Styled cannot add a line or a
// control character to it. Write errors are ignored.
func Line(out io.Writer, format string, args ...any) {
	(&Page{Width: terminalWidth(out)}).Line(out, format, args...)
}

// Line is the function Line with the width of the page.
func (p *Page) Line(out io.Writer, format string, args ...any) {
	shown := make([]any, len(args))
	for i, arg := range args {
		switch arg.(type) {
		case Styled, int:
			shown[i] = arg
		default:
			shown[i] = text.Line(fmt.Sprint(arg))
		}
	}
	_, _ = fmt.Fprintln(out, fold(fmt.Sprintf(format, shown...), p.Width))
}

const errorLead = "Error: "

// PrintError prints the error that ends a command. Joined errors keep their lines.
func PrintError(out io.Writer, err error) {
	for one := range strings.SplitSeq(errorLead+err.Error(), "\n") {
		Line(out, "%s", one)
	}
}

// Paint returns one line of text in a color.
func (p *Page) Paint(s string, ink ...color.Attribute) Styled {
	return p.Tint(Styled(text.Line(s)), ink...)
}

// Tint returns text that a page has made in a color.
func (p *Page) Tint(s Styled, ink ...color.Attribute) Styled {
	if !p.Colored || len(ink) == 0 {
		return s
	}
	c := color.New(ink...)
	c.EnableColor()
	return Styled(c.Sprint(s))
}

// Print prints a sentence, wrapped to the width of the page.
func (p *Page) Print(out io.Writer, format string, args ...any) {
	p.Hang(out, "", fmt.Sprintf(format, args...))
}

// Hang prints a text after a prefix, wrapped with a hanging indent.
func (p *Page) Hang(out io.Writer, lead, s string, ink ...color.Attribute) {
	Line(out, "%s", p.Tint(Styled(p.Wrap(lead, s)), ink...))
}

// Wrap returns a text after a prefix, wrapped with a hanging indent, and without control characters of its own.
func (p *Page) Wrap(lead, s string) string {
	s = text.Line(s)
	if p.Width == 0 {
		return lead + s
	}
	return flow(lead, Length(lead), strings.Fields(s), p.Width-1)
}

// NarrowPage returns a page of at most NarrowWidth columns, also without a terminal.
func NarrowPage(out io.Writer) *Page {
	p := NewPage(out)
	p.Width = min(cmp.Or(p.Width, NarrowWidth), NarrowWidth)
	return p
}
