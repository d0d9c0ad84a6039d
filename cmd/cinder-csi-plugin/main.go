// Command cinder-csi-plugin provides OpenStack Cinder volumes to Kubernetes through the Container Storage Interface.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"k8s.io/component-base/cli"
	_ "k8s.io/component-base/logs/json/register"         // --logging-format=json
	_ "k8s.io/component-base/metrics/prometheus/version" // kubernetes_build_info

	csi "underlay/cmd/cinder-csi-plugin/app"
	"underlay/pkg/probe"
)

func main() {
	probe.RunIfAsked()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	command := csi.NewCommand()
	command.SetContext(ctx)
	code := cli.Run(command)
	stop()
	os.Exit(code)
}
