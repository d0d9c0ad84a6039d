package migrate

import (
	"context"
	"fmt"
	"time"

	"underlay/cli/commands/plan"
	"underlay/cli/commands/status"
	"underlay/cli/connect"
	"underlay/cli/locate"
	"underlay/cli/migration"
	"underlay/internal/cloud"
	"underlay/pkg/config"
)

// forecast lists the cloud objects that Underlay takes over, and the changes to them.
type forecast struct {
	ClusterName string            `json:"clusterName,omitempty"`
	Services    []serviceForecast `json:"services"`
	Routes      []string          `json:"routes"`
	// RoutesOff is why Underlay does not manage pod routes in this cluster.
	RoutesOff string `json:"routesLeftOut,omitempty"`
	// ServicesOff is the same for load balancers.
	ServicesOff string          `json:"servicesLeftOut,omitempty"`
	Volumes     []status.Volume `json:"volumes,omitempty"`
	// Unread is the error if the cloud could not be read.
	Unread string `json:"unread,omitempty"`
	// RouteWarnings are about routes that stay although a setting speaks against them.
	RouteWarnings []string `json:"routeWarnings,omitempty"`
	// stops and unchecked go to the top of the plan.
	stops, unchecked []string
}

// serviceForecast is one Service with the load balancer that is taken over.
type serviceForecast struct {
	Service  string   `json:"service"`
	Balancer string   `json:"loadBalancer"`
	Steps    []string `json:"steps"`
	Notices  []string `json:"notices,omitempty"`
	Error    string   `json:"error,omitempty"`
	// ErrorIfRecreated is the error that the Service would get if it were deleted and created again.
	ErrorIfRecreated string `json:"errorIfRecreated,omitempty"`
}

func (f *forecast) fill(name string, predicted *plan.Changes) {
	f.ClusterName, f.RoutesOff, f.ServicesOff = name, predicted.RoutesOff, predicted.ServicesOff
	for _, s := range predicted.Routes {
		f.Routes = append(f.Routes, s.String())
	}
	for _, problem := range predicted.Unrouted {
		f.Routes = append(f.Routes, "cannot be routed: "+problem.Err.Error())
	}
	f.RouteWarnings = predicted.RouteWarnings
	for _, p := range predicted.Services {
		one := serviceForecast{Service: p.Service.String(), Balancer: p.BalancerID, Steps: []string{}, Notices: p.Notices}
		for _, s := range p.Steps {
			one.Steps = append(one.Steps, s.String())
		}
		if p.Err != nil {
			one.Error = p.Err.Error()
		}
		if p.RecreationErr != nil {
			one.ErrorIfRecreated = p.RecreationErr.Error()
		}
		f.Services = append(f.Services, one)
	}
}

// cloudTimeout is how long the cloud may take for its first response.
const cloudTimeout = 30 * time.Second

// planCloudChanges returns what `underlay plan` would print with the flags of the running controller manager, or the
// volumes of the running driver.
func (o *Options) planCloudChanges(ctx context.Context, s *connect.Cluster, r *migration.Running, cfg *config.Config, copied, routesOff bool) *forecast {
	f := &forecast{Services: []serviceForecast{}, Routes: []string{}}
	fail := func(err error) *forecast {
		f.Unread = err.Error()
		return f
	}
	flags := locate.Flags{OSCloud: o.Target.OSCloud}
	if routesOff {
		flags.ConfigureRoutes = new(false)
	}
	setup, err := locate.Of(ctx, s.Kubernetes, r, locate.Conf{Config: cfg, Local: copied}, flags, o.Target.Machine())
	if err != nil {
		return fail(err)
	}
	first, cancel := context.WithTimeout(ctx, cloudTimeout)
	defer cancel()
	if err := setup.Cloud.Client.Check(first); err != nil && !cloud.Forbidden(err) { // the driver's credentials may not read networks
		return fail(fmt.Errorf("the cloud is not reachable from here: %w", setup.Cloud.Explain(err)))
	}
	seen := *s
	seen.Use(setup)
	if r.Program == migration.Driver {
		f.Volumes, err = status.Volumes(ctx, &seen)
		if err != nil {
			return fail(err)
		}
		return f
	}
	predicted, err := plan.Predict(ctx, &seen)
	if err != nil {
		return fail(err)
	}
	f.findStops(ctx, &seen, predicted)
	f.fill(setup.ClusterName, predicted)
	return f
}
