package app

import (
	"github.com/spf13/cobra"

	"underlay/cli/commands/plan"
)

// NewPlanCommand returns `underlay plan`.
func NewPlanCommand() *cobra.Command {
	o := &clusterOptions{}
	cmd := &cobra.Command{
		Use:   "plan",
		Short: "Preview the cloud controller manager's changes to OpenStack",
		Long: `Compares the cluster's nodes and Services with OpenStack, and lists the changes
that the cloud controller manager would make to routes, allowed address pairs
and load balancers. The command is read-only.

It uses the flags and cloud.conf of the installed cloud controller manager. If
there is none yet, pass the values that you plan to use, because --cluster-name
affects which load balancers match. To preview a configuration change, pass an
edited copy of cloud.conf.

It also lists each Service that works now, but would be refused if it were
deleted and created again. Run it with the new version before an upgrade.

Exit code: 0 no changes; 1 a request failed, a Service is invalid, or a node
cannot get a route; 2 changes are pending.`,
		Example: "  underlay plan\n  underlay plan --cloud-config cloud.conf --cluster-name blue \\\n    --cluster-cidr 10.244.0.0/16",
		Args:    cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error { return o.check() },
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.routesOff = cmd.Flags().Changed("configure-cloud-routes") && !o.routes
			options := plan.Options{Target: o.target(), Patience: o.patience, JSON: o.output == "json"}
			return plan.Run(withoutLogs(cmd.Context()), options, cmd.OutOrStdout())
		},
	}
	o.flags(cmd)
	o.allNamespacesFlag(cmd)
	o.patienceFlag(cmd)
	cmd.Flags().Lookup("namespace").Usage = "Show only the Services in this namespace. Routes are always shown. Default: all."
	cmd.Flags().BoolVar(&o.routes, "configure-cloud-routes", false, "Override the controller manager's --configure-cloud-routes. If true, pod routes do not need a [Route] section.")
	return cmd
}
