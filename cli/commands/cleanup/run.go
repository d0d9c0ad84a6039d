package cleanup

import (
	"cmp"
	"context"
	"errors"
	"io"

	"underlay/cli/connect"
	"underlay/cli/locate"
	"underlay/cli/report"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
)

// The exit codes of the cleanup command.
const (
	exitFailed    = 1 // something could not be read or removed
	exitRemaining = 2 // objects remain that were not selected for removal
)

// Run lists the resources that the options select, reads a confirmation from Target.Stdin, and removes them. If the
// options select nothing, it lists the clusters in the project. Use report.ExitCode to get the exit code from the
// error.
func Run(ctx context.Context, options Options, out io.Writer) error {
	if err := options.Check(); err != nil {
		return err
	}
	o := newJob(options)
	ctx, stop := o.watchdog.Watch(ctx, options.Timeout)
	defer stop()
	err := o.run(ctx, out)
	if _, hasExitCode := errors.AsType[*report.ExitError](err); err != nil && !hasExitCode {
		return connect.WithCause(ctx, err)
	}
	return err
}

// job is one run of the cleanup command.
type job struct {
	Options
	// configuredRouter is the router-id in cloud.conf. Unlike --router, it does not prove who owns the routes, because
	// a replacement cluster may use the same file.
	configuredRouter string
	// containerStore is the container-store of cloud.conf.
	containerStore string
	// kubeCluster is the cluster that the kubeconfig points to. guard sets it.
	kubeCluster kubeCluster
	watchdog    *connect.Watchdog
}

func newJob(options Options) *job {
	if id, ok := config.ParseUUID(options.ClusterID); ok {
		options.ClusterID = id
	}
	options.Target.MaxInFlight = requestsInFlight
	return &job{Options: options, watchdog: connect.NewWatchdog(options.Target.Remarks())}
}

func (o *job) run(ctx context.Context, out io.Writer) error {
	if o.Orphans {
		work, err := o.findOrphans(ctx, out)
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

// runIn cleans up after a deleted cluster in the given cloud. It handles every mode except --orphans.
func (o *job) runIn(ctx context.Context, out io.Writer, cfg *config.Config, client *openstack.Client) error {
	o.configuredRouter, o.containerStore = cfg.Route.RouterID, cfg.LoadBalancer.ContainerStore
	o.watchdog.ShowReading(out)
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
	o.watchdog.Hide()
	if err := o.guard(ctx, out, project); err != nil {
		return err
	}
	o.watchdog.ShowReading(out)
	work, err := o.buildPlan(ctx, client, store, project)
	if err != nil {
		return err
	}
	return o.execute(ctx, out, work)
}

// execute prints the plan, asks for confirmation, executes it and prints the result.
func (o *job) execute(ctx context.Context, out io.Writer, work *cleanupPlan) error {
	o.watchdog.Hide()
	if err := context.Cause(ctx); err != nil { // the plan may be incomplete
		return err
	}
	for i, c := range work.all() {
		c.number = i + 1
	}
	if o.JSON {
		if o.Yes {
			work.run(ctx, o.watchdog, out, func(*task) {})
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
	work.run(ctx, o.watchdog, out, func(c *task) { report.Line(out, "%s", c.outcome(p)) })
	report.Line(out, "")
	p.Print(out, "%s", work.summary())
	return work.exitError()
}

// routerID returns the router of --router, else that of cloud.conf, else "".
func (o *job) routerID() string { return cmp.Or(o.Router, o.configuredRouter) }

// note prints a message, unless the output is JSON.
func (o *job) note(out io.Writer, format string, args ...any) {
	if !o.JSON {
		p := report.NewPage(out)
		p.Print(out, format, args...)
		report.Line(out, "")
	}
}

// openCloud returns the cloud that the flags specify or, without them, the cloud of the user's own login. It never
// takes credentials from the kubeconfig's cluster, and makes no API call. It prints no configuration warnings, which
// `underlay config check` reports.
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
