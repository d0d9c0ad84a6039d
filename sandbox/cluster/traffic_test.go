package cluster_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
)

func TestTraffic_RecreatedBalancerKeepsLocalAddress(t *testing.T) {
	t.Parallel()
	cl, err := sandbox.OpenCloud(t.Context(), sandbox.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close(t.Context())
	create := func(vip string) (balancer, listener string) {
		b := cl.Cloud.AddLoadBalancer(simulator.Attributes{"vip_subnet_id": cl.SubnetIDs[0], "vip_address": vip})
		pool := cl.Cloud.AddPool(b.ID, simulator.Attributes{"protocol": "TCP", "lb_algorithm": "ROUND_ROBIN"})
		cl.Cloud.AddMember(pool, simulator.Attributes{"address": "192.168.11.10", "protocol_port": 30080})
		return b.ID, cl.Cloud.AddListener(b.ID, simulator.Attributes{"protocol": "TCP", "protocol_port": 80, "default_pool_id": pool})
	}
	cl.ProxyTraffic(t.Context())
	balancer, listener := create("192.168.11.50")
	first := awaitPage(t, cl, listener)

	cl.Cloud.DeleteLoadBalancer(balancer)
	_, listener = create("192.168.11.50")
	if got := awaitPage(t, cl, listener); got != first {
		t.Errorf("the recreated load balancer is at %s, want %s", got, first)
	}
	_, listener = create("192.168.11.51")
	if got := awaitPage(t, cl, listener); got == first {
		t.Errorf("two load balancers are at %s", got)
	}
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
