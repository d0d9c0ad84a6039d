package explain_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
)

// wantWebNotServing checks that status lists the Service shop/web under "Not serving".
func (cl *cluster) wantWebNotServing(reader *explain.Reader) {
	cl.t.Helper()
	survey, err := reader.Survey(cl.t.Context(), "")
	cl.must(err)
	if len(survey.Services[0].Outages) == 0 {
		chain, err := reader.Service(cl.t.Context(), "shop", "web")
		cl.must(err)
		cl.t.Errorf("status does not list the Service as not serving; explain names %q:\n%s", chain.Broken, show(chain))
	}
}

// wantWebFault checks that explain would exit with 2 for the Service shop/web.
func (cl *cluster) wantWebFault(reader *explain.Reader) {
	cl.t.Helper()
	chain, err := reader.Service(cl.t.Context(), "shop", "web")
	cl.must(err)
	if chain.Broken == "" {
		cl.t.Errorf("explain finds no fault:\n%s", show(chain))
	}
}

func (cl *cluster) failHealthChecks() {
	for _, server := range cl.servers {
		cl.cloud.SetBackendAnswers(server.Addresses[0], 0, false)
	}
	time.Sleep(5 * time.Minute)
}

func TestHiddenOutage_AllMembersFailTheirHealthChecks(t *testing.T) {
	for _, status := range []string{"ACTIVE", "ERROR", "PENDING_UPDATE"} {
		inCluster(t, status, func(_ *testing.T, w *cluster) {
			w.service()
			w.failHealthChecks()
			w.cloud.SetLoadBalancerStatus(w.balancer().ID, status)
			time.Sleep(time.Hour)
			w.wantWebNotServing(w.reader())
		})
	}
}

func TestHiddenOutage_ListenerInErrorHidesFailingMembers(t *testing.T) {
	inCluster(t, "all members fail", func(_ *testing.T, w *cluster) {
		w.service()
		w.failHealthChecks()
		w.cloud.SetLoadBalancerStatus(w.balancer().Listeners[0].ID, "ERROR")
		w.wantWebNotServing(w.reader())
	})
}

// The pods are the members, and a rollout has replaced them all.
func TestHiddenOutage_StuckBalancerKeepsDeadMembers(t *testing.T) {
	for _, monitor := range []string{"true", "false"} {
		inCluster(t, "create-monitor="+monitor, func(_ *testing.T, w *cluster) {
			w.configure("create-monitor="+monitor, "manage-security-groups=true")
			w.service(direct)
			w.cloud.SetLoadBalancerStatus(w.balancer().ID, "PENDING_UPDATE")
			w.setPods(func(s *discovery.EndpointSlice) {
				for i := range s.Endpoints {
					w.cloud.SetBackendAnswers(s.Endpoints[i].Addresses[0], 0, false)
					s.Endpoints[i].Addresses = []string{fmt.Sprintf("10.244.%d.6", i)}
				}
			})
			time.Sleep(5 * time.Minute)
			w.balancer() // the simulator updates the health when it is read
			time.Sleep(time.Hour)
			w.wantWebNotServing(w.reader())
		})
	}
}

func TestHiddenOutage_StuckBalancerKeepsReplacedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.configure("manage-security-groups=true")
		const exclude = "node.kubernetes.io/exclude-from-external-load-balancers"
		kubetest.Update(t, w.kube.CoreV1().Nodes(), "worker-1", func(n *v1.Node) { n.Labels[exclude] = "" })
		w.service()
		w.cloud.SetLoadBalancerStatus(w.balancer().ID, "PENDING_UPDATE")
		kubetest.Update(t, w.kube.CoreV1().Nodes(), "worker-1", func(n *v1.Node) { delete(n.Labels, exclude) })
		w.must(w.kube.CoreV1().Nodes().Delete(t.Context(), "worker-0", metav1.DeleteOptions{}))
		w.cloud.DeleteServer(w.servers[0].ID)
		w.setPods(func(s *discovery.EndpointSlice) { s.Endpoints = s.Endpoints[1:] })
		time.Sleep(time.Hour)
		w.wantWebNotServing(w.reader())
	})
}

func TestHiddenOutage_VIPPortDeletedWithoutCloudConf(t *testing.T) {
	inCluster(t, "the load balancer is in ERROR", func(_ *testing.T, w *cluster) {
		w.service(func(s *v1.Service) {
			s.Annotations = map[string]string{"service.beta.kubernetes.io/openstack-internal-load-balancer": "true"}
		})
		b := w.balancer()
		w.cloud.DeletePort(b.VIPPortID)
		w.cloud.SetLoadBalancerStatus(b.ID, "ERROR")
		reader := w.reader()
		reader.ConfigAssumed = true
		w.wantWebNotServing(reader)
	})
}

func TestHiddenOutage_NotReadyNodeHidesKubeProxy(t *testing.T) {
	for _, monitor := range []string{"true", "false"} {
		inCluster(t, "create-monitor="+monitor, func(_ *testing.T, w *cluster) {
			w.configure("create-monitor="+monitor, "manage-security-groups=true")
			w.service()
			w.readyKubeProxy(0) // the only one, so worker-1 has none
			if monitor == "true" {
				w.failHealthChecks()
			}
			w.setReady("worker-0", v1.ConditionUnknown)
			w.wantWebFault(w.reader())
			w.wantWebNotServing(w.reader())
		})
	}
}

func TestHiddenOutage_CordonedNodeWaitsForever(t *testing.T) {
	inCluster(t, "the server is in ERROR after a failed migration", func(t *testing.T, w *cluster) {
		w.changeNode(func(n *v1.Node) { n.Spec.Unschedulable = true })
		w.cloud.SetServerStatus(w.servers[0].ID, "ERROR")
		time.Sleep(24 * time.Hour)
		chain, err := w.reader().Node(t.Context(), "worker-0")
		w.must(err)
		if chain.Broken == "" {
			t.Errorf("explain finds no fault after a day:\n%s", show(chain))
		}
	})
}

func TestHiddenOutage_SourceRangesNotEnforced(t *testing.T) {
	inCluster(t, "ovn without managed groups", func(_ *testing.T, w *cluster) {
		w.configure("lb-provider=ovn", "manage-security-groups=false")
		w.allow(neutron.RuleMatch{Protocol: "tcp", PortMin: 30000, PortMax: 32767, RemotePrefix: "0.0.0.0/0"})
		s := w.service()
		w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"198.51.100.0/24"} })
		s = kubetest.Get(w.t, w.kube.CoreV1().Services("shop"), s.Name)
		w.serve(s)
		w.wantWebFault(w.reader())
	})
}
