// Command openstack-cloud-controller-manager runs the cloud controllers of a
// Kubernetes cluster on OpenStack: nodes, pod routes and load balancers.
package main

import (
	"os"

	genericapiserver "k8s.io/apiserver/pkg/server"
	"k8s.io/component-base/cli"
	_ "k8s.io/component-base/logs/json/register"          // --logging-format=json
	_ "k8s.io/component-base/metrics/prometheus/clientgo" // client metrics
	_ "k8s.io/component-base/metrics/prometheus/version"  // kubernetes_build_info

	ccm "underlay/cmd/openstack-cloud-controller-manager/app"
	"underlay/pkg/probe"
)

func main() {
	probe.RunIfAsked()
	os.Exit(cli.Run(ccm.NewCommand(genericapiserver.SetupSignalHandler())))
}
