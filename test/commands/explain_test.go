package commands_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"

	"underlay/cli/commands/explain"
	"underlay/cli/connect"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/skip"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

func TestExplain_ServiceInCrowdedProject(t *testing.T) {
	skip.Slow(t)
	withWorld(t, size{nodes: 30, services: 20}, func(w *world) {
		const others = 1000
		w.cloud.SetLatency(simulator.LatencyProfile{})
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{})
		cloudtest.Crowd{Servers: others, Ports: others, Balancers: others, FloatingIPs: others}.Add(w.cloud.Cloud)
		client := cloudtest.Client(w.t, w.cloud, openstack.New, openstack.Options{})
		for i := range others {
			if _, err := client.CreateSecurityGroup(w.t.Context(), fmt.Sprint("other-", i), "", false); err != nil {
				w.t.Fatal(err)
			}
		}
		w.cloud.SetLatency(simulator.LatencyProfile{
			Read: 100 * time.Millisecond, Write: 300 * time.Millisecond,
			Calls: map[string]time.Duration{"GET */servers/detail": 1500 * time.Millisecond, "GET /v2.0/ports": 200 * time.Millisecond},
		})
		w.run(func(target connect.Options, stdout io.Writer) error {
			target.Kubeconfig, target.ClusterName, target.Namespace = "blue", "blue", "shop"
			target.ClusterCIDRs, target.ConfigureRoutes = []netip.Prefix{podCIDR}, new(true)
			target.Dial = func(string) (kubernetes.Interface, error) { return w.kube, nil }
			return explain.Explain(w.t.Context(), stdout, []string{"service/web-0"}, explain.Options{
				Target: target, Timeout: 3 * time.Second,
				Resolve: func(context.Context, string) ([]netip.Addr, error) { return nil, errors.New("offline") },
				Dial:    func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("offline") },
			})
		}).want(0)
	})
}
