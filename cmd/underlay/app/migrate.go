package app

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"underlay/internal/tool/help"
	"underlay/internal/tool/migrate"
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
		Short: "Move a running cluster to Underlay or back by changing the images of its workloads",
		Long: `Finds openstack-cloud-controller-manager and cinder-csi-plugin in the cluster,
regardless of the names of their objects, Secrets and images. It says first
whether anything that works would stop: a node, a route, a Service or a volume.
Then it checks the cloud.conf that they mount, and lists what would change in
the objects, the cloud and the permissions. Without --apply or --back it changes
nothing.

With --apply it grants missing permissions to their accounts, in separate
Underlay roles, and changes the image in place, one object at a time. It then
verifies that the new Pods run, that one of them is the leader, and that nodes
and Services are healthy. If that fails or the command is interrupted, it
reverts the object and prints the reason. After a crash, run it again to
continue or to roll back.

With --back it restores moved objects to their previous state. If the old
program does not start, it returns to Underlay. After an upgrade to Underlay's
chart it changes nothing, and prints the helm rollback that goes back.

--apply requires --force if something that works would stop, or if an operator
or a GitOps tool would revert the change immediately. The command always prints
how to make the change permanent. For a static Pod, it prints the lines to
change in the manifest on the node.

Exit code: 0 nothing is left to do; 1 something could not be read, or a move
failed and was rolled back; 2 something would change, or has to be corrected
first.`,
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
	flags.Lookup("namespace").Usage = "Move only the objects of this namespace. Default: all."
	flags.StringVar(&o.run.ManagerImage, "ccm-image", "", "Underlay's image of openstack-cloud-controller-manager.")
	flags.StringVar(&o.run.DriverImage, "csi-image", "", "Underlay's image of cinder-csi-plugin.")
	flags.StringSliceVar(&o.run.Only, "only", nil, "Move one part, ccm or csi, or one object, as NAMESPACE/NAME. May be repeated.")
	flags.BoolVar(&o.run.Apply, "apply", false, "Move, instead of printing what would change.")
	flags.BoolVar(&o.run.Back, "back", false, "Restore moved objects to their previous state.")
	flags.BoolVar(&o.run.Force, "force", false, "Move even if another tool would revert the change, a check was not possible, or something that works would stop. With --back: stay with the old program even if it fails.")
	flags.StringVar(&o.cloudConfig, "cloud-config", "", "A copy of the controller manager's cloud.conf, if the file is stored on the nodes.")
	flags.StringVar(&o.osCloud, "os-cloud", "", "Read the cloud with the credentials of this cloud in clouds.yaml instead of those in cloud.conf.")
	flags.StringVar(&o.run.Account, "account", "", "The Kubernetes user that the controller manager authenticates as, if its kubeconfig is stored on the nodes.")
	flags.DurationVar(&o.run.Timeout, "timeout", 5*time.Minute, "Revert an object if its new Pods make no progress for this long.")
	flags.DurationVar(&o.run.Watch, "watch", 20*time.Second, "How long everything must stay healthy before a move is complete.")
	flags.StringVarP(&o.output, "output", "o", "text", "text or json.")
	help.Section(flags, targetSection, "cloud-config", "os-cloud")
	return cmd
}
