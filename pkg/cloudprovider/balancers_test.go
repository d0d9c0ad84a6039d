package cloudprovider

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/tools/record"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

// initialized returns the cluster its identity, and the Node what the node controller writes.
func (p *process) initialized(t *testing.T) {
	t.Helper()
	kubetest.Create(t, p.cluster.CoreV1().Namespaces(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}})
	kubetest.Update(t, p.cluster.CoreV1().Nodes(), "node-1", func(n *v1.Node) {
		n.Spec.ProviderID, n.Status.Addresses = "openstack:///"+p.server.ID, kubetest.Node(p.server).Status.Addresses
	})
}

func TestLoadBalancers_ServedUntilStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newProcess(t, "\n[LoadBalancer]\ninternal-lb=true\n", RouteFlags{})
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: time.Minute, Update: time.Second, Delete: time.Second})
		w.initialized(t)
		w.lead(t)
		service := kubetest.Create(t, w.cluster.CoreV1().Services("shop"), &v1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: "web", Namespace: "shop", UID: "5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b2"},
			Spec:       v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, Ports: []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: 80, NodePort: 30080}}},
		})
		synctest.Wait()
		balancers, ok := w.provider.LoadBalancer()
		if !ok {
			t.Fatal("load balancers are not served")
		}
		status, err := balancers.EnsureLoadBalancer(t.Context(), "blue", service, nil)
		if err != nil || len(status.Ingress) != 1 {
			t.Fatalf("got %+v, %v", status, err)
		}
		ended := make(chan error, 1)
		other := service.DeepCopy()
		other.Name, other.UID = "api", "5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b3"
		go func() {
			_, err := balancers.EnsureLoadBalancer(t.Context(), "blue", other, nil)
			ended <- err
		}()
		time.Sleep(10 * time.Second)
		began := time.Now()
		if err := w.provider.Stop(context.Background()); err != nil {
			t.Errorf("Stop: %v", err)
		}
		if err := <-ended; err == nil || time.Since(began) > 5*time.Second {
			t.Errorf("who waited for a load balancer got %v, %v after the stop", err, time.Since(began))
		}
		if _, err := balancers.EnsureLoadBalancer(t.Context(), "blue", service, nil); !errors.Is(err, errStopping) {
			t.Errorf("EnsureLoadBalancer after stop: got %v", err)
		}
		if err := balancers.UpdateLoadBalancer(t.Context(), "blue", service, nil); !errors.Is(err, errStopping) {
			t.Errorf("UpdateLoadBalancer after stop: got %v", err)
		}
		if err := balancers.EnsureLoadBalancerDeleted(t.Context(), "blue", service); !errors.Is(err, errStopping) {
			t.Errorf("EnsureLoadBalancerDeleted after stop: got %v", err)
		}
	})
}

func TestLoadBalancers_Disabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newProcess(t, "\n[LoadBalancer]\nenabled=false\n", RouteFlags{})
		if _, ok := w.provider.LoadBalancer(); ok {
			t.Error("load balancers are served")
		}
		if err := w.provider.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// Where the pods have an overlay, no load balancer reaches them: a Service without NodePorts gets
// no members, and an event that says what to do.
func TestLoadBalancers_OverlayPodsNoMembers(t *testing.T) {
	for name, flags := range map[string]RouteFlags{"routes are off": {}, "an overlay is found": aDistributions} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newProcess(t, routeSection+"[LoadBalancer]\ninternal-lb=true\n", flags)
				w.initialized(t)
				kubetest.Create(t, w.cluster.DiscoveryV1().EndpointSlices("shop"), &discovery.EndpointSlice{
					ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: "web-1", Labels: map[string]string{discovery.LabelServiceName: "web"}},
					AddressType: discovery.AddressTypeIPv4,
					Ports:       []discovery.EndpointPort{{Name: new(""), Protocol: new(v1.ProtocolTCP), Port: new(int32(8080))}},
					Endpoints:   []discovery.Endpoint{{Addresses: []string{"10.244.1.7"}, NodeName: new("node-1")}},
				})
				service := kubetest.Create(t, w.cluster.CoreV1().Services("shop"), &v1.Service{
					ObjectMeta: metav1.ObjectMeta{Name: "web", Namespace: "shop", UID: "5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b2"},
					Spec: v1.ServiceSpec{
						Type: v1.ServiceTypeLoadBalancer, AllocateLoadBalancerNodePorts: new(false),
						Ports: []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: 80, TargetPort: intstr.FromInt32(8080)}},
					},
				})
				w.lead(t)
				synctest.Wait()
				balancers, _ := w.provider.LoadBalancer()
				if _, err := balancers.EnsureLoadBalancer(t.Context(), "blue", service, nil); err != nil {
					t.Fatal(err)
				}
				if members := w.cloud.LoadBalancers()[0].Pools[0].Members; len(members) > 0 {
					t.Errorf("got members %+v", members)
				}
				recorder, _ := w.provider.events.(*record.FakeRecorder)
				found := false
				for len(recorder.Events) > 0 {
					found = strings.Contains(<-recorder.Events, "set spec.allocateLoadBalancerNodePorts to true") || found
				}
				if !found {
					t.Error("nobody is told what to do")
				}
				if err := w.provider.Stop(context.Background()); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
