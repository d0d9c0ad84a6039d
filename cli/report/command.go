package report

import (
	"fmt"
	"io"
	"strings"

	"underlay/internal/text"
)

// Command prints a line for a shell after an indent, folded to the width of the page so that it runs as printed.
func (p *Page) Command(out io.Writer, indent string, command text.Command) {
	for _, line := range commandLines(indent, string(command), p.Width) {
		_, _ = fmt.Fprintln(out, text.Line(line)) // Line would fold a long word in quotes
	}
}

// commandLines folds a command behind an indent. A line whose one word is too long for that moves left if it then fits.
func commandLines(indent, command string, width int) []string {
	lines := FoldCommand(command, width-Length(indent))
	for i, line := range lines {
		lines[i] = indent + line
		word := strings.TrimLeft(line, " ")
		if spare := width - Length(word); spare > 0 && Length(lines[i]) > width {
			lines[i] = strings.Repeat(" ", spare) + word
		}
	}
	return lines
}

// FoldCommand breaks a command or a comment into lines that a shell reads as the same. An option stays with its value,
// and the end of a pipeline stays on one line if it fits. Only a single word can make a line longer than width. A width
// of 0 is unlimited.
func FoldCommand(command string, width int) []string {
	if width <= 0 || Length(command) <= width {
		return []string{command}
	}
	end, next, words := ` \`, "  ", text.Command(command).Words()
	if strings.HasPrefix(command, "#") {
		end, next, words = "", "# ", strings.Fields(command)
	}
	lines, room := []string{words[0]}, width-len(end)
	for i := 1; i < len(words); i++ {
		word := words[i]
		hasValue := word[0] == '-' && i+1 < len(words) && words[i+1][0] != '-' && words[i+1] != "|"
		if hasValue && Length(next+word+" "+words[i+1]) <= room {
			i++
			word += " " + words[i]
		}
		if rest := strings.Join(words[i:], " "); word == "|" && Length(next+rest) <= room {
			word, i = rest, len(words)
		}
		if last := &lines[len(lines)-1]; Length(*last+" "+word) <= room {
			*last += " " + word
		} else {
			*last += end
			lines = append(lines, next+word)
		}
	}
	return lines
}
