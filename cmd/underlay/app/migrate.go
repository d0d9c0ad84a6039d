package app

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"underlay/cli/commands/migrate"
)

// migrateOptions are the flags of `underlay migrate`.
type migrateOptions struct {
	clusterOptions
	run migrate.Options
}

// NewMigrateCommand returns `underlay migrate`.
func NewMigrateCommand() *cobra.Command { return (&migrateOptions{}).command() }

func (o *migrateOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "Migrate a running cluster from upstream, or roll back",
		Long: `Finds the upstream cloud controller manager and Cinder CSI driver, and reports
whether a migration would break any node, route, Service or volume. It then
validates cloud.conf and lists the changes to Kubernetes, OpenStack and RBAC.
Unknown settings and sidecars are listed under "Not checked".
Without --apply or --back, it changes nothing.

With --apply, it grants missing permissions in separate roles and updates the
images, one workload at a time. It verifies that the new pods run, that one is
the leader, and that nodes and Services are healthy. If that fails or you
interrupt it, it rolls the workload back. After a crash, run it again.

With --back, it rolls back to upstream. If the upstream image does not start, it
returns to Underlay. If you have upgraded to Underlay's chart, it only prints
the helm rollback command.

--apply requires --force if something would break, or if an operator or GitOps
tool would immediately revert the change. The output shows how to make the
change permanent, or which lines to edit for a static pod.

Exit code: 0 nothing to do; 1 a request failed, or the migration was rolled
back; 2 changes are pending, or a problem must be fixed first.`,
		Example: `  underlay migrate
  underlay migrate --only ccm --apply \
    --ccm-image registry.example.org/openstack-cloud-controller-manager:v1
  underlay migrate --back`,
		Args:    cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error { return errors.Join(o.check(), o.run.Check()) },
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.run.Target, o.run.JSON = o.target(), o.output == "json"
			return migrate.Run(withoutLogs(cmd.Context()), o.run, cmd.OutOrStdout())
		},
	}
	o.kubeFlags(cmd)
	flags := cmd.Flags()
	flags.Lookup("namespace").Usage = "Migrate only workloads in this namespace. Default: all."
	flags.StringVar(&o.run.ManagerImage, "ccm-image", "", "Underlay's image of openstack-cloud-controller-manager.")
	flags.StringVar(&o.run.DriverImage, "csi-image", "", "Underlay's image of cinder-csi-plugin.")
	flags.StringSliceVar(&o.run.Only, "only", nil, "Migrate only ccm, csi or the workload NAMESPACE/NAME. May be repeated.")
	flags.BoolVar(&o.run.Apply, "apply", false, "Perform the migration instead of a dry run.")
	flags.BoolVar(&o.run.Back, "back", false, "Roll back to upstream.")
	flags.BoolVar(&o.run.Force, "force", false, "Migrate even if a check fails or cannot run, or another tool would revert the change. With --back, keep the upstream image even if it fails, or lacks --allow-cluster-cidr.")
	flags.StringVar(&o.cloudConfig, "cloud-config", "", "A copy of the controller manager's cloud.conf, if the file is stored on the nodes.")
	flags.StringVar(&o.osCloud, "os-cloud", "", "Read the cloud with the credentials of this cloud in clouds.yaml instead of those in cloud.conf.")
	flags.StringVar(&o.run.Account, "account", "", "The Kubernetes user that the controller manager authenticates as, if its kubeconfig is stored on the nodes.")
	flags.DurationVar(&o.run.Timeout, "timeout", 5*time.Minute, "Revert an object if its new Pods make no progress for this long.")
	flags.DurationVar(&o.run.Watch, "watch", 20*time.Second, "How long everything must stay healthy before the migration is complete.")
	flags.StringVarP(&o.output, "output", "o", "text", "text or json.")
	return cmd
}
