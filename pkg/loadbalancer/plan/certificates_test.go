package plan_test

import (
	"fmt"
	"strings"
	"testing"

	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// TestCertificates_StepOrder: one that a listener may still have is never deleted.
func TestCertificates_StepOrder(t *testing.T) {
	next := tree.Certificate{Secret: "web", Digest: "2"}.PendingRef()
	listener := func(port int, refs ...string) tree.Listener {
		return tree.Listener{
			ID: fmt.Sprint("listener-", port), Name: "listener_0_kube_service_blue_shop_web", Tags: []string{"kube_service_blue_shop_web"}, Protocol: tree.TerminatedHTTPS, Port: port,
			Settings: tree.ListenerSettings{DefaultTLSContainerRef: &refs[0], SNIContainerRefs: refs[1:]},
		}
	}
	balancer := func(listeners ...tree.Listener) *tree.Balancer {
		return &tree.Balancer{ID: "lb", Name: "kube_service_blue_shop_web", Tags: []string{"kube_service_blue_shop_web"}, Provisioning: tree.Active, Listeners: listeners}
	}
	stored := []tree.Certificate{{Ref: "1", Secret: "web"}}
	for name, tt := range map[string]struct {
		want   []tree.Listener
		actual tree.Actual
		gone   bool
		steps  string
	}{
		"new": {[]tree.Listener{listener(443, next)}, tree.Actual{}, false, "StoreCertificate CreateLoadBalancer"},
		"renewed, for two ports": {
			[]tree.Listener{listener(443, next), listener(444, next)},
			tree.Actual{Balancer: balancer(listener(443, "1"), listener(444, "1")), Certificates: stored}, false,
			"StoreCertificate UpdateListener UpdateListener DeleteCertificate",
		},
		"nothing to do":          {[]tree.Listener{listener(443, "1")}, tree.Actual{Balancer: balancer(listener(443, "1")), Certificates: stored}, false, ""},
		"left by an earlier one": {[]tree.Listener{listener(443, "2")}, tree.Actual{Balancer: balancer(listener(443, "2")), Certificates: stored}, false, "DeleteCertificate"},
		"on a former load balancer that others have too": {
			[]tree.Listener{listener(443, "2")},
			tree.Actual{Balancer: balancer(listener(443, "2")), Certificates: stored, Former: []tree.Balancer{{ID: "theirs", Provisioning: tree.Failed, Listeners: []tree.Listener{listener(443, "1")}}}}, false, "",
		},
		"the port is gone":       {[]tree.Listener{}, tree.Actual{Balancer: balancer(listener(443, "1")), Certificates: stored}, false, "DeleteListener DeleteCertificate"},
		"the Service is gone":    {nil, tree.Actual{Balancer: balancer(listener(443, "1")), Certificates: stored}, true, "DeleteLoadBalancer DeleteCertificate"},
		"only certificates left": {nil, tree.Actual{Certificates: stored}, true, "DeleteCertificate"},
	} {
		desired := tree.Desired{BalancerName: "kube_service_blue_shop_web", CascadeDelete: true, Gone: tt.gone, Balancer: tree.Balancer{Name: "kube_service_blue_shop_web", Listeners: tt.want},
			Capabilities: tree.Capabilities{Version: tree.Version{Major: 2, Minor: 29}, Provider: "amphora"}}
		tt.actual.Owned = true
		var got []string
		for _, s := range plan.Plan(desired, tt.actual) {
			if kind := strings.TrimPrefix(fmt.Sprintf("%T", s), "plan."); kind != "UpdateLoadBalancer" { // its tags
				got = append(got, kind)
			}
		}
		if text := strings.Join(got, " "); text != tt.steps {
			t.Errorf("%s: got %s, want %s", name, text, tt.steps)
		}
	}
}
