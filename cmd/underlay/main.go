// Command underlay is the operator's tool: it shows what a cluster has in the cloud and what
// would change, cleans up after one that is gone, checks a cloud.conf and simulates an OpenStack.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"k8s.io/klog/v2/textlogger"

	cli "underlay/cmd/underlay/app"
	"underlay/internal/logging"
	"underlay/internal/smallfile"
)

func main() {
	logging.Install(textlogger.NewLogger(textlogger.NewConfig())) // for what libraries log
	end := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as nohup has it
		end = append(end, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), end...)
	// Work that has begun is finished though its reader, head or less, is gone.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	context.AfterFunc(ctx, func() {
		if smallfile.ReadsPipe() { // no context ends that wait, and commands read their files before they change anything
			os.Exit(1)
		}
	})
	code := cli.RunAs(ctx, os.Args[0], os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}
