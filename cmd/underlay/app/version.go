package app

import (
	"github.com/spf13/cobra"

	"underlay/cli/report"
)

// newVersionCommand returns `underlay version`, which prints what --version does.
func newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the CLI version",
		Args:  cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			report.Line(cmd.OutOrStdout(), "%s version %s", cmd.Root().DisplayName(), cmd.Root().Version)
		},
	}
}
