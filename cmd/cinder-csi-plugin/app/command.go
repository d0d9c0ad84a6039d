// Package app is the command line of cinder-csi-plugin: its flags, the reading of
// cloud.conf, and the wiring of the controller and the node service.
//
// The same program runs on every node, so nothing here, nor below, may import
// k8s.io/cloud-provider, a clientset or the types of k8s.io/api (docs/adr says why).
package app

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/spf13/cobra"
	logsapi "k8s.io/component-base/logs/api/v1"

	"underlay/internal/logging"
	"underlay/internal/version"
	"underlay/pkg/volumes"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/cluster"
)

// NewCommand returns the command. It runs until its context ends.
func NewCommand() *cobra.Command {
	f, logs := &flags{}, logsapi.NewLoggingConfiguration()
	cmd := &cobra.Command{
		Use:   "cinder-csi-plugin",
		Short: "Provide OpenStack Cinder volumes to Kubernetes",
		Long: `Runs the CSI driver for OpenStack Cinder volumes, either as the controller
plugin with the Kubernetes CSI sidecars or as the node plugin on every node. The
node plugin does not need OpenStack credentials.`,
		Args:          cobra.NoArgs,
		Version:       version.Get(),
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := logging.Apply(logs, nil); err != nil {
				return err
			}
			return run(cmd.Context(), f)
		},
	}
	f.addTo(cmd.Flags())
	logsapi.AddFlags(logs, cmd.PersistentFlags())
	return cmd
}

// run serves until ctx ends.
func run(ctx context.Context, f *flags) error {
	if !f.controller && !f.node {
		return errors.New("--provide-controller-service and --provide-node-service are both false: there is nothing to serve")
	}
	if err := block.CheckAttachMode(f.attachMode); err != nil {
		return err
	}
	start, err := load(ctx, f.cloudConfig, f.controller, f.cloudName...)
	if err != nil {
		return err
	}
	o := volumes.Options{
		Endpoint: f.endpoint, Version: version.Get(), Topology: f.topology, HTTP: f.http,
	}
	if f.node {
		if o.Node, err = newNode(f, start.Config); err != nil {
			return fmt.Errorf("create the node service: %w", err)
		}
		if f.register {
			o.Register = &volumes.Registration{Folder: f.registrationFolder, Path: f.registrationPath}
		}
	}
	var api *cluster.Client
	if f.controller {
		if api, err = connectCluster(ctx, f); err != nil {
			return fmt.Errorf("create the controller service: %w", err)
		}
		service, err := newController(ctx, f, start.Config, api)
		if err != nil {
			return fmt.Errorf("create the controller service: %w", err)
		}
		o.Controller, o.Groups = service, service
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() { watchEdits(f, start, api).Run(ctx) })
	if f.controller {
		watching.Go(func() { warnAboutNodeSettings(ctx, start.Config, api) })
	}
	return volumes.Serve(ctx, o)
}
