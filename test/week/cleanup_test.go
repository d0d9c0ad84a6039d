package week

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"underlay/cli/commands/cleanup"
	"underlay/cli/connect"
	"underlay/cli/report"
	simulator "underlay/sandbox/openstack"
)

// staticRoute is an administrator's route to an office. Its next hop is a virtual IP, which a port without a device reserves.
var staticRoute = simulator.RouteState{Destination: "192.168.50.0/24", NextHop: "10.0.0.250"}

func (c *cluster) addStaticRoute() {
	c.cloud.AddPort(simulator.PortSpec{Name: "vpn", NetworkID: c.cloud.Nodes.ID, FixedIPs: []string{staticRoute.NextHop}})
	c.cloud.SetRoutes(c.cloud.RouterID, []simulator.RouteState{staticRoute})
}

func (c *cluster) checkStaticRoute() outcome {
	if !slices.Contains(c.cloud.Router(c.cloud.RouterID).Routes, staticRoute) {
		return outcome{result: "REMOVED"}
	}
	return outcome{result: "ok"}
}

func (c *cluster) listClusters() outcome { return c.cleanUp(cleanup.Options{}) }

func (c *cluster) cleanUpCluster() outcome {
	return c.cleanUp(cleanup.Options{ClusterID: clusterID, CIDRs: []netip.Prefix{netip.MustParsePrefix(clusterCIDR)}, Yes: true})
}

// cleanUp runs `underlay cleanup` with the controller manager's cloud.conf. The result has the exit code, and what the
// command lists, removes and keeps.
func (c *cluster) cleanUp(options cleanup.Options) outcome {
	options.Target = connect.Options{CloudConfig: "-", Stdin: strings.NewReader(c.managerFile), Transport: c.recorder}
	options.JSON, options.Timeout = true, timeout
	var out bytes.Buffer
	began := time.Now()
	err := cleanup.Run(c.t.Context(), options, &out)
	logf(c.t, "  %v: %s", err, &out)
	var printed struct {
		Clusters []struct{}
		Steps    []struct{ Step, State string }
		Kept     []struct{ What string }
	}
	if out.Len() > 0 {
		must(c.t, json.Unmarshal(out.Bytes(), &printed))
	}
	withoutID := func(text string) string { return strings.Split(text, " (")[0] }
	results := append([]string{fmt.Sprint("exit ", report.ExitCode(err))}, formatCounts(map[string]int{"cluster": len(printed.Clusters)})...)
	for _, s := range printed.Steps {
		results = append(results, s.State+": "+withoutID(s.Step))
	}
	for _, k := range printed.Kept {
		results = append(results, "kept: "+withoutID(k.What))
	}
	if strings.Contains(out.String(), staticRoute.Destination) {
		results = append(results, "OFFERS THE STATIC ROUTE")
	}
	return outcome{strings.Join(results, ", "), time.Since(began)}
}
