package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"
	"golang.org/x/term"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/tool/cleanup"
	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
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
	cloudConfig, kubeconfig   string
	context, osCloud, manager string
	clusterID, clusterName    string
	byName, yes, force        bool
	keepAddresses             bool
	strayPorts, orphans       bool
	volumeCluster             string
	deleteVolumes             bool
	clusterCIDR               []string
	router, output            string
	timeout                   time.Duration
	ownerSelector             leftovers.Selector
	ranges                    []netip.Prefix
	// configuredRouter is the router-id of cloud.conf. The next cluster may have the same file.
	configuredRouter string
	// atHand is the cluster that the kubeconfig leads to.
	atHand cleanup.Cluster
	// cmd has the streams. It may be nil.
	cmd *cobra.Command
	// connect opens the cluster. If it is nil, the kubeconfig is used.
	connect func(kubeconfig string) (kubernetes.Interface, error)
}

// NewCleanupCommand returns `underlay cleanup`.
func NewCleanupCommand() *cobra.Command {
	o := &cleanupOptions{}
	cmd := &cobra.Command{
		Use:   "cleanup",
		Short: "Remove what a cluster left in an OpenStack project",
		Long: `Lists what a cluster left in the project, and removes it after confirmation:
load balancers, floating IPs, security groups, certificates in Barbican and,
with --cluster-cidr, router routes and allowed address pairs. The cluster does
not have to exist. Without a flag that selects something, the command lists the
project's clusters, each with its age and its living servers.

--cluster-id selects objects that carry the cluster's ID, the UID of its
kube-system namespace. --cluster-name with --by-name selects objects that carry
only its name, as those of openstack-cloud-controller-manager do. --cluster-cidr
selects routes and address pairs, which carry neither. What only a name or a
CIDR selects is spared if it serves the living servers of others. Of a shared
load balancer, only the cluster's listeners and pools are deleted.

The command refuses a cluster whose controller manager it sees running through
the kubeconfig that kubectl would use. It goes on if no cluster answers there.

Volumes, snapshots and backups whose metadata names the cluster (the CSI
driver's --cluster) are listed, and deleted only with --delete-volumes. A volume
is kept, with its snapshots and backups, if it is attached, has a snapshot of
others, or if another cluster is seen to use the same name.

--orphans is for a cluster that still runs, which it finds as underlay status
does. It removes only the objects whose Service is gone, and reads the Services
again before each step.

Octavia leaves a port behind for each load balancer whose creation it refused.
Such a port carries no owner; it is only listed, unless --stray-ports is given.

Exit code: 0 nothing is left, except what is kept on request; 1 something could
not be read or removed; 2 objects remain (including volumes), the cluster still
runs, or the arguments are invalid.`,
		Example: `  underlay cleanup --cloud-config cloud.conf
  underlay cleanup --cloud-config cloud.conf --cluster-cidr 10.244.0.0/16 \
    --cluster-id 0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11
  underlay cleanup --cloud-config cloud.conf --cluster-name blue --by-name --yes
  underlay cleanup --orphans --context prod`,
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
	o.cmd = cmd
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&o.cloudConfig, "cloud-config", "", "The cloud.conf that the cluster used.")
	flags.StringVar(&o.clusterID, "cluster-id", "", "The cluster's ID: the UID of its kube-system namespace.")
	flags.StringVar(&o.clusterName, "cluster-name", "", "The cluster's --cluster-name. Requires --by-name or --orphans.")
	flags.BoolVar(&o.byName, "by-name", false, "Also select objects that have no cluster ID but are named after the cluster.")
	flags.BoolVar(&o.orphans, "orphans", false, "Remove only the objects whose Service is gone, from the running cluster of the kubeconfig.")
	flags.StringSliceVar(&o.clusterCIDR, "cluster-cidr", nil, "Also remove routes and address pairs inside this CIDR. May be repeated.")
	flags.StringVar(&o.router, "router", "", "ID of the router with the routes. Default: the router in cloud.conf, else the only router with entries inside --cluster-cidr that no server uses.")
	flags.BoolVar(&o.keepAddresses, "keep-floating-ips", false, "Keep the floating IPs in the project.")
	flags.BoolVar(&o.strayPorts, "stray-ports", false, "Also remove ports that Octavia created at least ten minutes ago for load balancers that do not exist.")
	flags.StringVar(&o.volumeCluster, "volume-cluster", "", "The CSI driver's --cluster. Default: the values of --cluster-id and --cluster-name.")
	flags.BoolVar(&o.deleteVolumes, "delete-volumes", false, "Also delete the volumes, snapshots and backups of --volume-cluster, with all data. Another cluster of the project may have the same name.")
	flags.StringVar(&o.kubeconfig, "kubeconfig", "", "Refuse to run unless the cluster in this kubeconfig is gone or is certainly a different cluster. With --orphans: the cluster.")
	flags.StringVar(&o.context, "context", "", "The context of the kubeconfig. Default: its current one.")
	flags.StringVar(&o.osCloud, "os-cloud", "", "With --orphans: use the credentials of this cloud in clouds.yaml instead of those in cloud.conf.")
	flags.StringVar(&o.manager, "controller-manager", "", "With --orphans: the controller manager to read, as NAMESPACE/NAME, if the cluster has several.")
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
	problem(!o.orphans && (o.osCloud != "" || o.manager != ""), "--os-cloud and --controller-manager need --orphans")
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
	o.configuredRouter = cfg.Route.RouterID
	if client, err = o.openRegion(ctx, out, cfg, client); err != nil {
		return err
	}
	project, err := leftovers.ReadProject(ctx, client)
	if err != nil {
		return err
	}
	store := connect.Storage(cfg, client)
	if o.ownerSelector == (leftovers.Selector{}) && len(o.ranges) == 0 && !o.strayPorts && o.volumeCluster == "" {
		return o.listClusters(ctx, out, client, store, project)
	}
	if project, err = cleanup.Survey(ctx, client, project); err != nil {
		return err
	}
	if err := o.guard(ctx, out, project); err != nil {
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
	p := report.NewPage(out)
	work.list(out, p)
	switch {
	case len(work.all()) == 0:
		return work.exitError()
	case o.yes:
	case !isTerminal(in):
		report.Line(out, "\nNothing was removed. Add --yes to remove all this.")
		return &ExitError{Code: exitRemaining}
	case !confirmed(ctx, in, out):
		report.Line(out, "Nothing was removed.")
		return &ExitError{Code: exitRemaining}
	}
	report.Line(out, "")
	work.run(ctx, func(c *task) { report.Line(out, "%s", c.outcome(p)) })
	report.Line(out, "")
	p.Print(out, "%s", work.summary())
	return work.exitError()
}

// cluster returns the options with which to read the cluster of the kubeconfig. With both files given, nothing is taken
// from elsewhere.
func (o *cleanupOptions) cluster() *clusterOptions {
	c := &clusterOptions{
		cloudConfig: o.cloudConfig, osCloud: o.osCloud, kubeconfig: o.kubeconfig, context: o.context, manager: o.manager,
		clusterName: o.clusterName, output: o.output, connect: o.connect, flagsOnly: o.cloudConfig != "" && o.kubeconfig != "",
	}
	if !c.flagsOnly {
		c.cmd = o.cmd
	}
	return c
}

// routerID returns the router of --router, else that of cloud.conf, else "".
func (o *cleanupOptions) routerID() string { return cmp.Or(o.router, o.configuredRouter) }

// note prints a remark, except in JSON output.
func (o *cleanupOptions) note(out io.Writer, format string, args ...any) {
	if o.output == "text" {
		p := report.NewPage(out)
		p.Print(out, format, args...)
		report.Line(out, "")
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
		report.Line(out, "")
		return false
	case answer := <-answers:
		return answer == "yes"
	}
}
