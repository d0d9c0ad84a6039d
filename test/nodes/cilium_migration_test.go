//go:build linux

package nodes

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// These tests move a running Cilium cluster from VXLAN to routes and back, by the commands of the guide. They run on the
// simulator too, with one subnet.

func TestCilium_MigrateKubeProxy(t *testing.T) { migrateCilium(t, kubeProxy) }

func TestCilium_MigrateNoKubeProxy(t *testing.T) { migrateCilium(t, ciliumReplacement) }

// migrationLoss is what a path may lose while its nodes change their mode. Open connections must survive.
var migrationLoss = tolerance{gap: 5 * time.Second, refused: 2}

func migrateCilium(t *testing.T, proxy serviceProxy) {
	t.Helper()
	needNodes(t)
	w, pods := startOnVXLAN(t, proxy)
	containers := w.containers()
	overVXLAN := w.measure(pods[0], pods[1])

	watch := w.startWatch(pods)
	w.installUnderlay("--values values.yaml")
	w.untilRouterFollows()
	w.untilPaired(verifiedNodes...)
	w.administer("underlay status")
	blocks := w.ciliumCommands("Turn the tunnel off")
	functions := blocks[0]
	for _, commands := range blocks[1:] {
		w.administer(functions + commands)
	}
	w.wantTunnel(false)
	w.untilFullMTU(pods[0], pods[1])
	w.log(fmt.Sprintf("from VXLAN to routes, the longest gap was %s", watch.endWithin(migrationLoss)))
	w.step("underlay verify passes", func(w *testLab) { w.showVerify(0) })
	w.log(fmt.Sprintf("\nVXLAN:  %s\nroutes: %s", overVXLAN, w.measure(pods[0], pods[1])))

	watch = w.startWatch(pods)
	w.administer(functions + w.ciliumCommands("Roll back to VXLAN")[0])
	w.wantTunnel(true)
	w.reach(pods[:len(verifiedNodes)])
	w.log(fmt.Sprintf("from routes to VXLAN, the longest gap was %s", watch.endWithin(migrationLoss)))
	if now := w.containers(); now != containers {
		t.Errorf("got the containers\n%s\nwant\n%s", now, containers)
	}
}

// hostPod sends from the address of a node, as the kubelet and NodePorts do.
const hostPod = `apiVersion: v1
kind: Pod
metadata: {name: host}
spec:
  nodeName: node-3
  hostNetwork: true
  terminationGracePeriodSeconds: 0
  containers: [{name: web, image: "underlay.test/probe:1", args: [serve]}]
`

// startOnVXLAN returns a cluster with Cilium's default overlay, a pod on each node, and one in a node's network.
func startOnVXLAN(t *testing.T, proxy serviceProxy) (*testLab, []pod) {
	t.Helper()
	w := startForCilium(t, built, proxy)
	return w, w.runOnVXLAN()
}

// runOnVXLAN installs Underlay without pod routes, Cilium and the pods.
func (l *testLab) runOnVXLAN() []pod {
	l.t.Helper()
	l.installUnderlay("")
	l.administer("helm install cilium cilium/cilium --namespace kube-system --values vxlan-values.yaml")
	l.untilCiliumReady()
	l.deployWeb()
	l.applyText(hostPod)
	pods := l.pods(verifiedNodes...)
	l.kubectl("wait", "--for=condition=Ready", "--timeout=2m", "pod/host")
	l.reach(pods)
	l.wantTunnel(true)
	if routes, err := l.Cloud.Routes(l.t.Context(), l.Network.RouterID); err != nil || len(routes) > 0 {
		l.t.Fatalf("got the routes %v (%v), want none", routes, err)
	}
	return append(pods, pod{Name: "host", Node: "node-3", IP: l.machine("node-3").Address})
}

// containers lists those of the workloads.
func (l *testLab) containers() string {
	l.t.Helper()
	return l.kubectl("get", "pods", "-o", "custom-columns=:.metadata.name,:.status.containerStatuses[*].containerID")
}

// measurements is how often throughput and latency are measured.
const measurements = 3

// measure returns the medians of TCP throughput and round trip time between two pods.
func (l *testLab) measure(from, to pod) string {
	l.t.Helper()
	var speeds, trips []float64
	for range measurements {
		speeds = append(speeds, l.throughput(from, to))
		out, err := l.probe(l.t.Context(), from, "pingpong", to.IP, "5000")
		l.must(err)
		var latency struct {
			Median float64 `json:"p50_us"`
		}
		l.must(json.Unmarshal([]byte(out), &latency))
		trips = append(trips, latency.Median)
	}
	slices.Sort(speeds)
	slices.Sort(trips)
	return fmt.Sprintf("%.0f Mbit/s of %.0f, %.0f µs of %.0f", speeds[measurements/2], speeds, trips[measurements/2], trips)
}

// throughput runs the node's iperf3 in the network namespaces of two pods, and returns Mbit/s.
func (l *testLab) throughput(from, to pod) float64 {
	l.t.Helper()
	_, err := l.inNetworkOf(l.t.Context(), to, "iperf3 --server --one-off --daemon")
	l.must(err)
	var result struct {
		End struct {
			Received struct {
				Speed float64 `json:"bits_per_second"`
			} `json:"sum_received"`
		} `json:"end"`
	}
	l.until(time.Minute, func(ctx context.Context) string { // the server may not listen yet
		out, err := l.inNetworkOf(ctx, from, "iperf3 --json --time 5 --client "+to.IP)
		if err != nil || json.Unmarshal([]byte(out), &result) != nil || result.End.Received.Speed == 0 {
			return fmt.Sprintf("iperf3 (%v): %s", err, strings.TrimSpace(out))
		}
		return ""
	})
	return result.End.Received.Speed / 1e6
}

// inNetworkOf runs a command of a pod's node in the network namespace that has the pod's address.
func (l *testLab) inNetworkOf(ctx context.Context, in pod, command string) (string, error) {
	return l.machine(in.Node).Exec(ctx, "sh", "-ec", `
for namespace in /run/netns/*; do
  if nsenter --net=$namespace ip address | grep -qF " $0/"; then exec nsenter --net=$namespace $1; fi
done
exit 1`, in.IP, command)
}

// untilFullMTU waits until Cilium has updated the routes of running pods.
func (l *testLab) untilFullMTU(from, to pod) {
	l.t.Helper()
	l.until(time.Minute, func(ctx context.Context) string { return l.ping(ctx, from, to, l.wholePacket(), 1) })
}
