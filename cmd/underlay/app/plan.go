package app

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/fatih/color"
	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/internal/cloud"
	"underlay/internal/endpoints"
	"underlay/internal/lists"
	"underlay/internal/secrets"
	"underlay/internal/step"
	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/routes"
)

// exitChanges is the exit code of `underlay plan` when something would change.
const exitChanges = 2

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
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.routesOff = cmd.Flags().Changed("configure-cloud-routes") && !o.routes
			return o.plan(withoutLogs(cmd.Context()), cmd.OutOrStdout())
		},
	}
	o.flags(cmd)
	o.patienceFlag(cmd)
	cmd.Flags().Lookup("namespace").Usage = "Show only the Services of this namespace, and the routes. Default: all."
	cmd.Flags().BoolVar(&o.routes, "configure-cloud-routes", false, "The controller manager's --configure-cloud-routes, if set. With it, routes need no [Route] section.")
	return cmd
}

// plannedChanges is what the controller manager would change.
type plannedChanges struct {
	routes    []step.Step
	unrouted  []routes.Problem
	noRoutes  string // why routes were skipped
	services  []loadbalancer.Preview
	noService string // why load balancers were skipped
	assumed   string // why the controller manager's cloud.conf was not read
	// routeWarnings are about routes that stay although a setting speaks against them.
	routeWarnings []string
}

func (o *clusterOptions) plan(ctx context.Context, out io.Writer) error {
	s, err := o.readCluster(ctx)
	if err != nil {
		return err
	}
	var f *plannedChanges
	w := connect.NewWaiter(s, o.patience, o.target().Remarks())
	if err := w.Login(ctx, s.Setup.Cloud); err != nil {
		return err
	}
	err = w.Run(ctx, func(ctx context.Context) (err error) {
		f, err = o.planChanges(ctx, s)
		return err
	})
	if err != nil {
		return connect.Distinct(s.Setup.Cloud, err)
	}
	if o.namespace != "" {
		f.services = slices.DeleteFunc(f.services, func(p loadbalancer.Preview) bool { return p.Service.Namespace != o.namespace })
	}
	for _, p := range lists.Pointers(f.services) {
		p.Err = cloud.Join(p.Err, p.HeldBack) // a script that checks manifests goes by the exit code
	}
	if o.output == "json" {
		if err := f.writeJSON(out); err != nil {
			return err
		}
	} else {
		f.show(out, report.NewPage(out))
	}
	return f.exitError()
}

func (o *clusterOptions) planChanges(ctx context.Context, s *connect.Cluster) (*plannedChanges, error) {
	f := &plannedChanges{noRoutes: s.Setup.RoutesOff, noService: s.Setup.ServicesOff, assumed: s.Setup.Cloud.Assumed}
	var err error
	nodes := func() []*v1.Node { return s.Nodes }
	if f.noRoutes == "" {
		controller := routes.New(s.Cloud, nodes, routes.NewConfigMapLedger(s.Kubernetes), nil, routes.Options{
			RouterID: s.Config.Route.RouterID, AddressPairsOnly: s.Config.Route.AddressPairsOnly, ClusterCIDRs: s.Setup.ClusterCIDRs, Region: s.Config.Global.Region,
		})
		preview, err := controller.Preview(ctx)
		if err != nil {
			return nil, fmt.Errorf("plan routes: %w", err)
		}
		f.routes, f.unrouted = preview.Steps, preview.Problems
		f.routeWarnings = lists.Map(preview.Warnings, routes.Warning.String)
	}
	if f.noService != "" {
		return f, nil
	}
	f.services, err = o.planServices(ctx, s, s.Cloud)
	return f, err
}

// planServices returns what the controller manager would do for the Services in a cloud.
func (o *clusterOptions) planServices(ctx context.Context, s *connect.Cluster, api cloudapi.Cloud) ([]loadbalancer.Preview, error) {
	options := loadbalancer.Options{
		Config: s.Config.LoadBalancer, Classes: s.Config.LoadBalancerClasses, ClusterCIDRs: s.Setup.ClusterCIDRs, ClusterName: s.Setup.ClusterName,
		Certificates: s.Cloud,
		Secrets: func(ctx context.Context, namespace, name string) (*v1.Secret, error) {
			return secrets.Get(ctx, s.Kubernetes, namespace, name)
		},
	}
	if s.Setup.RoutesOff == "" && !s.Config.Route.AddressPairsOnly {
		options.Endpoints = func(ctx context.Context, service *v1.Service) ([]*discovery.EndpointSlice, error) {
			all, err := endpoints.List(ctx, s.Kubernetes, service)
			if err != nil {
				return nil, err
			}
			return readiness.WithGatedPodsReady(ctx, s.Kubernetes, service, all)
		}
	}
	identity := func(context.Context) (string, error) { return s.UID, nil }
	services := func() []*v1.Service { return s.Services }
	previews, err := loadbalancer.New(api, s.Kubernetes, identity, func() []*v1.Node { return s.Nodes }, services, options).Plan(ctx)
	if err != nil {
		return nil, fmt.Errorf("plan load balancers: %w", err)
	}
	return previews, nil
}

// stepCount returns the number of steps, errorCount that of Services with an error.
func (f *plannedChanges) stepCount() int {
	n := len(f.routes)
	for _, s := range f.services {
		n += len(s.Steps)
	}
	return n
}

func (f *plannedChanges) errorCount() int {
	n := 0
	for _, s := range f.services {
		if s.Err != nil {
			n++
		}
	}
	return n
}

func (f *plannedChanges) exitError() error {
	switch {
	case f.errorCount()+len(f.unrouted) > 0:
		return &ExitError{Code: 1}
	case f.stepCount() > 0:
		return &ExitError{Code: exitChanges}
	default:
		return nil
	}
}

func (f *plannedChanges) show(out io.Writer, p *report.Page) {
	number := 0
	list := func(steps []step.Step) {
		for _, s := range steps {
			number++
			p.Hang(out, fmt.Sprintf("%3d. ", number), s.String())
		}
	}
	switch {
	case f.noRoutes != "":
		report.Line(out, "%s", p.Paint("Routes were left out: "+f.noRoutes+".", color.Faint))
	case len(f.routes)+len(f.unrouted)+len(f.routeWarnings) > 0:
		report.Line(out, "%s", p.Paint("Routes", color.Bold))
		list(f.routes)
		for _, warning := range f.routeWarnings {
			p.Hang(out, "     ", "Note: "+warning, color.FgYellow)
		}
		for _, problem := range f.unrouted {
			p.Hang(out, "     ", "Error: "+problem.Err.Error(), color.FgRed)
		}
	}
	if f.noService != "" {
		report.Line(out, "%s", p.Paint("Load balancers were left out: "+f.noService+".", color.Faint))
	}
	for _, s := range f.services {
		if len(s.Steps) == 0 && s.Err == nil && len(s.Notices) == 0 {
			continue
		}
		report.Line(out, "%s", p.Paint("Service "+s.Service.String(), color.Bold))
		list(s.Steps)
		for _, notice := range s.Notices {
			p.Hang(out, "     ", "Note: "+notice, color.FgYellow)
		}
		if s.Err != nil {
			p.Hang(out, "     ", "Error: "+s.Err.Error(), color.FgRed)
		}
	}
	if f.assumed != "" {
		p.Hang(out, "", "The controller manager may have other settings, and do otherwise: "+f.assumed+". Pass its file with --cloud-config.", color.FgYellow)
	}
	report.Line(out, "%s", f.summary())
}

func (f *plannedChanges) summary() string {
	text := "Nothing would change."
	if n := f.stepCount(); n > 0 {
		text = step.Count(n, "step") + " would be taken. Nothing was changed."
	}
	if n := f.errorCount(); n > 0 {
		text += fmt.Sprintf(" %s cannot be served.", step.Count(n, "Service"))
	}
	if n := len(f.unrouted); n > 0 {
		text += fmt.Sprintf(" %s cannot be routed.", step.Count(n, "pod CIDR"))
	}
	return text
}

// writeJSON writes the forecast for programs; its keys are stable.
func (f *plannedChanges) writeJSON(out io.Writer) error {
	type service struct {
		Service string   `json:"service"`
		Steps   []string `json:"steps"`
		Notices []string `json:"notices,omitempty"`
		Error   string   `json:"error,omitempty"`
	}
	texts := func(steps []step.Step) []string {
		all := []string{}
		for _, s := range steps {
			all = append(all, s.String())
		}
		return all
	}
	unrouted := []string{}
	for _, problem := range f.unrouted {
		unrouted = append(unrouted, problem.Err.Error())
	}
	services := []service{}
	for _, s := range f.services {
		entry := service{Service: s.Service.String(), Steps: texts(s.Steps), Notices: s.Notices}
		if s.Err != nil {
			entry.Error = s.Err.Error()
		}
		services = append(services, entry)
	}
	return report.WriteJSON(out, struct {
		Changes       int       `json:"changes"`
		Routes        []string  `json:"routes"`
		Unrouted      []string  `json:"unrouted"`
		RouteWarnings []string  `json:"routeWarnings,omitempty"`
		RoutesLeftOut string    `json:"routesLeftOut,omitempty"`
		Services      []service `json:"services"`
		LeftOut       string    `json:"servicesLeftOut,omitempty"`
		Assumed       string    `json:"settingsAssumed,omitempty"`
	}{f.stepCount(), texts(f.routes), unrouted, f.routeWarnings, f.noRoutes, services, f.noService, f.assumed})
}
