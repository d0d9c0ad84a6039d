package explain_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// annotated sets annotations of the load balancer, which come in pairs.
func annotated(pairs ...string) func(*v1.Service) {
	return func(s *v1.Service) {
		if s.Annotations == nil {
			s.Annotations = map[string]string{}
		}
		for i := 0; i < len(pairs); i += 2 {
			s.Annotations[spec.Prefix+pairs[i]] = pairs[i+1]
		}
	}
}

// apart serves the Service from a subnet of its own, without health checks. router is that of the subnet; "" makes one.
func (cl *cluster) apart(router string, conf ...string) {
	subnet := cl.cloud.AddNetwork(simulator.NetworkSpec{Name: "apart", Subnets: []string{"10.1.0.0/24"}}).SubnetIDs[0]
	if router == "" {
		cl.cloud.AddRouter(simulator.RouterSpec{Name: "apart", SubnetIDs: []string{subnet}, ExternalNetworkID: cl.cloud.External.ID})
	} else {
		cl.cloud.AttachSubnet(router, subnet)
	}
	cl.configure(append(conf, "manage-security-groups=true", "subnet-id="+subnet)...)
	cl.service()
}

func (cl *cluster) readyKubeProxy(node int) {
	name := fmt.Sprint("kube-proxy-", node)
	cl.kubeProxy(name, cl.servers[node].Name)
	kubetest.Update(cl.t, cl.kube.CoreV1().Pods("kube-system"), name, func(p *v1.Pod) { p.Status = cl.pod("web", node).Status })
}

// unmark leaves the load balancer as openstack-cloud-controller-manager makes it, with a setting that Underlay would change.
func (cl *cluster) unmark() {
	b := cl.balancer()
	cl.cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": []any{b.Name}, "description": "Kubernetes external service shop/web from cluster blue"})
	cl.cloud.EditLoadBalancer(b.Listeners[0].ID, simulator.Attributes{"connection_limit": 5000})
}

// The cloud has all that the Service asks for, or looks damaged and works.
func TestService_Setups(t *testing.T) {
	ovn := []string{"lb-provider=ovn", "lb-method=SOURCE_IP_PORT"}
	for name, tt := range map[string]struct {
		arrange func(*cluster)
		want    want
	}{
		"subnet-id on another router":      {func(w *cluster) { w.apart("") }, want{"nodes", "No router", "member-subnet-id="}},
		"subnet-id on another router, OVN": {func(w *cluster) { w.apart("", ovn...) }, want{"nodes", "No router", "#the-load-balancer-cannot-reach"}},
		"subnet-id on the nodes' router":   {func(w *cluster) { w.apart(w.cloud.RouterID) }, want{}},
		"the fix of subnet-id": {func(w *cluster) {
			w.apart("")
			w.change("web", annotated("member-subnet-id", w.cloud.Nodes.SubnetIDs[0]))
			w.serve(kubetest.Get(w.t, w.kube.CoreV1().Services("shop"), "web"))
		}, want{}},
		"a default host route": {func(w *cluster) {
			w.service(local)
			w.edit("subnet", w.cloud.Nodes.SubnetIDs[0], "host_routes", []map[string]string{{"destination": "0.0.0.0/0", "nexthop": "192.168.11.200"}})
		}, want{"router", "replies", "#the-router-does-not-connect"}},
		"the router's port is down": {func(w *cluster) {
			w.service()
			for _, p := range w.cloud.Ports() {
				if p.DeviceID == w.cloud.RouterID {
					w.cloud.SetPortStatus(p.ID, "DOWN")
				}
			}
		}, want{cause: "is DOWN"}},

		"x-forwarded-for on 443":     {func(w *cluster) { w.service(annotated("x-forwarded-for", "true")) }, want{"listeners", "plain HTTP", "#a-protocol-timeout"}},
		"the fix of x-forwarded-for": {func(w *cluster) { w.service(annotated("x-forwarded-for", "true", "port.443.protocol", "https")) }, want{}},
		"HTTP to a port for TLS": {func(w *cluster) {
			w.service(annotated("port.80.protocol", "http"), func(s *v1.Service) { s.Spec.Ports[0].TargetPort = intstr.FromString("https") })
		}, want{"pools", "expect TLS", "#a-protocol-timeout"}},
		"the PROXY protocol": {func(w *cluster) { w.service(annotated("proxy-protocol", "true")) }, want{cause: "must expect the PROXY protocol"}},
		"the connection limit": {func(w *cluster) {
			w.service(annotated("connection-limit", "10"))
			w.cloud.SetLoadBalancerOperatingStatus(w.balancer().ID, "DEGRADED")
		}, want{"load balancer", "connection limit", "stats show"}},
		"a wrong path of the HTTP check": {func(w *cluster) {
			w.service(annotated("health-monitor-http-path", "/healthy"))
			w.members("ERROR")
		}, want{"NodePorts", "GET /healthy", "/healthy"}},
		"UDP and Local on OVN, created by an earlier release": {func(w *cluster) {
			w.configure(append(ovn, "create-monitor=true", "manage-security-groups=true")...)
			w.service(local, func(s *v1.Service) { s.Spec.Ports[0].Protocol = v1.ProtocolUDP })
			w.changePods(func(p *v1.Pod) { p.Spec.Containers[0].Ports[0].Protocol = v1.ProtocolUDP })
			w.setPods(func(slice *discovery.EndpointSlice) { slice.Endpoints = slice.Endpoints[:1] })
			for _, pool := range w.balancer().Pools {
				w.cloud.EditLoadBalancer(pool.ID, map[string]any{"tags": []string{w.balancer().Name}})
			}
		}, want{"pools", "cannot detect", "externalTrafficPolicy"}},

		"kube-proxy on one node of two": {func(w *cluster) {
			w.configure("manage-security-groups=true")
			w.service()
			w.readyKubeProxy(0)
		}, want{"kube-proxy", "no kube-proxy pod", "describe daemonset"}},
		"kube-proxy on one node of two that both pass their health checks": {
			func(w *cluster) { w.service(); w.readyKubeProxy(0) }, want{cause: "no pod on worker-1, but the health checks pass"},
		},
		"kube-proxy on both": {func(w *cluster) { w.service(); w.readyKubeProxy(0); w.readyKubeProxy(1) }, want{}},
		"another proxy": {func(w *cluster) {
			w.service(func(s *v1.Service) { s.Labels = map[string]string{"service.kubernetes.io/service-proxy-name": "other"} })
		}, want{cause: "not checked: kube-proxy ignores"}},
		"endpoints outside the cluster": {func(w *cluster) {
			w.service(func(s *v1.Service) { s.Spec.Selector = nil })
			w.setPods(func(slice *discovery.EndpointSlice) {
				slice.Endpoints = []discovery.Endpoint{{Addresses: []string{"198.51.100.7"}}}
			})
		}, want{cause: "not checked: 198.51.100.7"}},
		"published, and not ready": {func(w *cluster) {
			w.service(func(s *v1.Service) { s.Spec.PublishNotReadyAddresses = true })
			w.setPods(func(slice *discovery.EndpointSlice) { slice.Endpoints[0].Conditions.Serving = new(false) })
		}, want{"pods", "publishNotReadyAddresses", "describe pod web-0"}},
		"the selector has other pods too": {func(w *cluster) {
			w.service()
			w.changePods(func(p *v1.Pod) {
				if p.Name == "web-1" {
					p.Spec.Containers[0].Ports = nil
				}
			})
		}, want{"pods", "also selects", "--show-labels"}},

		"a live migration":           {func(w *cluster) { w.service(); w.cloud.SetServerStatus(w.servers[0].ID, "MIGRATING") }, want{}},
		"a resize to confirm":        {func(w *cluster) { w.service(); w.cloud.SetServerStatus(w.servers[0].ID, "VERIFY_RESIZE") }, want{}},
		"another controller manager": {func(w *cluster) { w.service(); w.unmark() }, want{}},
		"no mark, and Underlay fails": {func(w *cluster) {
			w.service()
			w.unmark()
			w.warn("shop", "Service", "web", "SyncLoadBalancerFailed", "no right")
		}, want{"plan", "no right", "underlay plan"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				tt.arrange(w)
				chain, err := w.reader().Service(t.Context(), "shop", "web")
				if w.check(chain, err, tt.want); tt.want == (want{}) && !chain.Healthy() {
					t.Errorf("not healthy:\n%s", show(chain))
				}
			})
		})
	}
}
