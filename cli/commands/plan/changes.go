package plan

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/cli/connect"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/endpoints"
	"underlay/pkg/loadbalancer/secrets"
	"underlay/pkg/routes"
)

// Changes are what the controller manager would change.
type Changes struct {
	Routes   []step.Step
	Unrouted []routes.Problem
	// RouteWarnings are about routes that stay although a setting speaks against them.
	RouteWarnings []string
	Services      []loadbalancer.Preview
	// RoutesOff and ServicesOff are why those were skipped.
	RoutesOff, ServicesOff string
	// assumed is why the controller manager's cloud.conf was not read.
	assumed string
}

// Predict returns what the controller manager would change in a cluster that has been read.
func Predict(ctx context.Context, s *connect.Cluster) (*Changes, error) {
	f := &Changes{RoutesOff: s.Setup.RoutesOff, ServicesOff: s.Setup.ServicesOff, assumed: s.Setup.Cloud.Assumed}
	var err error
	nodes := func() []*v1.Node { return s.Nodes }
	if f.RoutesOff == "" {
		controller := routes.New(s.Cloud, nodes, routes.NewConfigMapLedger(s.Kubernetes), nil, routes.OptionsFor(s.Config, s.Setup.ClusterCIDRs))
		preview, err := controller.Preview(ctx)
		if err != nil {
			return nil, fmt.Errorf("plan routes: %w", err)
		}
		f.Routes, f.Unrouted = preview.Steps, preview.Problems
		f.RouteWarnings = lists.Map(preview.Warnings, routes.Warning.String)
	}
	if f.ServicesOff != "" {
		return f, nil
	}
	f.Services, err = Services(ctx, s, s.Cloud)
	return f, err
}

// Services returns what the controller manager would do for the Services in a cloud.
func Services(ctx context.Context, s *connect.Cluster, api cloudapi.Reader) ([]loadbalancer.Preview, error) {
	options := loadbalancer.OptionsFor(s.Config, loadbalancer.Environment{
		ClusterName: s.Setup.ClusterName, ClusterCIDRs: s.Setup.ClusterCIDRs, RoutesOn: s.Setup.RoutesOff == "",
		Secrets: func(ctx context.Context, namespace, name string) (*v1.Secret, error) {
			return secrets.Get(ctx, s.Kubernetes, namespace, name)
		},
		Endpoints: func(ctx context.Context, service *v1.Service) ([]*discovery.EndpointSlice, error) {
			return endpoints.List(ctx, s.Kubernetes, service)
		},
	})
	previews, err := loadbalancer.NewPreviewer(loadbalancer.PreviewSources{
		Cloud: api, Certificates: s.Cloud, Kubernetes: s.Kubernetes,
		ReadUID:  func(context.Context) (string, error) { return s.UID, nil },
		Nodes:    func() []*v1.Node { return s.Nodes },
		Services: func() []*v1.Service { return s.Services },
	}, options).Plan(ctx)
	if err != nil {
		return nil, fmt.Errorf("plan load balancers: %w", err)
	}
	return previews, nil
}

// stepCount returns the number of steps, errorCount that of Services with an error.
func (f *Changes) stepCount() int {
	n := len(f.Routes)
	for _, s := range f.Services {
		n += len(s.Steps)
	}
	return n
}

func (f *Changes) errorCount() int {
	n := 0
	for _, s := range f.Services {
		if s.Err != nil {
			n++
		}
	}
	return n
}
