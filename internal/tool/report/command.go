package report

import (
	"io"
	"strings"

	"underlay/internal/text"
)

// Command prints a line for a shell after an indent, folded to the width of the page so that it runs as printed.
func (p *Page) Command(out io.Writer, indent string, command text.Command) {
	for _, part := range FoldCommand(string(command), p.Width-Length(indent)) {
		Line(out, "%s", indent+part)
	}
}

// FoldCommand breaks a command or a comment into lines that a shell reads as the same. An option stays with its value.
// Only a single word can make a line longer than width. A width of 0 is unlimited.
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
		hasValue := word[0] == '-' && i+1 < len(words) && words[i+1][0] != '-'
		if hasValue && Length(next+word+" "+words[i+1]) <= room {
			i++
			word += " " + words[i]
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
