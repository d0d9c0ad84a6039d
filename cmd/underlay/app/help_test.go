package app

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"underlay/cli/report"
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
		for line := range strings.SplitSeq(piped, "\n") {
			// cobra writes the descriptions of the completion commands.
			if report.Length(line) > report.NarrowWidth && !strings.Contains(cmd.CommandPath(), "completion") {
				t.Errorf("%s: wider than %d columns: %s", cmd.CommandPath(), report.NarrowWidth, line)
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
	_, others, _ := strings.Cut(shown, "Additional Commands:")
	for _, cmd := range NewRootCommand().Commands() {
		row := "\n  " + cmd.Name() + " "
		if !strings.Contains(shown, row) || strings.Contains(others, row) != (cmd.Name() == "version") {
			t.Errorf("%s belongs to no task in\n%s", cmd.Name(), shown)
		}
	}
}

func TestHelp_ExamplesOfPlugin(t *testing.T) {
	var out strings.Builder
	RunAs(t.Context(), "kubectl-underlay", []string{"config", "check", "--help"}, &out, &out)
	if !strings.Contains(out.String(), "Examples:\n  kubectl underlay config check ") {
		t.Errorf("the examples do not call the plugin:\n%s", &out)
	}
}
