package loadbalancer_test

import (
	"context"
	"net/netip"
	"testing"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer"
)

func TestOptionsFor_PodsDependOnRoutes(t *testing.T) {
	for name, tt := range map[string]struct{ routesOn, pairsOnly, wantCIDRs, wantPodMembers bool }{
		"routes on the router": {routesOn: true, wantCIDRs: true, wantPodMembers: true},
		"address pairs only":   {routesOn: true, pairsOnly: true, wantCIDRs: true},
		"routes are off":       {},
	} {
		got := loadbalancer.OptionsFor(&config.Config{Route: config.Route{AddressPairsOnly: tt.pairsOnly}}, loadbalancer.Environment{
			ClusterCIDRs: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}, RoutesOn: tt.routesOn,
			Endpoints: func(context.Context, *v1.Service) ([]*discovery.EndpointSlice, error) { return nil, nil },
		})
		if len(got.ClusterCIDRs) > 0 != tt.wantCIDRs || got.Endpoints != nil != tt.wantPodMembers || got.LocalEndpoints == nil {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
