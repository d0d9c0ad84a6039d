package loadbalancer_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/component-base/metrics/legacyregistry"

	simulator "underlay/sandbox/openstack"
)

// wantNotServing lets two resyncs pass, and checks the reasons of a Service in underlay_service_not_serving.
func (f *fixture) wantNotServing(name string, want ...string) {
	f.t.Helper()
	pass(2 * time.Minute)
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		f.t.Fatal(err)
	}
	var got []string
	for _, family := range families {
		for _, series := range family.GetMetric() {
			labels := series.GetLabel() // namespace, reason, service
			if family.GetName() == "underlay_service_not_serving" && labels[2].GetValue() == name && series.GetGauge().GetValue() > 0 {
				got = append(got, labels[1].GetValue())
			}
		}
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("Service %s: got reasons %q in the gauge, want %q", name, got, want)
	}
}

func TestNotServing_Reasons(t *testing.T) {
	disable := func(w *fixture, id string) {
		w.cloud.EditLoadBalancer(id, simulator.Attributes{"admin_state_up": false})
	}
	for name, c := range map[string]struct {
		cause func(*fixture, simulator.LoadBalancerState)
		want  string
	}{
		"disabled":          {func(w *fixture, b simulator.LoadBalancerState) { disable(w, b.ID) }, "Disabled"},
		"listener disabled": {func(w *fixture, b simulator.LoadBalancerState) { disable(w, b.Listeners[0].ID) }, "Disabled"},
		"pool disabled":     {func(w *fixture, b simulator.LoadBalancerState) { disable(w, b.Pools[0].ID) }, "Disabled"},
		"offline": {func(w *fixture, b simulator.LoadBalancerState) {
			w.cloud.SetLoadBalancerOperatingStatus(b.ID, "OFFLINE")
		}, "Offline"},
		"members fail": {func(w *fixture, b simulator.LoadBalancerState) { w.cloud.SetLoadBalancerOperatingStatus(b.ID, "ERROR") }, "NoHealthyMember"},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, local, func(_ *testing.T, w *fixture, _ *process) {
				w.pods("web", "-10.244.0.5") // an endpoint counts even if it is not ready
				w.wantNotServing("web")
				c.cause(w, w.balancer("web"))
				w.wantNotServing("web", c.want)
				w.pods("web")
				w.wantNotServing("web", "NoPods")
				w.wantCondition("web", "True Served", "")
				w.pods("web", "10.244.0.5")
				w.wantNotServing("web", c.want)
				w.delete("web")
				w.wantNotServing("web")
			})
		})
	}
}

func TestNotServing_ProviderAlwaysShowsOffline(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		p := w.start()
		defer p.end()
		w.service("web", nil)
		pass(10 * time.Second)
		id := w.balancer("web").ID
		w.cloud.SetLoadBalancerOperatingStatus(id, "OFFLINE")
		w.settle(time.Minute)
		w.wantNotServing("web")
		w.cloud.EditLoadBalancer(id, simulator.Attributes{"admin_state_up": false})
		w.wantNotServing("web", "Disabled")
		w.cloud.EditLoadBalancer(id, simulator.Attributes{"admin_state_up": true})
		w.wantNotServing("web")
	})
}

func TestNotServing_EndpointsUnreadable(t *testing.T) {
	life(t, 2, nil, local, func(_ *testing.T, w *fixture, _ *process) {
		w.kube.PrependReactor("list", "endpointslices", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, errors.New("forbidden")
		})
		w.cloud.SetLoadBalancerOperatingStatus(w.balancer("web").ID, "ERROR")
		w.wantNotServing("web", "NoHealthyMember")
	})
}

func TestNotServing_SharedLoadBalancer(t *testing.T) {
	life(t, 2, []string{"create-monitor=true"}, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.service("guest", annotate("load-balancer-id", w.balancer("web").ID), tcp(81))
		w.settle(time.Minute)
		for _, pool := range w.balancer("web").Pools {
			for _, m := range pool.Members {
				if m.Port == 30081 {
					w.cloud.SetMemberOperatingStatus(m.ID, "ERROR")
				}
			}
		}
		w.wantNotServing("guest", "NoHealthyMember")
		w.wantNotServing("web")
		w.cloud.AddFault(simulator.Fault{Match: "GET */status", Status: 403})
		w.wantNotServing("web", "NoHealthyMember")
	})
}

func TestNotServing_NoAmphoraCapacity(t *testing.T) {
	for name, c := range map[string]struct {
		cause func(w *fixture, id string)
		want  string
	}{
		"amphora dies": {func(w *fixture, id string) {
			w.cloud.StartHealthManager()
			w.cloud.KillAmphora(id)
		}, "Failed"},
		"load balancer is deleted": {func(w *fixture, id string) { w.cloud.DeleteLoadBalancer(id) }, "Missing"},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
				pass(5 * time.Minute) // the Service is no longer new
				w.cloud.SetAmphoraBootFault(simulator.BootWithoutHost)
				c.cause(w, w.balancer("web").ID)
				w.service("new", nil)
				pass(time.Minute)
				for range 10 {
					w.wantNotServing("web", c.want)
					w.wantNotServing("new")
				}
				w.cloud.SetAmphoraBootFault(simulator.NoBootFault)
				pass(time.Hour)
				w.wantNotServing("web")
			})
		})
	}
}

func TestNotServing_ReportedWhileRecreationHangs(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		pass(5 * time.Minute)
		w.cloud.SetAmphoraBootFault(simulator.BootWithoutAgent)
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		w.wantNotServing("web", "Missing")
	})
}

func TestNotServing_InErrorWithClients(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		pass(5 * time.Minute)
		id := w.balancer("web").ID
		w.cloud.SetLoadBalancerOpenConnections(id, 3)
		w.cloud.SetLoadBalancerStatus(id, "ERROR")
		for range 5 {
			w.wantNotServing("web")
		}
	})
}

func TestNotServing_PoolWithoutMembers(t *testing.T) {
	life(t, 2, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.change("web", annotate("node-selector", "role=missing"))
		w.wantNotServing("web", "NoHealthyMember")
	})
}
