// Command controlplane builds the Kubernetes of the demo, where it is missing, and shows the progress.
// make test runs it before the tests, whose output is hidden.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	kube "underlay/sandbox/kubernetes"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	_, err := kube.BuildQuick(ctx, kube.LogProgress(os.Stderr), kube.DemoPrograms...)
	stop()
	if err != nil {
		_, _ = fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}
