package cloudprovider

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
)

func TestLocalMembers_FollowPodsWithoutPodRoutes(t *testing.T) {
	flags := routesOn
	flags.ConfigureCloudRoutes = false
	setup{config: "[LoadBalancer]\nlb-provider=ovn", flags: flags}.run(t, 3, 0, func(m *manager) {
		s := service2Ports(0)
		s.Spec.ExternalTrafficPolicy = v1.ServiceExternalTrafficPolicyLocal
		kubetest.Create(m.t, m.api.DiscoveryV1().EndpointSlices(s.Namespace), &discovery.EndpointSlice{
			ObjectMeta:  metav1.ObjectMeta{Namespace: s.Namespace, Name: s.Name, Labels: map[string]string{discovery.LabelServiceName: s.Name}},
			AddressType: discovery.AddressTypeIPv4, Ports: []discovery.EndpointPort{{Name: new("p80")}, {Name: new("p443")}},
			Endpoints: []discovery.Endpoint{{Addresses: []string{"10.244.1.2"}, NodeName: new("node-1")}},
		})
		kubetest.Create(m.t, m.api.CoreV1().Services(s.Namespace), s)
		time.Sleep(5 * time.Minute)
		if got := m.cloud.LoadBalancers()[0].Pools[0].Members; len(got) != 1 || got[0].Name != "node-1" {
			t.Errorf("got the members %+v, want only node-1", got)
		}
	})
}
