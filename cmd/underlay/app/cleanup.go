package app

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"underlay/cli/commands/cleanup"
)

// cleanupOptions are the flags of `underlay cleanup`.
type cleanupOptions struct {
	cleanup.Options
	clusterCIDR []string
	output      string
}

// NewCleanupCommand returns `underlay cleanup`.
func NewCleanupCommand() *cobra.Command { return (&cleanupOptions{}).command() }

func (o *cleanupOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cleanup",
		Short: "Delete the OpenStack resources that a cluster left behind",
		Long: `Lists a cluster's load balancers, floating IPs, security groups and Barbican
certificates, and deletes them after confirmation. The cluster does not have to
exist. If you select no cluster, the command lists the clusters in the project.

--cluster-id selects resources by the UID of the cluster's kube-system
namespace. --cluster-name with --by-name selects resources that have only a
cluster name, such as those created by upstream. They are kept if a server that
may belong to another cluster uses them. On a shared load balancer, only this
cluster's listeners and pools are deleted. Resources that could not be checked
are kept.

--cluster-cidr selects routes and allowed address pairs. Those of an existing
server are removed only if the router's tag, or the cluster's nodes, load
balancers or security groups, identify them, or if you pass --router.

The command authenticates with --cloud-config, --os-cloud, OS_CLOUD or an
openrc. It stops if your kubectl context shows that the selected cluster's cloud
controller manager is running. A failed login, a closed tunnel or an invalid
kubeconfig is not evidence that a cluster was deleted.

A floating IP is kept if its Service had keep-floatingip or requested the
address. The output has the command that deletes it.

Volumes and snapshots that match the cluster ID or --volume-cluster are deleted
only with --delete-volumes, and backups only with --delete-backups. A volume and
its snapshots and backups are kept if it is attached, has a snapshot that
someone else created, or matches only by a name that another cluster may use. If
another cluster uses one of the selected volumes, all are kept. Snapshots and
backups are kept, with the data that they need, if another cluster in your
kubectl context has a VolumeSnapshotContent for them.

Use --orphans on a running cluster to delete only the resources whose Service no
longer exists. The Services are checked again before each step.

Octavia leaves a port behind when it rejects a new load balancer. These ports
have no owner, and are deleted only with --stray-ports.

Exit code: 0 only intentionally kept resources and unselected volumes remain; 1
a request failed; 2 resources remain, the cluster may be running, or the
arguments are invalid.`,
		Example: `  underlay cleanup --cloud-config cloud.conf
  underlay cleanup --cloud-config cloud.conf --cluster-cidr 10.244.0.0/16 \
    --cluster-id 0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11
  underlay cleanup --os-cloud prod --delete-volumes \
    --cluster-id 0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11
  underlay cleanup --cloud-config cloud.conf --cluster-name blue --by-name --yes
  underlay cleanup --orphans --context prod`,
		Args:    cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error { return o.check() },
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.Target = withStreams(o.Target, cmd)
			return cleanup.Run(withoutLogs(cmd.Context()), o.Options, cmd.OutOrStdout())
		},
	}
	o.flags(cmd)
	return cmd
}

func (o *cleanupOptions) flags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&o.Target.CloudConfig, "cloud-config", "", "The cloud.conf that the cluster used. Default: your own login from OS_CLOUD or an openrc.")
	flags.StringVar(&o.ClusterID, "cluster-id", "", "The cluster's ID: the UID of its kube-system namespace.")
	flags.StringVar(&o.ClusterName, "cluster-name", "", "The cluster's --cluster-name. Requires --by-name or --orphans.")
	flags.BoolVar(&o.ByName, "by-name", false, "Also select resources that have the cluster's name but no cluster ID.")
	flags.BoolVar(&o.Orphans, "orphans", false, "In a running cluster, remove only the resources whose Service no longer exists.")
	flags.StringSliceVar(&o.clusterCIDR, "cluster-cidr", nil, "Also remove routes and address pairs inside this CIDR. May be repeated.")
	flags.StringVar(&o.Router, "router", "", "ID of the cluster's router. Also removes routes to existing servers whose cluster is unknown. Default: the router in cloud.conf, or else the one with the cluster's tag or with unused routes inside --cluster-cidr.")
	flags.BoolVar(&o.KeepAddresses, "keep-floating-ips", false, "Keep all floating IPs, not only those that their Services asked to keep, and mark them so that later runs also keep them.")
	flags.BoolVar(&o.StrayPorts, "stray-ports", false, "Also remove ports that Octavia created at least ten minutes ago for load balancers that do not exist.")
	flags.StringVar(&o.VolumeCluster, "volume-cluster", "", "The CSI driver's --cluster, for volumes without a cluster ID. Default: the values of --cluster-id and --cluster-name.")
	flags.BoolVar(&o.DeleteVolumes, "delete-volumes", false, "Also delete the volumes and snapshots of --cluster-id or --volume-cluster, with all data. Backups are kept.")
	flags.BoolVar(&o.DeleteBackups, "delete-backups", false, "Also delete the Cinder backups of --cluster-id or --volume-cluster.")
	flags.BoolVar(&o.KeepBackups, "keep-backups", false, "Keep all Cinder backups, which is the default.")
	flags.StringVar(&o.Target.Kubeconfig, "kubeconfig", "", "Run only if the cluster in this kubeconfig was deleted or is not the selected one. With --orphans: the kubeconfig of the running cluster.")
	flags.StringVar(&o.Target.Context, "context", "", "The kubeconfig context. Default: the current context.")
	flags.StringVar(&o.Target.OSCloud, "os-cloud", "", "Use the credentials of this cloud in clouds.yaml instead of those in cloud.conf.")
	flags.StringVar(&o.Target.Manager, "controller-manager", "", "With --orphans: the controller manager to read, as NAMESPACE/NAME, if the cluster has several.")
	flags.BoolVar(&o.Force, "force", false, "Continue even if the cluster may still be running.")
	flags.BoolVarP(&o.Yes, "yes", "y", false, "Remove without asking.")
	flags.DurationVar(&o.Timeout, "timeout", time.Hour, "How long to continue without progress. A step fails after a quarter of this time without progress.")
	flags.StringVarP(&o.output, "output", "o", "text", "Output format: text or json. With json, nothing is removed without --yes.")
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return cleanup.Invalid(err) })
}

// check reads the flags that need parsing, and names all that is wrong at once.
func (o *cleanupOptions) check() (err error) {
	o.CIDRs, err = parseCIDRs(o.clusterCIDR)
	o.JSON = o.output == "json"
	return cleanup.Invalid(errors.Join(o.Check(), err, checkFormat(o.output)))
}
