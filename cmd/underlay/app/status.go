package app

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"underlay/internal/tool/status"
)

// NewStatusCommand returns `underlay status`.
func NewStatusCommand() *cobra.Command {
	o := &clusterOptions{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show each Service with its load balancer, each node with its route, and each volume",
		Long: `Shows the Services of type LoadBalancer with their addresses, listeners, healthy and
total members, and load balancer status in Octavia; the nodes with their pod CIDRs and
routes; and the Cinder PersistentVolumes with their volume status and the nodes they are
attached to. It also names orphans: load balancers, listeners, floating IPs, security
groups and certificates of the cluster whose Service is gone. The command is read-only.

Lines below the Services name those that are refused, those that are internal behind a
floating IP, and listeners, pools, health monitors and members that are in ERROR.

The verdicts are those of underlay explain. "Not serving" has each cause of lost packets
once, with what it affects and its fix; "Warnings" has the faults that lose none, such as
an edit of cloud.conf that waits for a restart. Underlay's warning events follow. Only
explain also resolves DNS names and reads certificates. "Not checked" names the hops
that could not be read, or that the user or the credentials may not read.

A member is healthy if it is not in ERROR and Octavia reports ONLINE, or NO_MONITOR when
there is no health monitor. A route is "ok" if it leads to the node, and to no other, and
"off" if the controller manager keeps no pod routes. A
volume that does not exist in Cinder is "gone". Anything that could not be read is
"unknown".

Exit code: 0 everything could be read; 1 something could not be read.`,
		Example: "  underlay status\n  underlay status --context prod -n shop",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.status(withoutLogs(cmd.Context()), cmd.OutOrStdout())
		},
	}
	o.flags(cmd)
	o.allNamespacesFlag(cmd)
	o.patienceFlag(cmd)
	cmd.Flags().Lookup("namespace").Usage = "Show only the Services and volumes of this namespace. Default: all."
	return cmd
}

func (o *clusterOptions) status(ctx context.Context, out io.Writer) error {
	if err := o.check(); err != nil {
		return err
	}
	return status.Run(ctx, out, status.Options{Target: o.target(), JSON: o.output == "json", Patience: o.patience})
}
