package routes_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/routers"
	v1 "k8s.io/api/core/v1"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/batch"
	"underlay/internal/cloud"
	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

// A node that came after the last ListRoutes is looked at when its route is asked for.
func TestCreateRoute_NewNode(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 1)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.join(1, 2)
		pass(time.Millisecond)
		err := p.controller.CreateRoute(t.Context(), "kubernetes", "", &cloudprovider.Route{
			TargetNode: "node-001", DestinationCIDR: w.podCIDRs(1)[0],
		})
		if err != nil {
			t.Fatal(err)
		}
		w.wantRoutes()
		w.wantPairs()
	})
}

func TestCreateRoute_UnknownNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.join(0, 1)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		for _, route := range []cloudprovider.Route{
			{TargetNode: "nobody", DestinationCIDR: "10.244.9.0/24"},
			{TargetNode: "node-000", DestinationCIDR: "10.244.9.0/24"},
		} {
			err := p.controller.CreateRoute(t.Context(), "kubernetes", "", &route)
			if err == nil || !strings.Contains(err.Error(), string(route.TargetNode)) || !strings.Contains(err.Error(), "10.244.9.0/24") {
				t.Errorf("got %v, want an error that names %s and its CIDR", err, route.TargetNode)
			}
		}
		w.wantRoutes()
	})
}

// What a node wants is not deleted, whoever asks: the question may be old.
func TestDeleteRoute_KeepsDesired(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 2)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		listed, err := p.controller.ListRoutes(t.Context(), "kubernetes")
		if err != nil || len(listed) != 2 {
			t.Fatalf("listed %d routes: %v", len(listed), err)
		}
		for _, route := range listed {
			if err := p.controller.DeleteRoute(t.Context(), "kubernetes", route); err != nil {
				t.Error(err)
			}
		}
		w.wantRoutes()
		w.wantPairs()
	})
}

func TestDeleteRoute_Invalid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		p := w.start()
		defer p.end()
		err := p.controller.DeleteRoute(t.Context(), "kubernetes", &cloudprovider.Route{Name: "x", DestinationCIDR: "nonsense"})
		if err == nil {
			t.Error("got no error")
		}
	})
}

// The router that was found is deleted and another one takes its subnet.
func TestRouter_Changed(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron, findsRouter)
		w.join(0, 3)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.cloud.SetRoutes(w.cloud.RouterID, nil)
		w.cloud.DetachSubnet(w.cloud.RouterID, w.cloud.Nodes.SubnetIDs[0])
		w.deleteRouter()
		w.cloud.RouterID = w.cloud.AddRouter(simulator.RouterSpec{Name: "second", SubnetIDs: w.cloud.Nodes.SubnetIDs})
		pass(30 * time.Second)
		w.wantRoutes()
	})
}

// deleteRouter deletes the router as its owner does, over the API.
func (c *cluster) deleteRouter() {
	c.t.Helper()
	provider, err := openstack.NewClient(simulator.Endpoint + "/identity/v3")
	if err != nil {
		c.t.Fatal(err)
	}
	provider.HTTPClient.Transport = c.cloud.Transport()
	err = openstack.Authenticate(c.t.Context(), provider, gophercloud.AuthOptions{
		IdentityEndpoint: simulator.Endpoint + "/identity/v3",
		Username:         "demo", Password: "simulated", TenantName: "demo", DomainName: "Default",
	})
	if err != nil {
		c.t.Fatal(err)
	}
	neutron, err := openstack.NewNetworkV2(provider, gophercloud.EndpointOpts{})
	if err != nil {
		c.t.Fatal(err)
	}
	if err := routers.Delete(c.t.Context(), neutron, c.cloud.RouterID).ExtractErr(); err != nil {
		c.t.Fatal(err)
	}
}

func TestRouter_NotFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.routerID = "aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee"
		w.join(0, 1)
		p := w.start()
		defer p.end()
		pass(time.Minute)
		wantError(t, p, w.routerID, "[Route] router-id")
	})
}

func TestRouter_NoExtraRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.cloud.SetExtension("extraroute", false)
		w.join(0, 1)
		p := w.start()
		defer p.end()
		pass(15 * time.Second)
		_, err := p.controller.ListRoutes(t.Context(), "kubernetes")
		if !errors.Is(err, cloud.ErrUnsupported) || !strings.Contains(err.Error(), "extraroute") {
			t.Errorf("got %v, want an error that names the extension", err)
		}
	})
}

// The cloud is down when we start, and comes back.
func TestStart_CloudDown(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 3)
		w.cloud.AddFault(simulator.Fault{Match: "*", Kind: simulator.DropBefore})
		p := w.start()
		defer p.end()
		pass(5 * time.Minute)
		w.cloud.ClearFaults()
		w.settle(2 * time.Minute)
		w.wantRoutes()
		w.wantPairs()
	})
}

func TestPlan_DryRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.join(0, 2)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.cloud.SetRoutes(w.cloud.RouterID, nil)
		w.cloud.ResetCalls()
		preview, err := p.controller.Preview(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if steps := preview.Steps; len(steps) != 1 || !strings.HasPrefix(steps[0].String(), "add 2 routes to router "+w.cloud.RouterID) {
			t.Errorf("got plan %v, want one step that adds two routes", steps)
		}
		atMost(t, "writes", w.cloud.Count("PUT *"), 0)
	})
}

// After its end a controller writes nothing more.
func TestStop_RefusesWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.join(0, 1)
		p := w.start()
		w.settle(time.Minute)
		p.end()
		w.cloud.SetRoutes(w.cloud.RouterID, nil)
		if _, err := p.controller.ListRoutes(t.Context(), "kubernetes"); err != nil {
			t.Fatal(err)
		}
		err := p.controller.CreateRoute(t.Context(), "kubernetes", "", &cloudprovider.Route{
			TargetNode: "node-000", DestinationCIDR: w.podCIDRs(0)[0],
		})
		if !errors.Is(err, batch.ErrClosed) {
			t.Errorf("got %v, want %v", err, batch.ErrClosed)
		}
	})
}

func TestMetrics_LatestObservation(t *testing.T) {
	routes.RegisterMetrics()
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, maxRoutes(5))
		w.cloud.SetRoutes(w.cloud.RouterID, []simulator.RouteState{route("192.168.0.0/24", "10.0.0.200")})
		w.join(0, 6)
		portless := w.server(7)
		w.cloud.DeleteServer(w.servers[portless.Name].ID)
		w.register(portless)
		p := w.start()
		defer p.end()
		pass(25 * time.Second)
		want := map[string]float64{
			"underlay_routes_desired": 7, "underlay_routes_healthy": 4, "underlay_routes_without_next_hop": 1,
			"underlay_routes_leftover": 0, "underlay_routes_contested": 0,
			"underlay_router_routes": 5, "underlay_router_routes_own": 4, "underlay_router_routes_limit": 5,
		}
		if diff := cmp.Diff(want, gauges(t)); diff != "" {
			t.Errorf("gauges (-want +got):\n%s", diff)
		}
	})
}

func gauges(t *testing.T) map[string]float64 {
	t.Helper()
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]float64{}
	for _, family := range families {
		if strings.HasPrefix(family.GetName(), "underlay_route") && family.GetMetric()[0].GetGauge() != nil {
			values[family.GetName()] = family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	return values
}

// The tables from which the reference pages are generated have no empty entries.
func TestReferenceTables_Complete(t *testing.T) {
	for _, e := range routes.Events {
		if e.Reason == "" || e.Object == "" || e.Meaning == "" || e.Advice == "" || e.Type != v1.EventTypeNormal && e.Type != v1.EventTypeWarning {
			t.Errorf("event %+v lacks something", e)
		}
	}
	for _, m := range routes.Metrics() {
		if m.Name == "" || m.Meaning == "" || m.Type != "gauge" && m.Type != "counter" {
			t.Errorf("metric %+v lacks something", m)
		}
	}
}

// The gauges that alerts use show a deleted router, and a full one only while a node is waiting for a route.
func TestMetrics_FollowRouter(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron, maxRoutes(3))
		w.join(0, 4)
		p := w.start()
		defer p.end()
		pass(time.Minute)
		if g := gauges(t); g["underlay_router_routes_limit"] != 3 {
			t.Errorf("a full router: got %v", g)
		}
		w.leave(0, 1, true)
		pass(time.Minute)
		w.wantRoutes()
		if g := gauges(t); g["underlay_router_routes_limit"] != 0 || g["underlay_routes_healthy"] != 3 {
			t.Errorf("with room for all: got %v", g)
		}
		w.cloud.AddFault(simulator.Fault{Match: "GET /v2.0/routers/*", Status: 404, Type: "RouterNotFound"})
		pass(3 * time.Minute)
		if g := gauges(t); g["underlay_routes_desired"] != 3 || g["underlay_routes_healthy"] != 0 {
			t.Errorf("without a router: got %v", g)
		}
	})
}
