package loadbalancer_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	simulator "underlay/sandbox/openstack"
)

var keepsFloatingIP = annotate("keep-floatingip", "true")

func withoutKeepAnnotation(s *v1.Service) { delete(s.Annotations, prefix+"keep-floatingip") }

// expectKeepRequest waits for several drift checks. It checks the only floating IP, and the number of its updates since
// the last call.
func (f *fixture) expectKeepRequest(want bool, updates int) {
	f.t.Helper()
	pass(5 * time.Minute)
	writes := lists.Filter(f.calls(), func(call string) bool { return strings.HasPrefix(call, "PUT /v2.0/floatingips") })
	if all := f.cloud.FloatingIPs(); len(all) != 1 || all[0].PortID == "" || owner.HasKeepRequest(all[0].Description) != want || len(writes) != updates {
		f.t.Errorf("got %+v after %q, want the request %t after %d updates", all, writes, want, updates)
	}
	f.cloud.ResetCalls()
}

func TestKeepRequest_FollowsTheService(t *testing.T) {
	life(t, 1, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		created := w.cloud.FloatingIPs()[0]
		w.expectKeepRequest(false, 0)
		w.change("web", keepsFloatingIP)
		w.expectKeepRequest(true, 1)
		w.change("web", withoutKeepAnnotation)
		w.expectKeepRequest(false, 1)
		w.change("web", annotate("load-balancer-ip", created.Address))
		w.expectKeepRequest(true, 1)
		w.change("web", annotate("keep-floatingip", "false"))
		w.expectKeepRequest(false, 1)
		if got := w.cloud.FloatingIPs()[0].Description; got != created.Description {
			t.Errorf("got %q, want %q", got, created.Description)
		}
	})
}

func TestKeepRequest_OfNewService(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		defer w.start().end()
		w.service("web", keepsFloatingIP)
		w.expectKeepRequest(true, 0)
	})
}

func TestKeepRequest_OfInvalidService(t *testing.T) {
	life(t, 1, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.change("web", annotate("keep-floatingip", "perhaps", "lb-method", "none"))
		w.expectKeepRequest(true, 1)
		w.change("web", annotate("floating-network-id", "public", "load-balancer-ip", "nowhere", "class", "unknown"))
		w.expectKeepRequest(true, 0)
	})
}

func TestKeepRequest_OnSharedBalancer(t *testing.T) {
	life(t, 1, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.share("api", keepsFloatingIP, tcp(81))
		w.expectKeepRequest(true, 1)
		w.change("web", keepsFloatingIP)
		w.change("api", withoutKeepAnnotation)
		w.expectKeepRequest(true, 0)
		w.change("web", withoutKeepAnnotation)
		w.expectKeepRequest(false, 1)
		w.change("api", keepsFloatingIP)
		w.expectKeepRequest(true, 1)
		w.delete("web")
		w.expectKeepRequest(true, 1) // the remaining Service inherits the floating IP
	})
}

func TestKeepRequest_OnExistingFloatingIP(t *testing.T) {
	web := owner.Service{Namespace: "shop", Name: "web"}
	for description, recorded := range map[string]bool{
		owner.Cluster{Name: clusterName, UID: clusterUID}.FloatingIPDescription(web): true,
		owner.FloatingIPPrefix + "shop/web from cluster " + clusterName:              true,
		owner.Cluster{Name: clusterName, UID: "another"}.FloatingIPDescription(web):  false,
		"reserved by the user": false,
	} {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 1)
			defer w.start().end()
			f := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, Description: description})
			w.service("web", annotate("load-balancer-ip", f.Address))
			pass(5 * time.Minute)
			if got := w.cloud.FloatingIPs()[0].Description; got != owner.WithKeepRequest(description, recorded) {
				t.Errorf("%q became %q", description, got)
			}
		})
	}
}

func TestKeepRequest_RefusalBlocksNothing(t *testing.T) {
	life(t, 1, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.cloud.AddFault(simulator.Fault{Match: "PUT /v2.0/floatingips/*", Status: http.StatusForbidden})
		w.change("web", keepsFloatingIP)
		pass(time.Minute)
		w.change("web", func(s *v1.Service) { s.Spec.Ports = []v1.ServicePort{tcp(443)} })
		w.join(1)
		pass(5 * time.Minute)
		b, status := w.balancer("web"), w.get("web").Status
		if len(b.Listeners) != 1 || b.Listeners[0].Port != 443 || len(b.Pools) != 1 || len(b.Pools[0].Members) != 2 || len(status.LoadBalancer.Ingress) == 0 {
			t.Errorf("got %+v and the status %+v", b, status)
		}
		if len(status.Conditions) == 0 || !strings.Contains(status.Conditions[0].Message, "its Service asks to keep it") {
			t.Errorf("the condition does not report the refusal: %+v", status.Conditions)
		}
	})
}
