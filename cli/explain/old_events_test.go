package explain_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	"underlay/cli/migration"
	"underlay/pkg/loadbalancer"
)

// In each case, an event describes a problem that has ended, and the object then gets another one.
func TestOldEvent_IsNotTheCause(t *testing.T) {
	const old = "an earlier problem"
	ofNode := func(w *cluster) (*explain.Chain, error) { return w.reader().Node(w.t.Context(), "worker-0") }
	ofService := func(w *cluster) (*explain.Chain, error) { return w.reader().Service(w.t.Context(), "shop", "web") }
	warnService := func(w *cluster, reason string, age time.Duration) {
		w.service()
		w.warn("shop", "Service", "web", reason, old)
		time.Sleep(age)
	}
	addPort := func(s *v1.Service) {
		s.Spec.Ports = append(s.Spec.Ports, v1.ServicePort{Name: "admin", Protocol: v1.ProtocolTCP, Port: 81, NodePort: 30081})
	}
	for name, tt := range map[string]struct {
		explain func(*cluster) (*explain.Chain, error)
		want    want
	}{
		"the node's server has been found since": {func(w *cluster) (*explain.Chain, error) {
			w.warn("default", "Node", "worker-0", "NodeServerNotFound", old)
			w.changeNode(func(n *v1.Node) {
				n.Spec.Taints = []v1.Taint{{Key: "node.cloudprovider.kubernetes.io/uninitialized", Effect: v1.TaintEffectNoSchedule}}
			})
			return ofNode(w)
		}, want{"kubelet", "has not initialized", ""}},
		"the node has had a route since": {func(w *cluster) (*explain.Chain, error) {
			w.warn("default", "Node", "worker-0", "RouteLimitReached", old)
			time.Sleep(time.Minute)
			w.changeNode(func(n *v1.Node) { n.Status.Conditions[len(n.Status.Conditions)-1].LastTransitionTime = metav1.Now() })
			w.routes()
			return ofNode(w)
		}, want{"route", "has no route", "router add route"}},
		"the node's event has not been repeated": {func(w *cluster) (*explain.Chain, error) {
			w.warn("default", "Node", "worker-0", "FailedToCreateRoute", old)
			time.Sleep(2 * time.Hour)
			w.routes()
			return ofNode(w)
		}, want{"route", "has no route", "router add route"}},
		"the Service's event has not been repeated": {func(w *cluster) (*explain.Chain, error) {
			warnService(w, "SyncLoadBalancerFailed", 2*time.Hour)
			w.change("web", addPort)
			return ofService(w)
		}, want{"listeners", "has no listener", ""}},
		"the Service has been ready since": {func(w *cluster) (*explain.Chain, error) {
			warnService(w, "SyncLoadBalancerFailed", 20*time.Minute)
			w.change("web", func(s *v1.Service) {
				addPort(s)
				s.Status.Conditions = []metav1.Condition{{Type: loadbalancer.ConditionReady, Status: metav1.ConditionFalse, LastTransitionTime: metav1.Now(), Message: "Octavia is busy"}}
			})
			return ofService(w)
		}, want{"listeners", "Octavia is busy", ""}},
		"the Service has had nodes since": {func(w *cluster) (*explain.Chain, error) {
			warnService(w, "NoMembers", time.Minute)
			w.create(node(w.cloud.Boot("worker-2")))
			return ofService(w)
		}, want{cause: "worker-2 will be added"}},
		"the Service has been deleted since": {func(w *cluster) (*explain.Chain, error) {
			warnService(w, "SyncLoadBalancerFailed", time.Minute)
			w.change("web", func(s *v1.Service) { s.Finalizers = []string{"service.kubernetes.io/load-balancer-cleanup"} })
			w.must(w.kube.CoreV1().Services("shop").Delete(w.t.Context(), "web", metav1.DeleteOptions{}))
			time.Sleep(5 * time.Minute)
			return ofService(w)
		}, want{"load balancer", "is not removed until", ""}},
		"the controller manager has mounted its Secret since": {func(w *cluster) (*explain.Chain, error) {
			r := w.reader()
			r.Lease, r.Workloads[0].Ready = &migration.Lease{Namespace: "cloud", Name: "absent"}, 0
			w.warn("cloud", "Pod", "ccm-x", "FailedMount", old)
			w.create(&v1.Pod{
				ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: "ccm-x", Labels: r.Workloads[0].Selector.MatchLabels},
				Status:     v1.PodStatus{Phase: v1.PodPending, Conditions: []v1.PodCondition{{Type: v1.PodReadyToStartContainers, Status: v1.ConditionTrue}}},
			})
			return r.Node(w.t.Context(), "worker-0")
		}, want{"controller manager", "", ""}},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			chain, err := tt.explain(w)
			if w.check(chain, err, tt.want); chain.Broken != "" && strings.Contains(chain.BrokenHop().Cause, old) {
				t.Errorf("got %s", show(chain))
			}
		})
	}
}
