package report

import (
	"io"
	"os"
	"regexp"
	"strings"

	"golang.org/x/term"
)

// terminalWidth returns the columns of the terminal that out is; 0 for any other writer.
func terminalWidth(out io.Writer) int {
	file, ok := out.(*os.File)
	if !ok {
		return 0
	}
	width, _, err := term.GetSize(int(file.Fd()))
	if err != nil {
		return 0
	}
	return width
}

var (
	colorCode = regexp.MustCompile(`\x1b\[[0-9;]*m`)
	// lastCommand matches a line that is a command, or ends with one after a colon.
	lastCommand = regexp.MustCompile(`^(.*?: )??((?:[A-Z_]+=\S+ )*(?:underlay|kubectl|helm|openstack) [a-z-].*[^.])$`)
	// wordOrCode matches a word, or words in backticks.
	wordOrCode = regexp.MustCompile("[^\\s`]*`[^`]{1,70}`\\S*|\\S+")
)

// fold breaks those lines of a text that are wider than width, which 0 does not limit. A command runs as it is printed.
func fold(lines string, width int) string {
	all := strings.Split(lines, "\n")
	for i, line := range all {
		if width > 0 && Length(line) > width {
			all[i] = foldLine(line, width)
		}
	}
	return strings.Join(all, "\n")
}

func foldLine(line string, width int) string {
	words := strings.TrimLeft(line, " ")
	indent := line[:len(line)-len(words)]
	match := lastCommand.FindStringSubmatch(colorCode.ReplaceAllString(words, ""))
	if match == nil || match[1] == errorLead {
		return flow(indent, len(indent)+2, wordOrCode.FindAllString(words, -1), width)
	}
	var parts []string
	if match[1] != "" {
		parts = append(parts, flow(indent, len(indent)+2, strings.Fields(match[1]), width))
		indent += "  "
	}
	return strings.Join(append(parts, commandLines(indent, match[2], width)...), "\n")
}

// flow sets words behind a lead in lines of room columns. Further lines are indented by hang, or as far as their word allows.
func flow(lead string, hang int, words []string, room int) string {
	if hang > room*2/3 {
		hang = 4
	}
	var b strings.Builder
	b.WriteString(lead)
	column, gap := Length(lead), ""
	for _, word := range words {
		length := Length(word)
		overflows := column+len(gap)+length > room
		fitsWithoutLead := column > 0 && length <= room
		if overflows && (gap != "" || fitsWithoutLead) {
			column, gap = max(0, min(hang, room-length)), ""
			b.WriteString("\n" + strings.Repeat(" ", column))
		}
		b.WriteString(gap + word)
		column, gap = column+len(gap)+length, " "
	}
	return b.String()
}
