package app

import (
	"io"
	"strings"

	"github.com/fatih/color"

	"underlay/internal/text"
)

// cell is one field of a table. ink is its color on a terminal.
type cell struct {
	text string
	ink  []color.Attribute
	// untruncated is true for text that people copy. It is not shortened to fit a terminal.
	untruncated bool
}

// table is a table with a header. On a terminal, the widest columns are shortened to fit.
type table struct {
	head []string
	rows [][]cell
}

// maxCell bounds a cell, in bytes: every row is as wide as the widest.
const maxCell = 512

func (t *table) add(cells ...cell) {
	for i := range cells {
		cells[i].text = text.Fit(cells[i].text, maxCell)
	}
	t.rows = append(t.rows, cells)
}

// plain returns a cell without color.
func plain(text string) cell { return cell{text: text} }

const columnGap = "  "

func (t *table) write(out io.Writer, p *page) {
	widths := t.widths(p.width)
	var titles []cell
	for _, title := range t.head {
		titles = append(titles, cell{text: title, ink: []color.Attribute{color.Bold}})
	}
	for _, row := range append([][]cell{titles}, t.rows...) {
		var b strings.Builder
		for i, c := range row {
			text := shorten(c.text, widths[i])
			pad := strings.Repeat(" ", widths[i]-length(text))
			if i == len(row)-1 {
				pad = ""
			} else {
				pad += columnGap
			}
			b.WriteString(string(p.paint(text, c.ink...)) + pad)
		}
		line(out, "%s", styled(strings.TrimRight(b.String(), " ")))
	}
}

// widths returns the width of each column, and reduces the widest ones if the table is too wide.
func (t *table) widths(room int) []int {
	widths, whole := make([]int, len(t.head)), make([]bool, len(t.head))
	sum := len(columnGap) * (len(widths) - 1)
	for i, title := range t.head {
		widths[i] = length(title)
		for _, row := range t.rows {
			widths[i] = max(widths[i], length(row[i].text))
			whole[i] = whole[i] || row[i].untruncated
		}
		sum += widths[i]
	}
	for ; room > 0 && sum > room; sum-- {
		widest := -1
		for i := range widths {
			if !whole[i] && widths[i] > 8 && (widest < 0 || widths[i] > widths[widest]) {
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

func length(text string) int { return len([]rune(text)) }

// shorten removes the middle of a text, where names differ least.
func shorten(text string, width int) string {
	runes := []rune(text)
	if len(runes) <= width {
		return text
	}
	head := (width - 1) / 2
	return string(runes[:head]) + "…" + string(runes[len(runes)-(width-1-head):])
}
