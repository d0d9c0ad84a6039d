// Package app is the command line of underlay, with the flags and the wiring of each command. The work is in
// cli/commands and sandbox.
package app

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"underlay/cli/report"
	"underlay/internal/version"
)

// ExitError ends the program with an exit code.
type ExitError = report.ExitError

// Run executes a command line and returns the exit code: 0 for success, that of an ExitError, else
// 1, also for invalid arguments.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return RunAs(ctx, "underlay", args, stdout, stderr)
}

// RunAs is Run for the path by which the program was started. As kubectl-underlay it is a plugin of kubectl, and as
// kubectl_complete-underlay it completes that plugin's arguments.
func RunAs(ctx context.Context, program string, args []string, stdout, stderr io.Writer) int {
	root := NewRootCommand() //nolint:contextcheck // each subcommand takes the context from ExecuteContext below
	switch filepath.Base(program) {
	case "kubectl_complete-underlay":
		args, stderr = append([]string{cobra.ShellCompRequestCmd}, args...), io.Discard // kubectl would show it in the prompt
		fallthrough
	case "kubectl-underlay":
		root.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl underlay"}
		root.CompletionOptions.DisableDefaultCmd = true // that of kubectl serves
		usePluginInExamples(root)
	}
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	var exit *ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		if exit.Err != nil {
			report.PrintError(stderr, exit.Err)
		}
		return exit.Code
	default:
		report.PrintError(stderr, err)
		return 1
	}
}

// NewRootCommand returns the command with all subcommands.
func NewRootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "underlay",
		Short:         "Set up, diagnose, migrate and clean up Kubernetes clusters on OpenStack",
		Version:       version.Get(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.Flags().BoolP("version", "v", false, "version for underlay")
	// Overrides the flag that the controller manager's packages add to every command in the process.
	root.PersistentFlags().Bool("version", false, "")
	_ = root.PersistentFlags().MarkHidden("version") // the flag exists
	addTask(root, "Set up a cluster", NewConfigCommand(), NewNodeConfigCommand())
	addTask(root, "Troubleshoot a cluster", NewStatusCommand(), NewExplainCommand(), NewVerifyCommand(), NewPlanCommand())
	addTask(root, "Migrate or delete a cluster", NewMigrateCommand(), NewHandoverCommand(), NewCleanupCommand())
	addTask(root, "Try it without a cloud", NewDemoCommand(), NewSimulateCommand())
	root.AddCommand(newVersionCommand())
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages ", ".FlagUsagesWrapped 80 "))
	addCompletions(root)
	return root
}

// addTask adds commands that the help lists under one title.
func addTask(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, command := range commands {
		command.GroupID = title
	}
	root.AddCommand(commands...)
}

// usePluginInExamples makes the examples of a command and its subcommands call the kubectl plugin.
func usePluginInExamples(cmd *cobra.Command) {
	cmd.Example = strings.ReplaceAll(cmd.Example, " underlay ", " kubectl underlay ")
	for _, sub := range cmd.Commands() {
		usePluginInExamples(sub)
	}
}
