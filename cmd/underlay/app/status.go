package app

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"underlay/cli/commands/status"
)

// NewStatusCommand returns `underlay status`.
func NewStatusCommand() *cobra.Command {
	o := &clusterOptions{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the status of load balancers, routes and volumes",
		Long: `Shows LoadBalancer Services with their load balancers, nodes with their routes,
and Cinder PersistentVolumes with their attachments. It also lists orphans:
OpenStack resources whose Service no longer exists. The command is read-only.

Notes below the Services report rejected Services, internal Services behind a
floating IP, and load balancer components in ERROR.

The command runs the checks of underlay explain, except for DNS names and
certificates. "Not serving" lists problems that cause packet loss, and
"Warnings" lists other problems, followed by warning events. "Not checked" lists
checks that failed to run or were not permitted.

A member is healthy if it is not in ERROR and is ONLINE or NO_MONITOR. A route
is "ok" if it points only to its node, and "off" if pod routes are disabled. A
volume is "gone" if it does not exist in Cinder. A status is "unknown" if the
request for it failed. If Barbican is unavailable, orphaned certificates are
skipped with a note.

Exit code: 0 success; 1 a request failed.`,
		Example: "  underlay status\n  underlay status --context prod -n shop",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.status(withoutLogs(cmd.Context()), cmd.OutOrStdout())
		},
	}
	o.flags(cmd)
	o.allNamespacesFlag(cmd)
	o.patienceFlag(cmd)
	cmd.Flags().Lookup("namespace").Usage = "Show only the Services and volumes in this namespace. Default: all."
	return cmd
}

func (o *clusterOptions) status(ctx context.Context, out io.Writer) error {
	if err := o.check(); err != nil {
		return err
	}
	return status.Run(ctx, out, status.Options{Target: o.target(), JSON: o.output == "json", Patience: o.patience})
}
