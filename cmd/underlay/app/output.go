package app

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/fatih/color"
	"golang.org/x/term"

	"underlay/internal/text"
)

// page formats output: colored and wrapped on a terminal, plain elsewhere. Colors only repeat what
// the text says.
type page struct {
	text    strings.Builder
	colored bool
	width   int // of the text; 0 for unlimited
}

func newPage(out io.Writer) *page {
	p := &page{}
	file, ok := out.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return p
	}
	p.colored = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	if width, _, err := term.GetSize(int(file.Fd())); err == nil {
		p.width = min(width, 110)
	}
	return p
}

// styled is text that a page has made. Its only control characters are the page's own colors and line breaks.
type styled string

// line prints one line. An argument that is not styled cannot add a line or a control character to it. Write errors are
// ignored.
func line(out io.Writer, format string, args ...any) {
	shown := make([]any, len(args))
	for i, arg := range args {
		switch arg.(type) {
		case styled, int:
			shown[i] = arg
		default:
			shown[i] = text.Line(fmt.Sprint(arg))
		}
	}
	_, _ = fmt.Fprintf(out, format+"\n", shown...)
}

// printError prints the error that ends a command. Joined errors keep their lines.
func printError(out io.Writer, err error) {
	for one := range strings.SplitSeq("Error: "+err.Error(), "\n") {
		line(out, "%s", one)
	}
}

// paint returns one line of text in a color.
func (p *page) paint(s string, ink ...color.Attribute) styled {
	return p.tint(styled(text.Line(s)), ink...)
}

func (p *page) tint(s styled, ink ...color.Attribute) styled {
	if !p.colored || len(ink) == 0 {
		return s
	}
	c := color.New(ink...)
	c.EnableColor()
	return styled(c.Sprint(s))
}

// print prints a sentence, wrapped to the width of the page.
func (p *page) print(out io.Writer, format string, args ...any) {
	p.hang(out, "", fmt.Sprintf(format, args...))
}

// hang prints a text after a prefix, wrapped with a hanging indent.
func (p *page) hang(out io.Writer, lead, s string, ink ...color.Attribute) {
	line(out, "%s", p.tint(styled(p.wrap(lead, s)), ink...))
}

// wrap returns a text after a prefix, wrapped with a hanging indent, and without control characters of its own.
func (p *page) wrap(lead, s string) string {
	s = text.Line(s)
	if p.width == 0 {
		return lead + s
	}
	var b strings.Builder
	b.WriteString(lead)
	column, room := length(lead), p.width-1
	for i, word := range strings.Fields(s) {
		switch {
		case i == 0:
		case column+1+length(word) > room:
			b.WriteString("\n" + strings.Repeat(" ", length(lead)))
			column = length(lead)
		default:
			b.WriteString(" ")
			column++
		}
		b.WriteString(word)
		column += length(word)
	}
	return b.String()
}

// writeIndented writes indented JSON. Its strings are lines as the text output has them, since `jq -r` prints them too.
func writeIndented(out io.Writer, value any) error {
	var document bytes.Buffer
	encoder := json.NewEncoder(&document)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return fmt.Errorf("encode JSON: %w", err)
	}
	if _, err := out.Write(text.MapJSON(document.Bytes(), text.Line)); err != nil {
		return fmt.Errorf("write JSON: %w", err)
	}
	return nil
}
