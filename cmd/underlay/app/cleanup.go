package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"
	"golang.org/x/term"
	"k8s.io/client-go/kubernetes"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/leftovers"
)

// The exit codes of `underlay cleanup`.
const (
	exitFailed    = 1 // something could not be read or removed
	exitRemaining = 2 // objects remain that were not selected for removal
)

// cleanupOptions are the flags of `underlay cleanup`.
type cleanupOptions struct {
	cloudConfig, kubeconfig string
	clusterID, clusterName  string
	byName, yes, force      bool
	keepAddresses           bool
	strayPorts, orphans     bool
	volumeCluster           string
	deleteVolumes           bool
	clusterCIDR             []string
	router, output          string
	timeout                 time.Duration
	ownerSelector           leftovers.Selector
	ranges                  []netip.Prefix
	// connect opens the cluster. If it is nil, the kubeconfig is used.
	connect func(kubeconfig string) (kubernetes.Interface, error)
}

// NewCleanupCommand returns `underlay cleanup`.
func NewCleanupCommand() *cobra.Command {
	o := &cleanupOptions{}
	cmd := &cobra.Command{
		Use:   "cleanup",
		Short: "Remove what a cluster left in an OpenStack project",
		Long: `Lists what a cluster left in the project, and removes it after confirmation: load
balancers, floating IPs, security groups, certificates in Barbican and, with
--cluster-cidr, router routes and allowed address pairs. The cluster does not have to
exist.

--cluster-id finds objects that carry the cluster's ID, the UID of its kube-system
namespace. --cluster-name with --by-name finds objects that carry only its name, such as
those created by openstack-cloud-controller-manager. Routes and address pairs carry
neither, and are selected by --cluster-cidr. Nothing else is touched, including objects
of other clusters and floating IPs created by users. If a load balancer is shared with
others, only the cluster's listeners and pools are deleted.

Volumes, snapshots and backups hold data. Those whose metadata names the cluster (the
CSI driver's --cluster) are listed, and deleted only with --delete-volumes. A volume is
kept if it is attached or has a snapshot that does not belong to the cluster.

--orphans is for a cluster that still runs, and needs its --kubeconfig. It removes only
the objects whose Service is gone, and reads the Services again before each step.

Octavia leaves a port behind for each load balancer whose creation it refused.
Such a port carries no owner; it is only listed, unless --stray-ports is given.

Without --cluster-id, --by-name, --orphans, --volume-cluster, --cluster-cidr and
--stray-ports it lists the clusters that have objects in the project. It is safe to run
repeatedly.

Exit code: 0 nothing is left, except what is kept on request; 1 something could not be
read or removed; 2 objects remain that were not selected for removal (including volumes),
or the arguments are invalid.`,
		Example: `  underlay cleanup --cloud-config cloud.conf
  underlay cleanup --cloud-config cloud.conf --cluster-id 0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11 --cluster-cidr 10.244.0.0/16
  underlay cleanup --cloud-config cloud.conf --cluster-name blue --by-name --yes
  underlay cleanup --cloud-config cloud.conf --orphans --kubeconfig ~/.kube/config`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.check(); err != nil {
				return &ExitError{Code: exitRemaining, Err: err}
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), o.timeout)
			defer cancel()
			return o.run(withoutLogs(ctx), cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
	o.flags(cmd)
	return cmd
}

func (o *cleanupOptions) flags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&o.cloudConfig, "cloud-config", "", "The cloud.conf that the cluster used.")
	flags.StringVar(&o.clusterID, "cluster-id", "", "The cluster's ID: the UID of its kube-system namespace.")
	flags.StringVar(&o.clusterName, "cluster-name", "", "The cluster's --cluster-name. Requires --by-name or --orphans.")
	flags.BoolVar(&o.byName, "by-name", false, "Also select objects that have no cluster ID but are named after the cluster.")
	flags.BoolVar(&o.orphans, "orphans", false, "Remove only the objects whose Service is gone, from the running cluster of --kubeconfig.")
	flags.StringSliceVar(&o.clusterCIDR, "cluster-cidr", nil, "Also remove routes and address pairs inside this CIDR. May be repeated.")
	flags.StringVar(&o.router, "router", "", "ID of the router with the routes. Default: the router in cloud.conf, else the only router with entries inside --cluster-cidr that no server uses.")
	flags.BoolVar(&o.keepAddresses, "keep-floating-ips", false, "Keep the floating IPs in the project.")
	flags.BoolVar(&o.strayPorts, "stray-ports", false, "Also remove ports that Octavia created at least ten minutes ago for load balancers that do not exist.")
	flags.StringVar(&o.volumeCluster, "volume-cluster", "", "The CSI driver's --cluster. Default: the values of --cluster-id and --cluster-name.")
	flags.BoolVar(&o.deleteVolumes, "delete-volumes", false, "Also delete the volumes, snapshots and backups of --volume-cluster, with all data. Another cluster of the project may have the same name.")
	flags.StringVar(&o.kubeconfig, "kubeconfig", "", "Refuse to run unless the cluster in this kubeconfig is gone or is certainly a different cluster. With --orphans: the cluster.")
	flags.BoolVar(&o.force, "force", false, "Continue even if the cluster is still running.")
	flags.BoolVarP(&o.yes, "yes", "y", false, "Remove without asking.")
	flags.DurationVar(&o.timeout, "timeout", time.Hour, "Give up after this time, and on any one step after a quarter of it.")
	flags.StringVarP(&o.output, "output", "o", "text", "text or json; json removes only with --yes.")
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return &ExitError{Code: exitRemaining, Err: err} })
}

// check validates the flags.
func (o *cleanupOptions) check() error {
	var problems []error
	problem := func(bad bool, text string) {
		if bad {
			problems = append(problems, errors.New(text))
		}
	}
	problem(o.byName && o.clusterName == "", "--by-name needs --cluster-name")
	problem(o.clusterName != "" && !o.byName && !o.orphans, "--cluster-name is not unique: add --by-name if no other cluster of the project has it")
	problem(o.router != "" && len(o.clusterCIDR) == 0, "--router needs --cluster-cidr")
	problem(o.deleteVolumes && o.clusterID == "" && !o.byName && o.volumeCluster == "", "--delete-volumes needs --cluster-id, --by-name or --volume-cluster to select the volumes")
	problem(o.clusterID != "" && uuid.Validate(o.clusterID) != nil,
		"--cluster-id must be the UID of the cluster's kube-system namespace, such as 0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11; pass a name with --cluster-name")
	problem(o.orphans && o.kubeconfig == "", "--orphans needs the --kubeconfig of the running cluster")
	problem(o.orphans && (len(o.clusterCIDR) > 0 || o.deleteVolumes || o.volumeCluster != "" || o.force),
		"--orphans cannot be combined with --cluster-cidr, --volume-cluster, --delete-volumes or --force")
	problem(o.timeout <= 0, "--timeout: must be more than 0")
	var err error
	o.ranges, err = parseCIDRs(o.clusterCIDR)
	problems = append(problems, err, checkFormat(o.output))
	if id, ok := config.ParseUUID(o.clusterID); ok {
		o.clusterID = id
	}
	o.ownerSelector = leftovers.Selector{UID: o.clusterID, Name: o.clusterName}
	return errors.Join(problems...)
}

func (o *cleanupOptions) run(ctx context.Context, in io.Reader, out io.Writer) error {
	if o.orphans {
		work, err := o.findOrphans(ctx)
		if err != nil {
			return err
		}
		return o.execute(ctx, in, out, work)
	}
	cfg, client, err := openCloud(o.cloudConfig, nil)
	if err != nil {
		return err
	}
	if o.router == "" {
		o.router = cfg.Route.RouterID
	}
	if client, err = o.openRegion(ctx, out, cfg, client); err != nil {
		return err
	}
	project, err := leftovers.ReadProject(ctx, client)
	if err != nil {
		return err
	}
	store := openStorage(cfg, client)
	if o.ownerSelector == (leftovers.Selector{}) && len(o.ranges) == 0 && !o.strayPorts && o.volumeCluster == "" {
		volumes, unread := countVolumes(ctx, store)
		return o.listClusters(out, leftovers.Clusters(project), volumes, unread)
	}
	if err := o.checkClusterGone(ctx, out); err != nil {
		return err
	}
	work, err := o.find(ctx, client, store, project)
	if err != nil {
		return err
	}
	return o.execute(ctx, in, out, work)
}

// execute prints the plan, asks for confirmation, executes it and prints the result.
func (o *cleanupOptions) execute(ctx context.Context, in io.Reader, out io.Writer, work *cleanupPlan) error {
	for i, c := range work.all() {
		c.number = i + 1
	}
	if o.output == "json" {
		if o.yes {
			work.run(ctx, func(*task) {})
		}
		if err := work.writeJSON(out); err != nil {
			return err
		}
		return work.exitError()
	}
	p := newPage(out)
	work.list(out, p)
	switch {
	case len(work.all()) == 0:
		return work.exitError()
	case o.yes:
	case !isTerminal(in):
		line(out, "\nNothing was removed. Add --yes to remove all this.")
		return &ExitError{Code: exitRemaining}
	case !confirmed(ctx, in, out):
		line(out, "Nothing was removed.")
		return &ExitError{Code: exitRemaining}
	}
	line(out, "")
	work.run(ctx, func(c *task) { line(out, "%s", c.outcome(p)) })
	line(out, "")
	p.print(out, "%s", work.summary())
	return work.exitError()
}

// checkClusterGone returns an error if the cluster is still alive and may be the one to clean up
// after.
func (o *cleanupOptions) checkClusterGone(ctx context.Context, out io.Writer) error {
	if o.kubeconfig == "" {
		return nil
	}
	cluster, err := o.cluster().openKubernetes()
	if err != nil {
		return err
	}
	uid, err := clusterUID(ctx, cluster)
	switch {
	case err != nil:
		return o.checkUnknownCluster(out, err)
	case o.onlyByIdentity() && o.clusterID != uid:
		return nil // a different cluster
	case o.force:
		o.note(out, "Warning: cluster %s is still running. It recreates what is removed here until it is stopped.", uid)
		return nil
	default:
		return &ExitError{Code: exitRemaining, Err: fmt.Errorf("cluster %s is still running and may be using these objects: "+
			"delete its Services and stop its controllers first, or add --force; --orphans removes only what has no Service", uid)}
	}
}

// cluster returns the options with which to read the cluster of --kubeconfig.
func (o *cleanupOptions) cluster() *clusterOptions {
	return &clusterOptions{cloudConfig: o.cloudConfig, kubeconfig: o.kubeconfig, output: o.output, connect: o.connect, flagsOnly: true}
}

// onlyByIdentity reports whether only objects with the ID of the cluster are removed. A name or a
// CIDR may be shared with another cluster.
func (o *cleanupOptions) onlyByIdentity() bool {
	byVolumeName := o.deleteVolumes && o.volumeCluster != "" && o.volumeCluster != o.clusterID
	return o.clusterID != "" && !o.byName && len(o.ranges) == 0 && !byVolumeName
}

// checkUnknownCluster decides about a cluster whose ID could not be read.
func (o *cleanupOptions) checkUnknownCluster(out io.Writer, err error) error {
	switch {
	case unreachable(err):
		o.note(out, "The cluster does not respond and is treated as deleted: %v", err)
		return nil
	case o.force:
		o.note(out, "Warning: cannot identify the cluster or determine whether it is running: %v", err)
		return nil
	default:
		return &ExitError{Code: exitRemaining, Err: fmt.Errorf("the cluster may still be running and using these objects, "+
			"but its ID could not be read: correct the kubeconfig, or add --force: %w", err)}
	}
}

// unreachable reports whether nothing listens at the address of the cluster. Other errors do not
// show that it is gone: a login may have expired, a server may be slow, and a name or an address
// may be known in some networks only, such as behind a VPN.
func unreachable(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }

// note prints a remark, except in JSON output.
func (o *cleanupOptions) note(out io.Writer, format string, args ...any) {
	if o.output == "text" {
		line(out, format+"\n", args...)
	}
}

// isTerminal reports whether the input is interactive.
func isTerminal(in io.Reader) bool {
	file, ok := in.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// confirmed asks for confirmation and accepts "yes" only. Ending the program does not confirm.
func confirmed(ctx context.Context, in io.Reader, out io.Writer) bool {
	_, _ = fmt.Fprint(out, "\nRemove all this? Type yes: ")
	answers := make(chan string, 1)
	go func() {
		var answer string
		if _, err := fmt.Fscanln(io.LimitReader(in, 1<<10), &answer); err != nil {
			answer = ""
		}
		answers <- answer
	}()
	select {
	case <-ctx.Done():
		line(out, "")
		return false
	case answer := <-answers:
		return answer == "yes"
	}
}
