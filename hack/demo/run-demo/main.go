// Command run-demo is `underlay demo` without the tool's other commands, which the first route does not need.
// It builds them while the demo shows its stages.
package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"

	"underlay/cli/report"
	"underlay/cmd/underlay/democommand"
	"underlay/sandbox/demo"
)

func main() {
	end := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as nohup has it
		end = append(end, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), end...)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the demo stops cleanly though its reader is gone
	options := demo.Defaults()
	options.BuildTool = true
	command := democommand.New(options)
	command.SilenceUsage, command.SilenceErrors = true, true
	err := command.ExecuteContext(ctx)
	stop()
	exit, isExit := errors.AsType[*report.ExitError](err)
	alreadyShown := isExit && exit.Err == nil
	if err != nil && !alreadyShown {
		report.PrintError(os.Stderr, err)
	}
	os.Exit(report.ExitCode(err))
}
