package cleanup

import (
	"strings"
	"testing"

	"underlay/internal/testing/cloudtest"
	simulator "underlay/sandbox/openstack"
)

// The project's only servers are in the other region, and are not the cluster's.
func TestCleanup_WithoutRegion(t *testing.T) {
	for name, options := range map[string]Options{
		"by ID":   {ClusterID: blue.UID, Yes: true},
		"by name": {ClusterName: blue.Name, ByName: true, Yes: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTenant(t, simulator.Options{})
			s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
			cluster := blue
			if name == "by name" {
				cluster.UID = ""
			}
			w.Service(s, cluster, "web")
			w.Die(s)
			other := &cloudtest.OtherRegion{Next: w.Cloud.Transport(), Servers: []simulator.Server{{ID: green.UID, Name: "green-0"}}}
			w.Conf = w.WriteFile("cloud.conf", other.Serve(t, w.Cloud))
			code, out := w.cleanup(options)
			if code != 0 || len(w.BalancerNames()) > 0 || !strings.Contains(out, "Using region RegionOne") {
				t.Errorf("got exit code %d, the load balancers %q and\n%s", code, w.BalancerNames(), out)
			}
		})
	}
}
