package cluster_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"underlay/internal/lists"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
)

func TestTraffic_RecreatedBalancerKeepsLocalAddress(t *testing.T) {
	t.Parallel()
	cl := cloudWithTraffic(t)
	balancer, listener := addBalancer(cl, "192.168.11.50")
	first := awaitPage(t, cl, listener)

	cl.Cloud.DeleteLoadBalancer(balancer.ID)
	_, listener = addBalancer(cl, "192.168.11.50")
	if got := awaitPage(t, cl, listener); got != first {
		t.Errorf("the recreated load balancer is at %s, want %s", got, first)
	}
	_, listener = addBalancer(cl, "192.168.11.51")
	if got := awaitPage(t, cl, listener); got == first {
		t.Errorf("two load balancers are at %s", got)
	}
}

func TestTraffic_LocalAddressFollowsFloatingIP(t *testing.T) {
	t.Parallel()
	cl := cloudWithTraffic(t)
	external := lists.First(cl.Cloud.Networks(), func(n simulator.NetworkState) bool { return n.External })
	old, listener := addBalancer(cl, "192.168.11.50")
	ip := cl.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: external.ID, PortID: old.VIPPortID})
	first := awaitPage(t, cl, listener)

	cl.Cloud.DeleteLoadBalancer(old.ID)
	replacement, listener := addBalancer(cl, "192.168.11.51")
	client := cloudtest.Client(t, cl.Cloud, openstack.New, openstack.Options{})
	if _, err := client.UpdateFloatingIP(t.Context(), ip.ID, &tree.VIP{PortID: replacement.VIPPortID, Address: replacement.VIPAddress}, nil); err != nil {
		t.Fatal(err)
	}
	if got := awaitPage(t, cl, listener); got != first {
		t.Errorf("the replacement is at %s, want %s", got, first)
	}
}

func cloudWithTraffic(t *testing.T) *sandbox.Cluster {
	t.Helper()
	cl, err := sandbox.OpenCloud(t.Context(), sandbox.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close(context.WithoutCancel(t.Context())) })
	cl.ProxyTraffic(t.Context())
	return cl
}

// addBalancer adds a load balancer with one member, and returns it with the ID of its listener.
func addBalancer(cl *sandbox.Cluster, vip string) (balancer simulator.LoadBalancerState, listener string) {
	balancer = cl.Cloud.AddLoadBalancer(simulator.Attributes{"vip_subnet_id": cl.SubnetIDs[0], "vip_address": vip})
	pool := cl.Cloud.AddPool(balancer.ID, simulator.Attributes{"protocol": "TCP", "lb_algorithm": "ROUND_ROBIN"})
	cl.Cloud.AddMember(pool, simulator.Attributes{"address": "192.168.11.10", "protocol_port": 30080})
	return balancer, cl.Cloud.AddListener(balancer.ID, simulator.Attributes{"protocol": "TCP", "protocol_port": 80, "default_pool_id": pool})
}

// awaitPage returns the local address of a listener as soon as a member responds there.
func awaitPage(t *testing.T, cl *sandbox.Cluster, listener string) string {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		address := cl.LocalAddress(listener)
		if address == "" {
			continue
		}
		if response, err := http.Get("http://" + address + "/"); err == nil {
			page, _ := io.ReadAll(response.Body)
			response.Body.Close()
			if strings.HasPrefix(string(page), "Hello from") {
				return address
			}
		}
	}
	t.Fatalf("listener %s does not respond", listener)
	return ""
}
