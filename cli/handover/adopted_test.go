package handover_test

import (
	"net/netip"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// Upstream creates no health monitor for externalTrafficPolicy=Local, and Underlay adds none to an adopted load balancer.
// A handover must not change that, whatever the load balancer's description was.
func TestBalancer_AdoptedGetsNoMonitor(t *testing.T) {
	const name = "kube_service_blue_shop_web"
	for title, description := range map[string]string{
		"upstream's description": "Kubernetes external service shop/web from cluster blue",
		"an edited description":  "production, do not delete",
		"no description":         "",
	} {
		t.Run(title, func(t *testing.T) {
			withClusters(t, "green", func(w *fixture) {
				w.config = cloudtest.Config(w.T, w.cloud, "[LoadBalancer]")
				w.cloud.AllowIngress(simulator.IngressSpec{From: netip.MustParsePrefix("10.0.0.0/16"), Protocol: "tcp", PortMin: 30000, PortMax: 32767})
				subnet := w.cloud.Nodes.SubnetIDs[0]
				var members []any
				for _, server := range w.old.servers {
					members = append(members, map[string]any{"name": server.Name, "address": server.Addresses[0], "protocol_port": 30080, "subnet_id": subnet})
				}
				b := w.cloud.AddLoadBalancer(simulator.Attributes{
					"name": name, "description": description, "provider": "amphora", "vip_subnet_id": subnet, "tags": []string{name},
					"listeners": []any{map[string]any{
						"name": "listener_0_" + name, "protocol": "TCP", "protocol_port": 80, "tags": []string{name},
						"default_pool": map[string]any{"name": "pool_0_" + name, "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "members": members},
					}},
				})
				ip := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{
					NetworkID: w.cloud.External.ID, PortID: b.VIPPortID, Description: "Floating IP for Kubernetes external service shop/web from cluster blue",
				})
				createService := func(c *cluster, annotations map[string]string) {
					kubetest.Create(w.T, c.kube.CoreV1().Services("shop"), &v1.Service{
						ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", Annotations: annotations},
						Spec: v1.ServiceSpec{
							Type: v1.ServiceTypeLoadBalancer, ExternalTrafficPolicy: v1.ServiceExternalTrafficPolicyLocal, HealthCheckNodePort: 32000,
							Ports: []v1.ServicePort{{Name: "main", Port: 80, NodePort: 30080}},
						},
					})
					c.start()
					pass(2 * time.Minute)
				}
				wantNoMonitor := func(when string) {
					now := w.cloud.LoadBalancer(b.ID)
					if len(now.Pools) != 1 {
						w.Fatalf("%s: got the pools %+v, want one", when, now.Pools)
					}
					if monitor := now.Pools[0].Monitor; monitor != nil {
						w.Fatalf("%s: got the monitor %+v, want none; the description is %q", when, *monitor, now.Description)
					}
				}

				createService(w.old, map[string]string{spec.Prefix + "load-balancer-id": b.ID})
				wantNoMonitor("after the adoption")
				createService(w.next, nil)
				w.move(command{from: w.old})
				pass(2 * time.Minute)
				if got := w.next.address("web"); got != ip.Address {
					w.Fatalf("got the address %s, want %s", got, ip.Address)
				}
				wantNoMonitor("after the handover")
			})
		})
	}
}
