package help

import (
	"fmt"
	"strings"

	"underlay/internal/tool/report"
)

// row is a name with its description.
type row struct{ name, text string }

const (
	columnGap = "  "
	// minColumn is the least width of the names, so that a description on a line of its own stands right of its name.
	minColumn = 6
)

// table prints rows in two columns. A name that would take more than a third of the page gets a line of its own.
func (w writer) table(rows []row) {
	column := minColumn
	for _, r := range rows {
		if length := report.Length(r.name); length <= w.page.Width/3 {
			column = max(column, length)
		}
	}
	for _, r := range rows {
		if report.Length(r.name) > column {
			report.Line(w.out, "%s", indent+r.name)
			r.name = ""
		}
		w.page.Hang(w.out, fmt.Sprintf("%s%-*s%s", indent, column, r.name, columnGap), r.text)
	}
}

// description prints paragraphs of prose, of rows or of commands.
func (w writer) description(long string) {
	for i, paragraph := range strings.Split(strings.TrimSpace(long), "\n\n") {
		if i > 0 {
			report.Line(w.out, "")
		}
		lines := strings.Split(paragraph, "\n")
		for len(lines) > 0 {
			end := 1
			for end < len(lines) && isIndented(lines[end]) == isIndented(lines[0]) {
				end++
			}
			w.block(lines[:end])
			lines = lines[end:]
		}
	}
}

func isIndented(line string) bool { return depth(line) > 0 }

func depth(line string) int { return len(line) - len(strings.TrimLeft(line, " \t")) }

// block prints lines of which all or none are indented.
func (w writer) block(lines []string) {
	switch {
	case !isIndented(lines[0]):
		w.page.Hang(w.out, "", strings.Join(lines, " "))
	case strings.Contains(strings.TrimSpace(lines[0]), columnGap):
		w.table(parseRows(lines))
	default:
		for _, line := range lines {
			w.command(line)
		}
	}
}

// parseRows reads a table. A line that is indented further than the first continues its row.
func parseRows(lines []string) []row {
	var rows []row
	for _, line := range lines {
		if depth(line) > depth(lines[0]) {
			rows[len(rows)-1].text += " " + strings.TrimSpace(line)
			continue
		}
		name, description, _ := strings.Cut(strings.TrimSpace(line), columnGap)
		rows = append(rows, row{name, description})
	}
	return rows
}
