package cleanup

import (
	"cmp"
	"context"
	"errors"
	"io"

	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
	"underlay/pkg/config"
	"underlay/pkg/locate"
	"underlay/pkg/openstack"
)

// The exit codes of a clean-up.
const (
	exitFailed    = 1 // something could not be read or removed
	exitRemaining = 2 // objects remain that were not selected for removal
)

// Run lists what the options select, asks on Target.Stdin, and removes it. Options that select nothing list the clusters
// of the project. The error has the exit code, for report.ExitCode.
func Run(ctx context.Context, options Options, out io.Writer) error {
	if err := options.Check(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, options.Timeout)
	defer cancel()
	return newJob(options).run(ctx, out)
}

// job is one run of a clean-up.
type job struct {
	Options
	// configuredRouter is the router-id of cloud.conf. The next cluster may have the same file.
	configuredRouter string
	// containerStore is the container-store of cloud.conf.
	containerStore string
	// atHand is the cluster that the kubeconfig leads to.
	atHand clusterAtHand
}

func newJob(options Options) *job {
	if id, ok := config.ParseUUID(options.ClusterID); ok {
		options.ClusterID = id
	}
	return &job{Options: options}
}

func (o *job) run(ctx context.Context, out io.Writer) error {
	if o.Orphans {
		work, err := o.findOrphans(ctx)
		if err != nil {
			return err
		}
		return o.execute(ctx, out, work)
	}
	given, err := o.openCloud()
	if err != nil {
		return err
	}
	return given.Explain(o.runIn(ctx, out, given.Config, given.Client))
}

// runIn is run for a cluster that is gone, in its cloud.
func (o *job) runIn(ctx context.Context, out io.Writer, cfg *config.Config, client *openstack.Client) error {
	o.configuredRouter, o.containerStore = cfg.Route.RouterID, cfg.LoadBalancer.ContainerStore
	client, err := o.openRegion(ctx, out, cfg, client)
	if err != nil {
		return err
	}
	project, err := ReadProject(ctx, snapshotOf(client))
	if err != nil {
		return err
	}
	store := connect.Storage(cfg, client)
	if o.selectsNothing() {
		return o.listClusters(ctx, out, client, store, project)
	}
	if project, err = survey(ctx, client, project); err != nil {
		return err
	}
	if err := o.guard(ctx, out, project); err != nil {
		return err
	}
	work, err := o.find(ctx, client, store, project)
	if err != nil {
		return err
	}
	return o.execute(ctx, out, work)
}

// execute prints the plan, asks for confirmation, executes it and prints the result.
func (o *job) execute(ctx context.Context, out io.Writer, work *removal) error {
	for i, c := range work.all() {
		c.number = i + 1
	}
	if o.JSON {
		if o.Yes {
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
	case o.Yes:
	case !isTerminal(o.Target.Stdin):
		report.Line(out, "\nNothing was removed. Add --yes to run these steps.")
		return &report.ExitError{Code: exitRemaining}
	case !confirmed(ctx, o.Target.Stdin, out):
		report.Line(out, "Nothing was removed.")
		return &report.ExitError{Code: exitRemaining}
	}
	report.Line(out, "")
	work.run(ctx, func(c *task) { report.Line(out, "%s", c.outcome(p)) })
	report.Line(out, "")
	p.Print(out, "%s", work.summary())
	return work.exitError()
}

// routerID returns the router of --router, else that of cloud.conf, else "".
func (o *job) routerID() string { return cmp.Or(o.Router, o.configuredRouter) }

// note prints a remark, except in JSON output.
func (o *job) note(out io.Writer, format string, args ...any) {
	if !o.JSON {
		p := report.NewPage(out)
		p.Print(out, format, args...)
		report.Line(out, "")
	}
}

// openCloud returns the cloud of the flags or, without them, of the operator's login. It never takes one from the cluster
// at hand, and makes no API call. Warnings are left to `underlay config check`.
func (o *job) openCloud() (*locate.Cloud, error) {
	if o.Target.CloudConfig != "" || o.Target.OSCloud != "" {
		return locate.Given(locate.Flags{CloudConfig: o.Target.CloudConfig, OSCloud: o.Target.OSCloud}, o.Target.Machine(), nil)
	}
	own, err := locate.OfLogin(o.Target.Machine())
	if errors.Is(err, locate.ErrNoLogin) {
		return nil, errors.New("specify the cloud.conf that the cluster used: --cloud-config FILE\nor use your own login: --os-cloud NAME, OS_CLOUD or an openrc")
	}
	if err == nil {
		report.Line(o.Target.Remarks(), "Using the credentials of %s.", own.Credentials)
	}
	return own, err
}
