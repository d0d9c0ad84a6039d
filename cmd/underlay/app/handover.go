package app

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"underlay/internal/tool/handover"
)

// handoverOptions are the flags of `underlay handover`.
type handoverOptions struct {
	clusterOptions
	run     handover.Options
	timeout time.Duration
}

// NewHandoverCommand returns `underlay handover`.
func NewHandoverCommand() *cobra.Command { return newHandoverCommand(&handoverOptions{}) }

func newHandoverCommand(o *handoverOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "handover [service/NAME | pvc/NAME | volume/ID]...",
		Short: "Move addresses and volumes from an old cluster to this one",
		Long: `Shows, and with --apply does: the load balancers and floating IPs of an old
cluster go to the Services of the same name in this one, and its volumes become
bound PersistentVolumes and claims here. The addresses stay, and no data is
copied. A load balancer that a Service has got here meanwhile is replaced, and
its floating IP is kept. A volume that is still attached is refused. So is a
Service, unless it is named as an argument, if a volume of its namespace stays
behind, if the nodes here do not admit the load balancer, or if underlay explain
finds its way to the pods broken.

Name an old cluster that runs with --from-context or --from-kubeconfig, and one
that is lost with --from. With neither, the clusters of the project are listed.
Without arguments everything moves, or with --namespace all that is in it.

If it is interrupted, run it again.

Exit code: 0 all that was chosen has moved; 1 something is refused or has
failed, or nothing was found; 2 something would move with --apply, or no old
cluster was named.`,
		Example: `  underlay handover --from-context blue
  underlay handover --from-context blue -n shop service/web pvc/data --apply
  underlay handover --from 0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11 --from blue`,
		PreRunE: func(*cobra.Command, []string) error {
			if o.timeout <= 0 {
				return errors.New("--timeout: must be more than 0")
			}
			return o.check()
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeoutCause(cmd.Context(), o.timeout, fmt.Errorf("--timeout of %s has passed", o.timeout))
			defer cancel()
			o.run.Target, o.run.Objects, o.run.JSON = o.target(), args, o.output == "json"
			return handover.Run(withoutLogs(ctx), o.run, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&o.run.FromContext, "from-context", "", "The context of the old cluster, if that still runs.")
	flags.StringVar(&o.run.FromKubeconfig, "from-kubeconfig", "", "The kubeconfig of the old cluster, if that still runs. Default with --from-context: that of this cluster.")
	flags.StringArrayVar(&o.run.From, "from", nil, "The ID of the old cluster, or for objects without one its --cluster-name or its CSI driver's --cluster. May be repeated.")
	flags.BoolVar(&o.run.Apply, "apply", false, "Move what is shown.")
	flags.StringVar(&o.run.StorageClass, "storage-class", "", "The class of the new claims. Default: that in the old cluster, else a guess by the volume's type.")
	flags.BoolVar(&o.run.Revoked, "old-credentials-revoked", false, "The old cluster can no longer reach the cloud, so also move what it would take back.")
	flags.DurationVar(&o.timeout, "timeout", 15*time.Minute, "Give up after this time.")
	o.flags(cmd)
	flags.Lookup("namespace").Usage = "The namespace of the arguments; without any, move only this one. Default: that of the context; without arguments, all."
	return cmd
}
