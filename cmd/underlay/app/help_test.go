package app

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"underlay/internal/tool/help"
	"underlay/internal/tool/report"
)

// allCommands returns the command tree with what cobra adds at the start.
func allCommands() []*cobra.Command {
	root := NewRootCommand()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	all := []*cobra.Command{root}
	for i := 0; i < len(all); i++ {
		all = append(all, all[i].Commands()...)
	}
	return all
}

func TestHelp_FitsWidth(t *testing.T) {
	for _, cmd := range allCommands() {
		_, piped := run(t, append(strings.Fields(cmd.CommandPath())[1:], "--help")...)
		texts := map[int]string{80: piped}
		for _, width := range []int{64, 110} {
			var out bytes.Buffer
			help.Write(&out, &report.Page{Width: width}, cmd)
			texts[width] = out.String()
		}
		for width, shown := range texts {
			for line := range strings.SplitSeq(shown, "\n") {
				if report.Length(line) > width {
					t.Errorf("%s: wider than %d columns: %s", cmd.CommandPath(), width, line)
				}
			}
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && !strings.Contains(piped, " --"+f.Name) {
				t.Errorf("%s: no --%s in\n%s", cmd.CommandPath(), f.Name, piped)
			}
		})
	}
}

func TestHelp_GroupsCommandsByTask(t *testing.T) {
	_, shown := run(t, "--help")
	_, others, _ := strings.Cut(shown, "Other commands:")
	for _, cmd := range NewRootCommand().Commands() {
		row := "\n  " + cmd.Name() + " "
		if !strings.Contains(shown, row) || strings.Contains(others, row) != (cmd.Name() == "version") {
			t.Errorf("%s belongs to no task in\n%s", cmd.Name(), shown)
		}
	}
}
