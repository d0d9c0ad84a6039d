//go:build linux

package nodes

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/testing/skip"
	"underlay/test/internal/lab"
)

// TestNodesOnOVN plugs the nodes into ports of a Neutron with ML2/OVN: its router has the
// pods' routes, its port security and SNAT see their packets, and Octavia's provider ovn
// leads to kube-proxy. Nothing between the nodes is ours.
func TestNodesOnOVN(t *testing.T) {
	needNodes(t)
	if !built.OnOVN() || skip.Meant("ovn") {
		skip.Missing(t, "ovn", "needs an OpenStack with OVN; `make test-ovn` starts one")
	}
	options := built
	options.Name, options.Balancers = "ovn", true
	w := startLab(t, options)
	files, err := w.StaticPod(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	names := []string{"node-1", "node-2", "node-3"}
	w.add(lab.MachineSpec{Name: "node-1", ControlPlane: true, StaticPod: true, Files: files}, lab.MachineSpec{Name: "node-2"}, lab.MachineSpec{Name: "node-3"})
	w.untilReady(names...)
	w.addPod("page-1", "page", "node-2")
	w.expose(everyNode, nil, func(s *corev1.ServiceSpec) {
		s.Ports = []corev1.ServicePort{
			{Name: "tcp", Port: 80, TargetPort: intstr.FromInt32(pagePort)},
			{Name: "udp", Protocol: corev1.ProtocolUDP, Port: 53, TargetPort: intstr.FromInt32(8083)},
		}
	})
	w.deployWeb()
	pods := w.pods(names...)
	w.step("pods reach each other by their own addresses", func(w *testLab) { w.reach(pods) })
	if t.Failed() {
		return // nothing below can hold
	}
	w.step("packets of the full MTU pass", func(w *testLab) { fullMTU(w, pods) })
	w.step("pods reach the outside by the router's address", func(w *testLab) { toOutside(w, pods) })
	w.step("what is removed by hand comes back", func(w *testLab) { repairs(w, pods) })
	w.step("every node answers with the Cluster policy", everyNodeAnswers)
	w.step("UDP through the load balancer", throughUDP)
	w.step("only clients of the source ranges", onlyFromRanges)
	w.step("with the Local policy a pod sees the client itself, and is found where it moves", clientItself)
	w.step("without the controller manager paths stay", func(w *testLab) {
		w.stopStaticPod("node-1")
		w.reach(pods)
	})
	w.step("the path is the route", func(w *testLab) { routeIsThePath(w, pods) })
	w.step("the path is the address pair", func(w *testLab) { pairIsThePath(w, pods) })
}

// toOutside: the world sees an address of the external network, and no pod's or node's.
func toOutside(w *testLab, pods []pod) {
	stop, err := w.ServeOutside(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	defer stop()
	external := w.OutsideAddress()
	for _, from := range pods {
		w.until(time.Minute, func(ctx context.Context) string {
			out, err := w.probe(ctx, from, "get", fmt.Sprintf("http://%s:%d/", external.Addr(), pagePort))
			source, _, _ := strings.Cut(out, " asked ")
			if seen, errSeen := netip.ParseAddr(source); err != nil || errSeen != nil || !external.Masked().Contains(seen) {
				return fmt.Sprintf("%s: got %q (%v), want an address of %s", from.Node, out, err, external.Masked())
			}
			return ""
		})
	}
}

// clientItself: the provider ovn only forwards. Its health checks find the nodes whose
// kube-proxy answers, which are those with a pod.
func clientItself(w *testLab) {
	w.expose(podsNode, map[string]string{
		"enable-health-monitor": "true", "health-monitor-delay": "2", "health-monitor-timeout": "1", "health-monitor-max-retries-down": "2",
	}, func(s *corev1.ServiceSpec) {
		s.Ports = []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(pagePort)}}
		s.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	})
	at, client := pageAt(w.address(podsNode)), w.OutsideAddress().Addr().String()
	from := func(page string) func([]asked) bool {
		return func(all []asked) bool { return by(page)(all) && len(sourcesOf(all)) == 1 && all[0].source == client }
	}
	w.always("get", at, from("page-1"))
	if err := w.Client.CoreV1().Pods("default").Delete(w.t.Context(), "page-1", metav1.DeleteOptions{}); err != nil {
		w.t.Fatal(err)
	}
	w.addPod("page-2", "page", "node-3")
	moved := time.Now()
	w.always("get", at, from("page-2"))
	w.log(fmt.Sprintf("%.1f s after the pod runs elsewhere, all answers come from there", time.Since(moved).Seconds()))
}
