package explain_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// A healthy Service: each hop with its evidence, nothing written, few calls.
func TestService_Healthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.service()
		w.cloud.ResetCalls()
		w.kube.ClearActions()
		chain, err := w.reader().Service(t.Context(), "shop", "web")
		golden(t, "service", chain, err)
		w.readOnly()
		w.budget(21, 12)
	})
}

// budget compares the calls since they were reset; a token costs two more.
func (cl *cluster) budget(cloud, kube int) {
	cl.t.Helper()
	created := 0
	for _, call := range cl.cloud.Calls() {
		if call.Service != "identity" {
			created++
		}
	}
	if asked := len(cl.kube.Actions()); created > cloud || asked > kube {
		cl.t.Errorf("%d calls to OpenStack and %d to Kubernetes, want at most %d and %d", created, asked, cloud, kube)
	}
}

// members sets what the health checks of all members say.
func (cl *cluster) members(status string) {
	for _, pool := range cl.balancer().Pools {
		for _, m := range pool.Members {
			cl.cloud.SetMemberOperatingStatus(m.ID, status)
		}
	}
}

func (cl *cluster) must(err error) {
	cl.t.Helper()
	if err != nil {
		cl.t.Fatal(err)
	}
}

// setPods replaces the endpoints of the Service.
func (cl *cluster) setPods(change func(*discovery.EndpointSlice)) {
	slice := cl.pods("web", 2)
	change(slice)
	_, err := cl.kube.DiscoveryV1().EndpointSlices("shop").Update(cl.t.Context(), slice, metav1.UpdateOptions{})
	cl.must(err)
}

func unready(slice *discovery.EndpointSlice) {
	for i := range slice.Endpoints {
		slice.Endpoints[i].Conditions.Ready = new(bool)
	}
}

// servesPods has the Service lead to pods that are not ready.
func (cl *cluster) servesPods() {
	cl.change("web", func(s *v1.Service) {
		s.Spec.AllocateLoadBalancerNodePorts = new(false)
		for i := range s.Spec.Ports {
			s.Spec.Ports[i].NodePort = 0
		}
	})
	cl.setPods(unready)
	cl.serve(kubetest.Get(cl.t, cl.kube.CoreV1().Services("shop"), "web"))
}

// gatedPod adds a pod that has waited for the load balancer for some time.
func (cl *cluster) gatedPod(since time.Duration) {
	cl.deletePods()
	cl.create(&v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web-0", Labels: map[string]string{"app": "web"}},
		Spec:       v1.PodSpec{ReadinessGates: []v1.PodReadinessGate{{ConditionType: readiness.Gate}}},
		Status: v1.PodStatus{Conditions: []v1.PodCondition{
			{Type: v1.ContainersReady, Status: v1.ConditionTrue, LastTransitionTime: metav1.NewTime(time.Now().Add(-since))},
			{Type: v1.PodReady, Status: v1.ConditionFalse, Reason: "ReadinessGatesNotReady"},
		}},
	})
}

func (cl *cluster) kubeProxy(name, node string) {
	cl.create(&v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: name, Labels: map[string]string{"k8s-app": "kube-proxy"}},
		Spec:       v1.PodSpec{NodeName: node},
	})
}

// Every hop is broken in turn, and named with a cause and a fix that fit.
func TestService_EveryHop(t *testing.T) {
	edit := func(w *cluster, id string, attributes simulator.Attributes) { w.cloud.EditLoadBalancer(id, attributes) }
	off := simulator.Attributes{"admin_state_up": false}
	for name, tt := range map[string]struct {
		damage func(w *cluster)
		want   want
	}{
		"the floating IP is taken off": {func(w *cluster) {
			_, err := w.client.UpdateFloatingIP(w.t.Context(), w.cloud.FloatingIPs()[0].ID, &tree.VIP{}, nil)
			w.must(err)
			w.stopController()
		}, want{"address", "was disassociated", "openstack floating ip set --port "}},
		"the floating IP is on another port": {func(w *cluster) {
			other := w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID})
			_, err := w.client.UpdateFloatingIP(w.t.Context(), w.cloud.FloatingIPs()[0].ID, &tree.VIP{PortID: other}, nil)
			w.must(err)
		}, want{"address", "does not belong to the load balancer", "openstack port show "}},
		"the floating IP is deleted": {func(w *cluster) {
			w.must(w.client.DeleteFloatingIP(w.t.Context(), w.cloud.FloatingIPs()[0].ID))
		}, want{"address", "was deleted", "kubectl -n shop describe service web"}},
		"the address is not shown": {func(w *cluster) {
			w.change("web", func(s *v1.Service) { s.Status.LoadBalancer = v1.LoadBalancerStatus{} })
			w.warn("shop", "Service", "web", "NoFloatingNetwork", "there is no external network")
		}, want{"address", "there is no external network", "kubectl -n shop describe service web"}},
		"DNS does not know the name": {func(w *cluster) {
			w.change("web", func(s *v1.Service) { s.Annotations["external-dns.alpha.kubernetes.io/hostname"] = "shop.example.org" })
		}, want{"address", "does not resolve", "getent ahosts shop.example.org"}},
		"DNS does not know the name in the status": {func(w *cluster) {
			w.change("web", func(s *v1.Service) {
				s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{Hostname: "203.0.113.3.nip.io"}}
			})
		}, want{"address", "does not resolve", "getent ahosts 203.0.113.3.nip.io"}},
		"DNS leads elsewhere": {func(w *cluster) {
			w.names["shop.example.org"] = "198.51.100.7"
			w.change("web", func(s *v1.Service) { s.Annotations["external-dns.alpha.kubernetes.io/hostname"] = "shop.example.org" })
		}, want{"address", "does not resolve to the load balancer", "to 192.168."}},
		"the VIP port is deleted": {func(w *cluster) { w.cloud.DeletePort(w.balancer().VIPPortID) }, want{"VIP port", "VIP port was deleted", "openstack loadbalancer failover "}},
		"the VIP port has lost its address": {func(w *cluster) { w.cloud.SetPortFixedIPs(w.balancer().VIPPortID, "192.168.9.99") },
			want{"VIP port", "were changed", "openstack port set --fixed-ip ip-address=192.168."}},

		"the load balancer is deleted": {func(w *cluster) { w.cloud.DeleteLoadBalancer(w.balancer().ID) }, want{"load balancer", "is not running", "logs"}},
		"the load balancer is refused": {func(w *cluster) {
			w.cloud.DeleteLoadBalancer(w.balancer().ID)
			w.warn("shop", "Service", "web", "SyncLoadBalancerFailed", "limit reached: load balancers")
		}, want{"load balancer", "limit reached: load balancers", "openstack loadbalancer quota show "}},
		"the Service asks for what cannot be": {func(w *cluster) {
			w.cloud.DeleteLoadBalancer(w.balancer().ID)
			w.change("web", func(s *v1.Service) { s.Annotations["loadbalancer.openstack.org/class"] = "gold" })
		}, want{"load balancer", "is not a class", "manifest of the Service"}},
		"the load balancer is in ERROR": {func(w *cluster) { w.cloud.SetLoadBalancerStatus(w.balancer().ID, "ERROR") },
			want{"load balancer", "is in ERROR", "#fail-over-a-load-balancer"}},
		"the load balancer is stuck": {func(w *cluster) {
			w.cloud.SetLoadBalancerStatus(w.balancer().ID, "PENDING_UPDATE")
			time.Sleep(time.Hour)
		}, want{"load balancer", "more than ten minutes", "administrator"}},
		"the load balancer is disabled": {func(w *cluster) { edit(w, w.balancer().ID, off) }, want{"load balancer", "load balancer was disabled", "openstack loadbalancer set --enable "}},
		"the amphorae are silent": {func(w *cluster) {
			w.cloud.SetLoadBalancerOperatingStatus(w.balancer().ID, "OFFLINE")
			time.Sleep(time.Minute)
		}, want{"load balancer", "health manager", "#fail-over-a-load-balancer"}},
		"ERROR from before a change": {func(w *cluster) { w.cloud.SetLoadBalancerOperatingStatus(w.balancer().ID, "ERROR") }, want{cause: "next heartbeat"}},
		"no heartbeat yet":           {func(w *cluster) { w.cloud.SetLoadBalancerOperatingStatus(w.balancer().ID, "OFFLINE") }, want{cause: "next heartbeat"}},

		"a listener is deleted":  {func(w *cluster) { w.cloud.DeleteLoadBalancerPart(w.balancer().Listeners[0].ID) }, want{"listeners", "no listener", "logs"}},
		"a listener is disabled": {func(w *cluster) { edit(w, w.balancer().Listeners[0].ID, off) }, want{"listeners", "listener was disabled", "listener set --enable "}},
		"a listener is in ERROR": {func(w *cluster) { w.cloud.SetLoadBalancerStatus(w.balancer().Listeners[0].ID, "ERROR") }, want{"listeners", "did not create it", "-is-in-error"}},
		"a listener is another Service's": {func(w *cluster) {
			edit(w, w.balancer().Listeners[0].ID, simulator.Attributes{"name": "listener_0_kube_service_blue_shop_mail", "tags": []string{"kube_service_blue_shop_mail"}})
		}, want{"listeners", "Another Service", "manifest of the Service"}},

		"a pool is deleted":         {func(w *cluster) { w.cloud.DeleteLoadBalancerPart(w.balancer().Pools[0].ID) }, want{"pools", "has no pool", "logs"}},
		"a pool is disabled":        {func(w *cluster) { edit(w, w.balancer().Pools[0].ID, off) }, want{"pools", "pool was disabled", "pool set --enable "}},
		"a pool is in ERROR":        {func(w *cluster) { w.cloud.SetLoadBalancerStatus(w.balancer().Pools[0].ID, "ERROR") }, want{"pools", "did not create it", "-is-in-error"}},
		"a health monitor in ERROR": {func(w *cluster) { w.cloud.SetLoadBalancerStatus(w.balancer().Pools[0].Monitor.ID, "ERROR") }, want{"pools", "could not apply", "-is-in-error"}},
		"all members are taken away": {func(w *cluster) {
			w.cloud.SetMembers(w.balancer().Pools[0].ID)
			w.cloud.SetMembers(w.balancer().Pools[1].ID)
		}, want{"members", "out of date", "logs"}},
		"a member is taken away": {func(w *cluster) { w.cloud.DeleteLoadBalancerPart(w.balancer().Pools[0].Members[0].ID) }, want{cause: "worker-0 will be added"}},
		"a member is taken away for good": {func(w *cluster) {
			w.cloud.DeleteLoadBalancerPart(w.balancer().Pools[0].Members[0].ID)
			w.stopController()
		}, want{"members", "controller manager", "logs"}},
		"a member is disabled": {func(w *cluster) { edit(w, w.balancer().Pools[0].Members[0].ID, off) }, want{"members", "members were disabled", "member set --enable "}},
		"a member is in ERROR": {func(w *cluster) { w.cloud.SetLoadBalancerStatus(w.balancer().Pools[0].Members[0].ID, "ERROR") }, want{"members", "could not add", "-is-in-error"}},

		"the managed group is off the ports": {func(w *cluster) {
			w.members("ERROR")
			for _, server := range w.servers {
				w.must(w.client.SetPortGroups(w.t.Context(), server.PortIDs[0], w.revision(server.PortIDs[0]), nil))
			}
		}, want{"security groups", "allows traffic from the load balancer", "openstack port set --security-group "}},
		"a rule is deleted": {func(w *cluster) {
			groups, err := w.client.SecurityGroups(w.t.Context(), "")
			w.must(err)
			for _, g := range groups {
				for _, rule := range g.Rules {
					if rule.PortMin == 30080 {
						w.must(w.client.DeleteRule(w.t.Context(), rule.ID))
					}
				}
			}
			w.members("ERROR")
		}, want{"security groups", "allows traffic from the load balancer", "--protocol tcp --dst-port 30080 --remote-ip 192.168.8.0/21"}},

		"another NodePort":              {func(w *cluster) { w.change("web", func(s *v1.Service) { s.Spec.Ports[0].NodePort = 31111 }) }, want{"NodePorts", "different NodePort", "logs"}},
		"the NodePorts are silent":      {func(w *cluster) { w.members("ERROR") }, want{"NodePorts", "no response", "curl"}},
		"one node's NodePort is silent": {func(w *cluster) { w.cloud.SetMemberOperatingStatus(w.balancer().Pools[0].Members[0].ID, "ERROR") }, want{"NodePorts", "no response", "curl"}},

		"kube-proxy does not run": {func(w *cluster) {
			w.members("ERROR")
			w.kubeProxy("kube-proxy-a", "worker-0")
			w.kubeProxy("kube-proxy-b", "worker-1")
			time.Sleep(time.Minute)
		}, want{"kube-proxy", "Without kube-proxy", "logs kube-proxy-a"}},
		"a node is not Ready, and passes its health checks": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) { n.Status.Conditions[0].Status = v1.ConditionUnknown })
		}, want{cause: "2 of 2 healthy"}},

		"no pod is ready": {func(w *cluster) {
			w.members("ERROR")
			w.setPods(unready)
		}, want{"pods", "No pod of the Service is ready", "kubectl -n shop describe pods -l app=web"}},
		"no pod has the labels": {func(w *cluster) {
			w.members("ERROR")
			w.deletePods()
			w.setPods(func(slice *discovery.EndpointSlice) { slice.Endpoints = nil })
		}, want{"pods", "No pod has the labels app=web", "--show-labels"}},
		"no container has the port": {func(w *cluster) {
			w.members("ERROR")
			w.setPods(func(slice *discovery.EndpointSlice) { slice.Ports = nil })
		}, want{"pods", "targetPort", "custom-columns"}},
		"pods wait for the load balancer": {func(w *cluster) {
			w.servesPods()
			w.gatedPod(time.Hour)
		}, want{"pods", "readiness gate loadbalancer.openstack.org/member", "kubectl -n shop describe service web"}},
		"pods wait for the load balancer for seconds": {func(w *cluster) {
			w.servesPods()
			w.gatedPod(time.Second)
		}, want{}},
		"nobody gives it endpoints": {func(w *cluster) {
			w.change("web", func(s *v1.Service) { s.Spec.Selector = nil })
			w.setPods(func(slice *discovery.EndpointSlice) { slice.Endpoints = nil })
		}, want{"pods", "no selector", "endpointslices"}},

		"the type is ClusterIP": {func(w *cluster) { w.change("web", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeClusterIP }) }, want{cause: "is of type ClusterIP"}},
		"load balancers are off": {func(w *cluster) {
			w.configure("enabled=false")
			w.change("web", func(s *v1.Service) { s.Status.LoadBalancer = v1.LoadBalancerStatus{} })
		}, want{"load balancer", "enabled=false", "change-cloud-conf.md"}},
		"nothing": {func(*cluster) {}, want{}},
		"another controller's": {func(w *cluster) {
			kubetest.Recreate(w.t, w.kube.CoreV1().Services("shop"), "web", func(s *v1.Service) { s.Spec.LoadBalancerClass = new("metallb") })
		}, want{}},
		"it is being changed": {func(w *cluster) { w.cloud.SetLoadBalancerStatus(w.balancer().ID, "PENDING_UPDATE") }, want{}},
		"it is being deleted": {func(w *cluster) {
			w.cloud.DeleteLoadBalancer(w.balancer().ID)
			w.change("web", func(s *v1.Service) {
				s.Finalizers, s.DeletionTimestamp = []string{"example.org/hold"}, new(metav1.Now())
			})
		}, want{}},
		"port security is off": {func(w *cluster) {
			for _, server := range w.servers {
				w.must(w.client.SetPortGroups(w.t.Context(), server.PortIDs[0], w.revision(server.PortIDs[0]), nil))
				w.cloud.SetPortSecurity(server.PortIDs[0], false)
			}
		}, want{}},
		"the name leads there": {func(w *cluster) {
			w.names["shop.example.org"] = w.cloud.FloatingIPs()[0].Address
			w.change("web", func(s *v1.Service) { s.Annotations["external-dns.alpha.kubernetes.io/hostname"] = "shop.example.org" })
		}, want{}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.service()
				tt.damage(w)
				chain, err := w.reader().Service(t.Context(), "shop", "web")
				w.check(chain, err, tt.want)
			})
		})
	}
}

func (cl *cluster) revision(portID string) int {
	port, err := cl.client.Port(cl.t.Context(), portID)
	cl.must(err)
	return port.Revision
}

// With externalTrafficPolicy Local only nodes with a pod answer: that is no fault.
func TestService_NodesWithoutPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.service(func(s *v1.Service) {
			s.Spec.ExternalTrafficPolicy, s.Spec.HealthCheckNodePort = v1.ServiceExternalTrafficPolicyLocal, 32000
		})
		w.setPods(func(slice *discovery.EndpointSlice) { slice.Endpoints = slice.Endpoints[:1] })
		for _, pool := range w.balancer().Pools {
			for _, m := range pool.Members {
				if m.Address != w.servers[0].Addresses[0] {
					w.cloud.SetMemberOperatingStatus(m.ID, "ERROR")
				}
			}
		}
		chain, err := w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{})
		w.cloud.DeleteLoadBalancerPart(w.balancer().Pools[0].Monitor.ID)
		chain, err = w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{"pools", "externalTrafficPolicy Local", "enable-health-monitor=true"})
	})
}

// Where TLS ends at the load balancer, the certificate is what clients see.
func TestService_ExpiredCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.service()
		w.cloud.EditLoadBalancer(w.balancer().Listeners[1].ID, simulator.Attributes{"protocol": "TERMINATED_HTTPS"})
		unasked := want{"plan", "differ from", "underlay plan"} // the Service does not ask for TLS
		chain, err := w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, unasked)
		for _, tt := range []struct {
			until time.Duration
			want  want
		}{{time.Hour, unasked}, {-time.Hour, want{"listeners", "expired certificate", "default-tls-container-ref"}}} {
			shown := newCertificate(t, time.Now().Add(tt.until))
			w.dial = func(context.Context, string, string) (net.Conn, error) {
				client, server := net.Pipe()
				go func() {
					defer server.Close()
					_ = tls.Server(server, &tls.Config{Certificates: []tls.Certificate{shown}}).Handshake()
				}()
				return client, nil
			}
			chain, err = w.reader().Service(t.Context(), "shop", "web")
			w.check(chain, err, tt.want)
		}
	})
}

func newCertificate(t *testing.T, until time.Time) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"shop.example.org"}, NotBefore: until.Add(-24 * time.Hour), NotAfter: until}
	created, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{created}, PrivateKey: key}
}
