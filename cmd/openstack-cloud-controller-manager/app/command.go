// Package app is the command line of openstack-cloud-controller-manager: the framework's flags with
// defaults for OpenStack, additional flags, and a clean stop that releases the leader lease at
// once.
package app

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	utilversion "k8s.io/apimachinery/pkg/util/version"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/cloud-provider/app"
	appconfig "k8s.io/cloud-provider/app/config"
	"k8s.io/cloud-provider/names"
	"k8s.io/cloud-provider/options"
	"k8s.io/component-base/featuregate"
	"k8s.io/component-base/version"
	"k8s.io/klog/v2"

	cloudprovider "k8s.io/cloud-provider"

	provider "underlay/pkg/cloudprovider"
)

// stopTimeout bounds a graceful shutdown. It is less than a Pod's default grace period of 30 s.
const stopTimeout = 20 * time.Second

// exitBadConfig is the exit code for a configuration that cannot work, the same
// that `underlay config check` has.
const exitBadConfig = 2

// NewCommand returns the command. Closing stop starts a graceful shutdown.
func NewCommand(stop <-chan struct{}) *cobra.Command {
	tuneCollector()
	emulateKubernetes(utilfeature.DefaultMutableFeatureGate)
	logForbiddenOnce()
	defaults := frameworkDefaults()
	applyDefaults(defaults)
	own := &flags{}

	var running *provider.Provider
	var cmd *cobra.Command
	initialize := func(config *appconfig.CompletedConfig) cloudprovider.Interface {
		p, err := newProvider(cmd, own, config)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			klog.FlushAndExit(klog.ExitFlushTimeout, exitBadConfig)
		}
		running = p
		return p
	}
	cmd = app.NewCloudControllerManagerCommand(defaults, initialize, controllers(func() *provider.Provider { return running }), names.CCMControllerAliases(), own.sets(), stop)
	cmd.Use = "openstack-cloud-controller-manager"
	cmd.Long = `Runs the Kubernetes cloud controllers for OpenStack. They initialize nodes,
remove nodes whose servers were deleted, manage load balancers for Services of
type LoadBalancer, and optionally manage pod routes. Pass the path of cloud.conf
in --cloud-config.`
	addDeprecatedFlags(cmd.Flags())
	ignoreUnknownGates(cmd, utilfeature.DefaultMutableFeatureGate)
	filterLogs(cmd) // added later, so it runs before the warnings about gates
	runE := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := checkFiles(cmd.Flags()); err != nil {
			return err
		}
		if err := runE(cmd, args); err != nil {
			return err
		}
		return stopCleanly(running)
	}
	return cmd
}

// emulateKubernetes sets the feature gates to their state in the Kubernetes release of the
// framework. By default they follow the version of this program (apiserver/pkg/util/compatibility,
// registry.go), and all would be off in an Underlay 0.1.
func emulateKubernetes(gates featuregate.MutableVersionedFeatureGate) {
	if err := gates.SetEmulationVersion(utilversion.MustParse(version.DefaultKubeBinaryVersion)); err != nil {
		klog.ErrorS(err, "Unable to set the feature gates")
		klog.FlushAndExit(klog.ExitFlushTimeout, 1)
	}
}

// frameworkDefaults returns the default options of k8s.io/cloud-provider.
func frameworkDefaults() *options.CloudControllerManagerOptions {
	defaults, err := options.NewCloudControllerManagerOptions()
	if err != nil {
		// A conversion failure is a build problem, not a user error.
		klog.ErrorS(err, "Unable to create the default options")
		klog.FlushAndExit(klog.ExitFlushTimeout, 1)
	}
	return defaults
}

// applyDefaults sets defaults that fit this provider.
func applyDefaults(o *options.CloudControllerManagerOptions) {
	o.KubeCloudShared.CloudProvider.Name = provider.Name
	// The cloud client shares reads and batches writes, so workers cost no calls.
	// A worker waits while Octavia boots a load balancer, a minute or more.
	o.ServiceController.ConcurrentServiceSyncs = 128
	o.NodeController.ConcurrentNodeSyncs = 16
	o.NodeLifecycleController.ConcurrentNodeLifecycleSyncs = 16
	// Wait for an API server that is still down instead of exiting, which would increase the kubelet's restart backoff.
	// Only front-proxy client certificates need the API server immediately.
	o.Authentication.TolerateInClusterLookupFailure = true
	// Each node that joins costs about ten calls to the API server.
	o.Generic.ClientConnection.QPS = 100
	o.Generic.ClientConnection.Burst = 200
}

// stopCleanly releases the leader lease. After a failure a successor only has to wait until it
// expires.
func stopCleanly(p *provider.Provider) error {
	if p == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := p.Stop(ctx); err != nil {
		klog.FromContext(ctx).Error(err, "Stopped, but the next leader has to wait for the lease to expire")
	}
	return nil
}
