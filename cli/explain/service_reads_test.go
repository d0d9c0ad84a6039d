package explain_test

import (
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// requestAddressOf adds a load balancer with a floating IP, and makes the Service shop/web request that address.
func (cl *cluster) requestAddressOf(balancer simulator.Attributes, description string) simulator.LoadBalancerState {
	balancer["vip_subnet_id"] = cl.cloud.Nodes.SubnetIDs[0]
	b := cl.cloud.AddLoadBalancer(balancer)
	ip := cl.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: cl.cloud.External.ID, PortID: b.VIPPortID, Description: description})
	cl.change("web", func(s *v1.Service) { s.Spec.LoadBalancerIP = ip.Address })
	return b
}

func (cl *cluster) wantCauseOfWeb(cause string) {
	cl.t.Helper()
	chain, err := cl.reader().Service(cl.t.Context(), "shop", "web")
	cl.must(err)
	cl.check(chain, nil, want{hop: chain.Broken, cause: cause})
}

func TestService_NamesTheClusterThatHasTheRequestedAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.service()
		green, web := owner.Cluster{Name: "green", UID: "1b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f22"}, owner.Service{Namespace: "shop", Name: "web"}
		name := green.BalancerName(web)
		w.requestAddressOf(simulator.Attributes{"name": name, "description": green.BalancerDescription(web), "tags": []string{name, green.Tag()}}, green.FloatingIPDescription(web))
		w.wantCauseOfWeb("by a load balancer of cluster " + green.UID)
	})
}

// The other Service's load balancer was created by cloud-provider-openstack, and has no tag of the cluster yet.
func TestService_NamesTheServiceThatHasTheRequestedAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.service()
		const name = "kube_service_blue_shop_old"
		b := w.requestAddressOf(simulator.Attributes{"name": name, "description": "Kubernetes external service shop/old from cluster blue", "tags": []string{name}},
			"Floating IP for Kubernetes external service shop/old from cluster blue")
		other := newService("old")
		other.UID, other.Annotations = "5d8c5c1e-8f1e-4a39-9a56-000000000002", map[string]string{spec.LoadBalancerID: b.ID}
		w.create(other)
		w.wantCauseOfWeb("in use by Service shop/old")
	})
}

// In a small project, one list of the servers is faster than a read of each member's server.
func TestService_ListsServersOfSmallProject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 25)
		w.service()
		w.cloud.SetLatency(simulator.LatencyProfile{
			Read: 80 * time.Millisecond, Workers: 2,
			Calls: map[string]time.Duration{"GET /servers/*": 500 * time.Millisecond, "GET /servers/detail": 1500 * time.Millisecond},
		})
		began := time.Now()
		chain, err := w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{})
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("took %s with %d requests for servers, want at most 3s", took, w.cloud.Count("GET /servers/*"))
		}
	})
}
