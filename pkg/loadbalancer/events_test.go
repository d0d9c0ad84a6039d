package loadbalancer_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// told are the texts of the framework's events, each once.
func (f *fixture) told() []string {
	f.t.Helper()
	events, err := f.kube.CoreV1().Events("").List(f.t.Context(), metav1.ListOptions{})
	if err != nil {
		f.t.Fatal(err)
	}
	texts := map[string]bool{}
	for _, e := range events.Items {
		if e.Type == v1.EventTypeWarning {
			texts[e.Message] = true
		}
	}
	return slices.Sorted(maps.Keys(texts))
}

// One failure, tried again and again, is one event with a count.
func TestEvents_OnePerFailure(t *testing.T) {
	skip.Slow(t)
	for name, spoil := range map[string]func(w *fixture){
		"no floating IP is left":   func(w *fixture) { w.cloud.SetQuota(w.cloud.ProjectID(), "floatingip", 0) },
		"no listener is left":      func(w *fixture) { w.cloud.SetLoadBalancerQuota("", "listener", 0) },
		"no load balancer is left": func(w *fixture) { w.cloud.SetLoadBalancerQuota("", "load_balancer", 0) },
		"Neutron refuses the VIP, in a sentence with an id": func(w *fixture) {
			w.cloud.SetOctaviaVersion("2.26")
			w.cloud.SetQuota(w.cloud.ProjectID(), "port", 2)
		},
		"every create ends in ERROR": func(w *fixture) { w.cloud.FailLoadBalancerCreates(1000) },
		"the credentials may not make any": func(w *fixture) {
			w.cloud.AddFault(simulator.Fault{Match: "POST /v2/lbaas/loadbalancers", Times: 10000, Kind: simulator.FailBefore, Status: 403})
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				spoil(w)
				p := w.start()
				w.service("web", nil)
				pass(3 * time.Hour)
				if texts := w.told(); len(texts) != 1 {
					t.Errorf("one cause, %d texts: %q", len(texts), texts)
				}
				p.end()
			})
		})
	}
}
