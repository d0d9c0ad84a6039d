package report

import (
	"fmt"
	"io"
)

// Progress is a line that shows how much of a long read is done. The cursor stays at the start of the line, so other
// output replaces it. It is not safe for concurrent use.
type Progress struct {
	out          io.Writer
	label, shown string
}

// Progress starts such a line. Without a terminal it shows nothing.
func (p *Page) Progress(out io.Writer, label string) *Progress {
	if p.Width == 0 {
		out = io.Discard
	}
	progress := &Progress{out: out, label: label}
	progress.show(label + "...")
	return progress
}

// Set shows the share of the work that is done.
func (p *Progress) Set(done, total int) {
	p.show(fmt.Sprintf("%s: %d %%", p.label, 100*done/max(total, 1)))
}

// Clear removes the line.
func (p *Progress) Clear() { p.show("") }

func (p *Progress) show(line string) {
	if line != p.shown {
		_, _ = fmt.Fprintf(p.out, "%-*s\r", Length(p.shown), line)
		p.shown = line
	}
}
