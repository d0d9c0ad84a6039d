package e2e

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/terminal"
)

// readyPod adds a pod of the Service web that declares the port 8080, and more.
func (c *cluster) readyPod(node *corev1.Node, more ...corev1.ContainerPort) {
	pods := c.Client.CoreV1().Pods("default")
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "web-" + node.Name, Labels: map[string]string{"app": "web"}},
		Spec:       corev1.PodSpec{NodeName: node.Name, Containers: []corev1.Container{{Name: "web", Image: "example.org/web", Ports: append(more, corev1.ContainerPort{ContainerPort: 8080})}}},
	}
	address := netip.MustParsePrefix(node.Spec.PodCIDR).Addr().Next().Next().String()
	pod.Status = corev1.PodStatus{
		Phase: corev1.PodRunning, PodIP: address, PodIPs: []corev1.PodIP{{IP: address}},
		Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
	}
	kubetest.Create(c.t, pods, pod)
}

// With the controller manager stopped and a fault at most hops, the fixes that explain prints repair the cluster.
func TestExplain_FixesWork(t *testing.T) {
	skip.Large(t)
	terminal.Require(t)
	w := newCluster(t, sandbox.Options{NodeGrace: 10 * time.Minute, Heartbeat: 10 * time.Second})
	w.Cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{})
	term, controller := terminal.New(t, w.World, "OS_CLIENT_CONFIG_FILE="+w.CloudsYAMLPath(), "OS_CLOUD="+w.CloudName()), w.Lead(quick...)
	w.JoinAll(1, 2)
	w.Settled(2 * time.Minute)
	nodes, err := w.Client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for i := range nodes.Items {
		w.readyPod(&nodes.Items[i])
	}
	w.Serve("web", nil, corev1.ServicePort{Port: 80, TargetPort: intstr.FromInt32(8080)})
	w.Address("web")
	w.Until(2*time.Minute, "the Service has its endpoints", func(ctx context.Context) bool {
		all, err := w.Client.DiscoveryV1().EndpointSlices("default").List(ctx, metav1.ListOptions{LabelSelector: "kubernetes.io/service-name=web"})
		return err == nil && len(all.Items) == 1 && len(all.Items[0].Endpoints) == len(nodes.Items)
	})
	if err := controller.Stop(sandbox.StopGrace); err != nil {
		t.Fatal(err)
	}
	term.AddDeployment()

	b, off, routes := w.Cloud.LoadBalancers()[0], simulator.Attributes{"admin_state_up": false}, w.Cloud.Router(w.RouterID).Routes
	port := w.Cloud.Ports()[slices.IndexFunc(w.Cloud.Ports(), func(p simulator.PortState) bool { return len(p.AllowedAddressPairs) > 0 })]
	w.Cloud.SetRoutes(w.RouterID, routes[:1])
	w.Cloud.SetAddressPairs(port.ID)
	w.Cloud.EditLoadBalancer(b.Listeners[0].ID, simulator.Attributes{"admin_state_up": false, "allowed_cidrs": []string{"10.9.9.9/32"}})
	w.Cloud.EditLoadBalancer(b.Pools[0].ID, off)
	w.Cloud.EditLoadBalancer(b.Pools[0].Members[0].ID, off)
	term.Run("openstack router set --disable " + w.RouterID + "; openstack port set --disable --no-security-group " + port.ID +
		"; openstack floating ip unset --port " + w.Cloud.FloatingIPs()[0].ID)

	repaired := term.Repair(0)
	for _, hop := range []string{"address", "router", "listeners", "pools", "members", "port", "route", "address pairs", "security groups"} {
		if !slices.Contains(repaired, hop) {
			t.Errorf("no fault at %s, only at %q", hop, repaired)
		}
	}

	// The repair of another client's route could interrupt traffic, so only the manual has it.
	foreign := simulator.RouteState{Destination: strings.Replace(routes[0].Destination, "/24", "/25", 1), NextHop: "192.168.11.200"}
	w.Cloud.SetRoutes(w.RouterID, append(slices.Clone(routes), foreign))
	owner := nodes.Items[slices.IndexFunc(nodes.Items, func(n corev1.Node) bool { return n.Spec.PodCIDR == routes[0].Destination })]
	term.FixByManual("node/"+owner.Name, "router remove route", "CIDR", foreign.Destination, "ADDRESS", foreign.NextHop, "ROUTER", w.RouterID)
	if got := w.Cloud.Router(w.RouterID).Routes; len(got) != len(routes) {
		t.Errorf("got the routes %v, want %v", got, routes)
	}
}
