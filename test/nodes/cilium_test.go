//go:build linux

package nodes

import (
	"fmt"
	"os"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/testing/skip"
)

// These tests install the real Cilium by docs/how-to/keep-your-cni-plugin.md, in two subnets of OVN and behind real
// amphorae. `make test-cilium` runs them.

func TestCilium_KubeProxy(t *testing.T) { installCilium(t, kubeProxy) }

func TestCilium_NoKubeProxy(t *testing.T) { installCilium(t, ciliumReplacement) }

func installCilium(t *testing.T, proxy serviceProxy) {
	t.Helper()
	needNodes(t)
	if os.Getenv("UNDERLAY_OPENSTACK_AMPHORAE") == "" {
		skip.Missing(t, "amphora", "no real amphorae; `make test-cilium` starts an OpenStack with them")
	}
	options := built
	options.Balancers, options.RealAmphorae = true, true
	w := startForCilium(t, options, proxy)
	w.installUnderlay("--values values.yaml")
	w.administer(w.guideCode("Cilium", "sh")...)
	w.untilCiliumReady()
	w.untilReady(verifiedNodes...)
	w.untilRouterFollows()
	page := w.addPod("page-1", "page", "node-2")
	for name, nodePorts := range map[string]bool{everyNode: true, direct: false} {
		w.expose(name, nil, func(s *corev1.ServiceSpec) {
			s.Ports, s.AllocateLoadBalancerNodePorts = []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(pagePort)}}, &nodePorts
		})
	}
	w.deployWeb()
	pods := w.pods(verifiedNodes...)
	w.step("pods reach each other by their own addresses", func(w *testLab) { w.reach(pods) })
	if t.Failed() {
		return // nothing below can hold
	}
	w.step("packets of the full MTU pass without a tunnel", func(w *testLab) {
		w.wantTunnel(false)
		fullMTU(w, pods)
	})
	w.step("pods reach a Service", func(w *testLab) { throughServices(w, pods) })
	w.step("the condition is Underlay's", conditionOfRoutes)
	w.step("underlay verify passes", func(w *testLab) {
		stop, err := w.ServeOutside(w.t.Context())
		w.must(err)
		defer stop()
		w.showVerify(0, "--egress", w.outside())
	})
	w.step("a load balancer reaches the pod directly", podIsTheMember)
	w.step("a load balancer reaches it through NodePorts", func(w *testLab) { w.always("get", pageAt(w.address(everyNode)), by(page.Name)) })
	w.step("a NetworkPolicy tells the pods of another node apart", func(w *testLab) { enforcesPolicy(w, pods[0], pods[1]) })
	w.step("a NetworkPolicy admits load balancers by the port", func(w *testLab) { policyForBalancers(w, page) })
	w.kubectl("delete", "services", everyNode, direct, "--timeout="+balancerTime.String())
}

// conditionOfRoutes: if Cilium wrote NetworkUnavailable, a node without a route would get pods.
func conditionOfRoutes(w *testLab) {
	nodes, err := w.Client.CoreV1().Nodes().List(w.t.Context(), metav1.ListOptions{})
	w.must(err)
	for _, node := range nodes.Items {
		if !slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Reason == "RouteCreated" }) {
			w.t.Errorf("%s has the conditions %v", node.Name, node.Status.Conditions)
		}
	}
}

const pagePolicy = `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: page}
spec:
  podSelector: {matchLabels: {app: page}}
  ingress: [{ports: [{port: %d}]}]
`

// policyForBalancers follows the advice of `underlay explain service`: a rule with the port, and without peers.
func policyForBalancers(w *testLab, page pod) {
	w.applyText(fmt.Sprintf(pagePolicy, pagePort+1))
	w.never("get", pageAt(w.address(direct)))
	w.applyText(fmt.Sprintf(pagePolicy, pagePort))
	for _, name := range []string{direct, everyNode} {
		w.always("get", pageAt(w.address(name)), by(page.Name))
	}
}
