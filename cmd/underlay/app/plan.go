package app

import (
	"github.com/spf13/cobra"

	"underlay/internal/tool/plan"
)

// NewPlanCommand returns `underlay plan`.
func NewPlanCommand() *cobra.Command {
	o := &clusterOptions{}
	cmd := &cobra.Command{
		Use:   "plan",
		Short: "Show what the controller manager would change in the cloud now",
		Long: `Compares the nodes and Services of a cluster with the cloud, as the controller
manager does, and lists the steps that it would take: routes and address pairs
where it has a --cluster-cidr and cloud.conf has a [Route] section, and the load
balancer of each Service. It writes nothing, neither to the cloud nor to the cluster,
and may run beside a controller manager or before the first one starts.

The flags and the cloud.conf are those of the controller manager in the cluster. Before
there is one, pass those that it will have: a different --cluster-name selects different
load balancers. To try a change, pass a changed copy of cloud.conf.

Exit code: 0 nothing would change; 1 something could not be read, a Service requests
something that is not possible, or a node cannot have a route; 2 something would change.`,
		Example: "  underlay plan\n  underlay plan --cloud-config cloud.conf --cluster-name blue --cluster-cidr 10.244.0.0/16",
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
	cmd.Flags().Lookup("namespace").Usage = "Show only the Services of this namespace, and the routes. Default: all."
	cmd.Flags().BoolVar(&o.routes, "configure-cloud-routes", false, "The controller manager's --configure-cloud-routes, if set. With it, routes need no [Route] section.")
	return cmd
}
