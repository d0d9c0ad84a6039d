// Package help prints the help of the operator's tool: commands by task, flags by section, and no line wider than the
// terminal.
package help

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fatih/color"
	"github.com/spf13/cobra"

	"underlay/internal/text"
	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
)

// indent stands before the rows of a section.
const indent = "  "

// Install has a root command and all below it print their help as Write does: as wide as the terminal, and in
// report.NarrowWidth columns without one.
func Install(root *cobra.Command) {
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		p := report.NewPage(cmd.OutOrStdout())
		p.Width = cmp.Or(p.Width, report.NarrowWidth)
		Write(cmd.OutOrStdout(), p, cmd)
	})
}

// Write prints the help of a command. Only a single word can make a line wider than the page.
//
// The paragraphs of Long are wrapped to fit. In Long, an indented line is a row of a table, with two spaces or more after
// its first column, or else a command. Example has commands, which are folded so that they run as printed.
func Write(out io.Writer, p *report.Page, cmd *cobra.Command) {
	w := writer{out: out, page: p}
	if name := cmd.Root().DisplayName(); name != cmd.Root().Name() {
		w.target.Program = name
	}
	w.description(cmp.Or(cmd.Long, cmd.Short))
	w.usage(cmd)
	w.examples(cmd.Example)
	for _, group := range append(slices.Clone(cmd.Groups()), ungrouped(cmd)) {
		w.section(group.Title, commandRows(cmd, group.ID))
	}
	w.flags(cmd)
	if cmd.HasAvailableSubCommands() {
		report.Line(out, "")
		p.Print(out, "%s COMMAND --help describes a command, with examples.", cmd.CommandPath())
	}
}

// writer prints the parts of a help.
type writer struct {
	out  io.Writer
	page *report.Page
	// target gives commands the name by which the user calls the tool.
	target connect.Options
}

func (w writer) title(title string) {
	report.Line(w.out, "")
	w.page.Hang(w.out, "", title+":", color.Bold)
}

func (w writer) usage(cmd *cobra.Command) {
	w.title("Usage")
	if cmd.HasAvailableSubCommands() {
		w.page.Hang(w.out, indent, cmd.CommandPath()+" [command]")
	} else {
		w.page.Hang(w.out, indent, cmd.UseLine())
	}
}

func (w writer) examples(examples string) {
	if examples == "" {
		return
	}
	w.title("Examples")
	for example := range strings.Lines(strings.ReplaceAll(examples, "\\\n", "")) {
		w.command(example)
	}
}

func (w writer) command(line string) {
	command := text.Command(strings.Join(text.Command(line).Words(), " "))
	w.page.Command(w.out, indent, w.target.Suggest(command))
}

// section prints a table under a title; nothing without rows.
func (w writer) section(title string, rows []row) {
	if len(rows) > 0 {
		w.title(title)
		w.table(rows)
	}
}

// ungrouped is the group of the subcommands that have none.
func ungrouped(cmd *cobra.Command) *cobra.Group {
	if len(cmd.Groups()) == 0 {
		return &cobra.Group{Title: "Commands"}
	}
	return &cobra.Group{Title: "Other commands"}
}

func commandRows(cmd *cobra.Command, groupID string) []row {
	var rows []row
	for _, sub := range cmd.Commands() {
		if sub.GroupID == groupID && (sub.IsAvailableCommand() || sub.Name() == "help") {
			rows = append(rows, row{fmt.Sprintf("%-*s", sub.NamePadding(), sub.Name()), sub.Short})
		}
	}
	return rows
}
