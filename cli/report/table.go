package report

import (
	"io"
	"strings"
	"unicode/utf8"

	"github.com/fatih/color"

	"underlay/internal/text"
)

// Cell is one field of a table. Ink is its color on a terminal.
type Cell struct {
	Text string
	Ink  []color.Attribute
	// Untruncated is true for text that people copy. It is not shortened to fit a terminal.
	Untruncated bool
}

// Table is a table with a header. On a terminal, the widest columns are shortened to fit.
type Table struct {
	Head []string
	rows [][]Cell
}

// maxCell bounds a cell, in bytes: every row is as wide as the widest.
const maxCell = 512

// Add appends a row, which has a cell for each title.
func (t *Table) Add(cells ...Cell) {
	for i := range cells {
		cells[i].Text = text.Fit(cells[i].Text, maxCell)
	}
	t.rows = append(t.rows, cells)
}

// Plain returns a cell without color.
func Plain(text string) Cell { return Cell{Text: text} }

const columnGap = "  "

// Write prints the titles and the rows.
func (t *Table) Write(out io.Writer, p *Page) {
	widths := t.widths(p.Width)
	var titles []Cell
	for _, title := range t.Head {
		titles = append(titles, Cell{Text: title, Ink: []color.Attribute{color.Bold}})
	}
	for _, row := range append([][]Cell{titles}, t.rows...) {
		var b strings.Builder
		for i, c := range row {
			text := Shorten(c.Text, widths[i])
			pad := strings.Repeat(" ", widths[i]-Length(text))
			if i == len(row)-1 {
				pad = ""
			} else {
				pad += columnGap
			}
			b.WriteString(string(p.Paint(text, c.Ink...)) + pad)
		}
		Line(out, "%s", Styled(strings.TrimRight(b.String(), " ")))
	}
}

// widths returns the width of each column, and reduces the widest ones if the table is too wide.
func (t *Table) widths(room int) []int {
	widths, whole := make([]int, len(t.Head)), make([]bool, len(t.Head))
	sum := len(columnGap) * (len(widths) - 1)
	for i, title := range t.Head {
		widths[i] = Length(title)
		for _, row := range t.rows {
			widths[i] = max(widths[i], Length(row[i].Text))
			whole[i] = whole[i] || row[i].Untruncated
		}
		sum += widths[i]
	}
	for ; room > 0 && sum > room; sum-- {
		widest := -1
		for i := range widths {
			canShrink := !whole[i] && widths[i] > 8
			if canShrink && (widest < 0 || widths[i] > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	return widths
}

// Length returns the number of characters of a text, without those that color it.
func Length(text string) int {
	if strings.Contains(text, "\x1b") {
		text = colorCode.ReplaceAllString(text, "")
	}
	return utf8.RuneCountInString(text)
}

// Shorten removes the middle of a text, where names differ least.
func Shorten(text string, width int) string {
	runes := []rune(text)
	if len(runes) <= width {
		return text
	}
	head := (width - 1) / 2
	return string(runes[:head]) + "…" + string(runes[len(runes)-(width-1-head):])
}
