//go:build linux

package ovn_test

import (
	"fmt"
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/test/internal/packets"
	"underlay/test/internal/tenant"
	"underlay/test/internal/testcluster"
)

// The same for IPv6.
var (
	nodesCIDRv6 = netip.MustParsePrefix("fd00:11::/64")
	podsCIDRv6  = netip.MustParsePrefix("fd00:10:244::/56")
)

// TestOVN_DualStack has two nodes with addresses and pods of both families.
func TestOVN_DualStack(t *testing.T) {
	c := openCloud(t)
	if err := c.AddIPv6(t.Context(), &c.Net, nodesCIDRv6); err != nil {
		t.Fatal(err)
	}
	for _, rule := range []tenant.Rule{{RemoteGroup: c.Group}, {RemoteCIDR: podsCIDRv6.String()}} {
		rule.GroupID, rule.Direction, rule.EtherType = c.Group, "ingress", "IPv6"
		if err := c.AddRule(t.Context(), rule); err != nil {
			t.Fatal(err)
		}
	}
	s := newSuite(t, c, packets.PodsCIDR, podsCIDRv6)
	s.Lead()
	s.join(t, 1, 2)
	t.Run("pods reach pods over both address families", func(t *testing.T) {
		podsToPods(t, s)
		six := &suite{nodes: map[string]packets.Pod{}}
		for name, four := range s.nodes {
			six.nodes[name] = packets.NewPod(t, four.Host, netip.MustParsePrefix(s.node(t, name).Spec.PodCIDRs[1]))
		}
		podsToPods(t, six)
	})
	t.Run("a Service answers over both address families", func(t *testing.T) { servesBoth(t, s) })
}

// servesBoth: only the IPv4 address has a floating IP. The other one is asked by a node.
func servesBoth(t *testing.T, s *suite) {
	dual := corev1.IPFamilyPolicyRequireDualStack
	if _, err := s.Client.CoreV1().Services(metav1.NamespaceDefault).Create(t.Context(), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "dual"},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, IPFamilyPolicy: &dual, Selector: map[string]string{"app": "dual"},
			Ports: []corev1.ServicePort{testcluster.TCP(80)},
		},
	}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	s.answer("dual", "node-1", "node-2")
	s.Address("dual")
	addresses := map[bool]netip.Addr{}
	for _, ingress := range s.Service("dual").Status.LoadBalancer.Ingress {
		address := netip.MustParseAddr(ingress.IP)
		addresses[address.Is6()] = address
	}
	if len(addresses) != 2 {
		t.Fatalf("got addresses %v, want one of each family", addresses)
	}
	s.served(t, "tcp", packets.OutsideAddress, fmt.Sprintf("%s:80", addresses[false]), "node-1", "node-2")
	client := s.nodes["node-1"].Host
	packets.Becomes(t, balancerTime, "node-2", func() (string, error) {
		answer, err := client.Ask("tcp", netip.Addr{}, fmt.Sprintf("[%s]:80", addresses[true]))
		var from, by string
		if _, errScan := fmt.Sscanf(answer, "%s asked %s", &from, &by); err == nil {
			err = errScan
		}
		return by, err
	})
	s.Forget("dual")
}
