package help_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"underlay/internal/tool/help"
	"underlay/internal/tool/report"
)

func newTool() *cobra.Command {
	repair := &cobra.Command{
		Use: "repair NAME", Short: "Repair what is broken, and say what was done", GroupID: "faults", Run: func(*cobra.Command, []string) {},
		Long: `Repairs
one object, and leaves all the others as they are:
  node     its route and its
           address pairs, but never its server
  service  its members

	underlay repair node-1 --wait 1m --context prod`,
		Example: "  underlay repair web \\\n    --wait 1s\n  underlay repair db",
	}
	repair.Flags().DurationP("wait", "w", time.Minute, "How long to wait.")
	repair.Flags().Bool("dry", false, "Change nothing.")
	repair.Flags().String("context", "", "The context.")
	repair.Flags().Bool("secret", false, "")
	repair.Flags().Lookup("secret").Hidden = true
	help.Section(repair.Flags(), "Cluster", "context")
	root := &cobra.Command{Use: "underlay", Short: "A tool"}
	root.CompletionOptions.DisableDefaultCmd = true
	root.AddGroup(&cobra.Group{ID: "faults", Title: "Mend faults"})
	root.AddCommand(repair)
	return root
}

func TestWrite_WrapsEachPart(t *testing.T) {
	var out bytes.Buffer
	help.Write(&out, &report.Page{Width: 40}, newTool().Commands()[0])
	want := `Repairs one object, and leaves all the
others as they are:
  node     its route and its address
           pairs, but never its server
  service  its members

  underlay repair node-1 --wait 1m \
    --context prod

Usage:
  underlay repair NAME [flags]

Examples:
  underlay repair web --wait 1s
  underlay repair db

Flags:
      --dry  Change nothing.
  -w, --wait duration
             How long to wait. (default
             1m0s)

Cluster:
      --context string
          The context.
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestInstall_GroupsAndPlugin(t *testing.T) {
	for args, want := range map[string]string{
		"--help":      "Mend faults:\n  repair       Repair what is broken, and say what was done\n\nOther commands:\n  help  ",
		"help repair": "Examples:\n  kubectl underlay repair web --wait 1s\n",
	} {
		var out bytes.Buffer
		root := newTool()
		root.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl underlay"}
		help.Install(root)
		root.SetOut(&out)
		root.SetArgs(strings.Fields(args))
		if err := root.Execute(); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%s: got %v and\n%s", args, err, &out)
		}
	}
}
