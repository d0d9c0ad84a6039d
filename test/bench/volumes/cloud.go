package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	simulator "underlay/sandbox/openstack"
)

// pace is how long the cloud takes.
type pace struct {
	name  string
	calls simulator.LatencyProfile
	work  simulator.VolumePace
}

// paces are a cloud that takes no time, which shows what the driver takes itself,
// and a typical one: calls as those of `underlay simulate --latency real`, work as
// that of a storage that makes volumes without copying.
var paces = []pace{
	{name: "immediate"},
	{
		name:  "typical",
		calls: simulator.LatencyProfile{Read: 80 * time.Millisecond, Write: 350 * time.Millisecond, Workers: 16},
		work: simulator.VolumePace{
			Create: 2 * time.Second, Delete: 2 * time.Second, Extend: time.Second, Retype: 2 * time.Second,
			Attach: 4 * time.Second, Detach: 4 * time.Second, Forget: 500 * time.Millisecond,
			Snapshot: 2 * time.Second, Backup: 10 * time.Second, Group: time.Second,
		},
	},
}

// testCloud is a simulated cloud over HTTP, with as many servers as volumes are
// attached at once.
type testCloud struct {
	*simulator.Cloud
	url   string
	close func()
	nodes []string
	// kubeconfig is that of the cluster on these nodes. It is empty if there is none.
	kubeconfig string
}

// zone is the availability zone of all servers.
const zone = "nova"

func nodeName(i int) string { return fmt.Sprintf("node-%d", i+1) }

func openCloud(nodes int) *testCloud {
	cloud := simulator.New(simulator.Options{})
	server := httptest.NewServer(cloud)
	w := &testCloud{Cloud: cloud, url: server.URL, close: server.Close}
	for _, resource := range []string{"volumes", "gigabytes", "snapshots"} {
		w.SetVolumeQuota("", resource, -1)
	}
	for i := range nodes {
		w.nodes = append(w.nodes, w.AddServer(simulator.ServerSpec{Name: nodeName(i), Zone: zone}).ID)
	}
	return w
}

// keep puts a pace on the cloud.
func (c *testCloud) keep(p pace) {
	c.SetLatency(p.calls)
	c.SetVolumePace(p.work)
}

// traffic is what the driver asked the cloud for since the last reset, but tokens.
func (c *testCloud) traffic() (reads, writes int) {
	for _, call := range c.Calls() {
		switch {
		case call.Service == "identity":
		case call.Method == http.MethodGet:
			reads++
		default:
			writes++
		}
	}
	return reads, writes
}
