package app

import (
	"errors"

	"github.com/spf13/cobra"

	"underlay/cli/commands/handover"
)

// handoverOptions are the flags of `underlay handover`.
type handoverOptions struct {
	clusterOptions
	run handover.Options
}

// NewHandoverCommand returns `underlay handover`.
func NewHandoverCommand() *cobra.Command { return newHandoverCommand(&handoverOptions{}) }

func newHandoverCommand(o *handoverOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "handover [service/NAME | pvc/NAME | volume/ID]...",
		Short: "Transfer load balancers and volumes from another cluster",
		Long: `Transfers an old cluster's load balancers and floating IPs to the Services with
the same names in this cluster, and creates bound PersistentVolumes and PVCs for
its volumes. Addresses do not change, and no data is copied. If a Service
already has a load balancer here, it is replaced and its floating IP is kept.
Without --apply, the command only shows its plan.

Attached volumes are skipped. A Service is skipped if a volume in its namespace
is not transferred, or if the load balancer could not reach its pods. To
override the checks for a Service, specify it as an argument.

Select a running cluster with --from-context or --from-kubeconfig, or a lost
cluster with --from. Otherwise, the command lists the clusters in the project.
Without arguments, it transfers everything in the cluster or in --namespace.

If the command is interrupted, run it again.

Exit code: 0 everything was transferred; 1 a resource was rejected, a request
failed or nothing was found; 2 changes are pending, or no old cluster was
specified.`,
		Example: `  underlay handover --from-context blue
  underlay handover --from-context blue -n shop service/web pvc/data --apply
  underlay handover --from 0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11 --from blue`,
		PreRunE: func(*cobra.Command, []string) error {
			if o.run.Timeout <= 0 {
				return errors.New("--timeout: must be more than 0")
			}
			return o.check()
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			o.run.Target, o.run.Objects, o.run.JSON = o.target(), args, o.output == "json"
			return handover.Run(withoutLogs(cmd.Context()), o.run, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&o.run.FromContext, "from-context", "", "The kubeconfig context of the old cluster, if it is running.")
	flags.StringVar(&o.run.FromKubeconfig, "from-kubeconfig", "", "The kubeconfig of the old cluster. Default with --from-context: the same as --kubeconfig.")
	flags.StringArrayVar(&o.run.From, "from", nil, "The old cluster's ID, or its name for resources without an ID. May be repeated.")
	flags.BoolVar(&o.run.Apply, "apply", false, "Perform the transfer.")
	flags.StringVar(&o.run.StorageClass, "storage-class", "", "The StorageClass of the new PVCs. Default: the original one, or inferred from the volume type.")
	flags.BoolVar(&o.run.Revoked, "old-credentials-revoked", false, "Confirm that the old cluster cannot access OpenStack, and so cannot reclaim resources.")
	flags.DurationVar(&o.run.Timeout, "timeout", handover.DefaultTimeout, "How long to continue without progress.")
	o.flags(cmd)
	flags.Lookup("namespace").Usage = "The namespace to transfer from. Default: the context's namespace if you specify resources, otherwise all."
	return cmd
}
