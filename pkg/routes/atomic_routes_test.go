package routes_test

import (
	"testing"
	"testing/synctest"
	"time"

	simulator "underlay/sandbox/openstack"
)

// TestAtomicRoutes_Unlisted: ML2/OVN has the calls of extraroute-atomic and does not
// list the extension. They are used there; where they are missing, that is found out once.
func TestAtomicRoutes_Unlisted(t *testing.T) {
	const atomic, whole = "PUT /v2.0/routers/*/*_extraroutes", "PUT /v2.0/routers/{id}"
	for _, test := range []struct {
		name    string
		neutron clusterOption
		counts  map[string]int
	}{
		{"there", func(*cluster, *simulator.Options) {}, map[string]int{atomic: 2, whole: 0}},
		{"missing", withoutAtomic, map[string]int{atomic: 1, whole: 2}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, test.neutron)
				w.cloud.ListAsOVN()
				w.join(0, 10)
				p := w.start()
				defer p.end()
				w.settle(time.Minute)
				w.wantRoutes()
				pass(2 * time.Hour) // the list of extensions is read again
				w.leave(0, 1, true)
				pass(40 * time.Second)
				w.wantRoutes()
				for pattern, want := range test.counts {
					if got := w.cloud.Count(pattern); got != want {
						t.Errorf("%s: got %d calls, want %d", pattern, got, want)
					}
				}
			})
		})
	}
}
