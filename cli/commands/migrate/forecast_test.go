package migrate

import (
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

func TestMigrate_SaysFirstWhatStops(t *testing.T) {
	editService := func(w *living, change func(*v1.Service)) {
		kubetest.Update(w.T, w.Kube.CoreV1().Services("shop"), "web", change)
	}
	for want, prepare := range map[string]func(*living){
		"Service shop/web would lose its listener TCP/443": func(w *living) {
			editService(w, func(s *v1.Service) { s.Spec.Ports = s.Spec.Ports[:1] })
		},
		"Service shop/web would lose its address 203.0.113.": func(w *living) {
			other := w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.External.ID})
			editService(w, func(s *v1.Service) { s.Spec.LoadBalancerIP = other.Address })
		},
		"Service shop/web would admit only 192.0.2.0/24": func(w *living) {
			editService(w, func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24"} })
		},
		"Service shop/web would no longer follow": func(w *living) {
			editService(w, func(s *v1.Service) {
				metav1.SetMetaDataAnnotation(&s.ObjectMeta, "service.beta.kubernetes.io/openstack-internal-load-balancer", "0.0.0.0/0")
			})
		},
		"Node far would take no new pods": func(w *living) {
			net := w.Cloud.AddNetwork(simulator.NetworkSpec{Name: "far", Subnets: []string{"192.168.50.0/24"}})
			server := w.Cloud.AddServer(simulator.ServerSpec{Name: "far", Networks: []simulator.NIC{{NetworkID: net.ID}}})
			kubetest.Create(w.T, w.Kube.CoreV1().Nodes(), kubetest.Node(server, "10.244.7.0/24"))
		},
		"Node blue-0 would lose its address 198.51.100.1": func(w *living) {
			node := kubetest.Get(w.T, w.Kube.CoreV1().Nodes(), "blue-0")
			node.Status.Addresses = append(node.Status.Addresses, v1.NodeAddress{Type: v1.NodeExternalIP, Address: "198.51.100.1"})
			if _, err := w.Kube.CoreV1().Nodes().UpdateStatus(w.T.Context(), node, metav1.UpdateOptions{}); err != nil {
				w.T.Fatal(err)
			}
		},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &living{Living: tooltest.NewBubbleLiving(t)}
				w.ConfigureRouter(w.Stack)
				w.Serve()
				w.DeployOld(w.ConfText(), "--cluster-cidr=10.244.0.0/16")
				prepare(w)
				for format, rest := range map[string]string{"text": "Controller manager: to move", "json": `"parts"`} {
					code, out := w.migrate(func(o *Options) { o.JSON, o.Apply = format == "json", true })
					if first, _, _ := strings.Cut(out, rest); !strings.Contains(first, want) || code != exitChanges {
						t.Fatalf("got exit code %d and\n%s", code, out)
					}
				}
			})
		})
	}
}

func TestMigrate_NothingStopsOnlyIfChecked(t *testing.T) {
	w := newLiving(t)
	w.ConfigureRouter(w.Stack)
	w.Serve()
	w.DeployOld(w.ConfText(), "--cluster-cidr=10.99.0.0/16") // wrong, but the routes exist
	if _, out := w.migrate(); !strings.HasPrefix(out, "Nothing that works would stop.") || !strings.Contains(out, "of node blue-0 has a route, but") {
		t.Errorf("got\n%s", out)
	}
	w.Cloud.AddFault(simulator.Fault{Match: "GET /v2.0/routers/*", Kind: simulator.FailBefore, Status: 403})
	if _, out := w.migrate(); !strings.HasPrefix(out, "It is not known whether") {
		t.Errorf("without the router: got\n%s", out)
	}
}

func TestMigrate_ManualSettingsStay(t *testing.T) {
	w := newLiving(t)
	w.ConfigureRouter(w.Stack)
	w.Serve()
	w.DeployOld(w.ConfText(), "--cluster-cidr=10.244.0.0/16")
	b := w.Cloud.LoadBalancers()[0]
	w.Cloud.EditLoadBalancer(b.ID, simulator.Attributes{"description": "Kubernetes external service shop/web from cluster blue"})
	w.Cloud.EditLoadBalancer(b.Pools[0].ID, simulator.Attributes{"session_persistence": map[string]any{"type": "SOURCE_IP"}})
	kubetest.Update(t, w.Kube.CoreV1().Services("shop"), "web", func(s *v1.Service) {
		metav1.SetMetaDataAnnotation(&s.ObjectMeta, "loadbalancer.openstack.org/proxy-protocol", "True")
	})
	if _, out := w.migrate(); !strings.HasPrefix(out, "Nothing that works would stop.") || !strings.Contains(out, "proxy-protocol") {
		t.Errorf("got\n%s", out)
	}
}

func TestMigrate_ListsServiceThatCouldNotBeRecreated(t *testing.T) {
	w := newLiving(t)
	w.ConfigureRouter(w.Stack)
	w.Serve()
	w.DeployOld(w.ConfText(), "--cluster-cidr=10.244.0.0/16")
	kubetest.Update(t, w.Kube.CoreV1().Services("shop"), "web", func(s *v1.Service) {
		metav1.SetMetaDataAnnotation(&s.ObjectMeta, "loadbalancer.openstack.org/internal", "true")
	})
	_, out := w.migrate()
	if !strings.HasPrefix(out, "It is not known whether") || !strings.Contains(out, "created again after the move: - Service shop/web: loadbalancer.openstack.org/internal") {
		t.Errorf("got\n%s", out)
	}
}
