package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kubetesting "k8s.io/client-go/testing"
)

// pods are those of a Service from now on: addresses, with a "-" before those that
// are about to end.
func (f *fixture) pods(service string, addresses ...string) {
	f.t.Helper()
	slice := &discovery.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: service + "-1", Labels: map[string]string{discovery.LabelServiceName: service}},
		AddressType: discovery.AddressTypeIPv4, Ports: []discovery.EndpointPort{{Name: new(""), Port: new(int32(8080))}},
	}
	for _, address := range addresses {
		address, ends := strings.CutPrefix(address, "-")
		slice.Endpoints = append(slice.Endpoints, discovery.Endpoint{
			Addresses: []string{address}, Conditions: discovery.EndpointConditions{Ready: new(!ends), Serving: new(true), Terminating: &ends},
		})
	}
	client := f.kube.DiscoveryV1().EndpointSlices("shop")
	_, err := client.Update(f.t.Context(), slice, metav1.UpdateOptions{})
	if apierrors.IsNotFound(err) {
		_, err = client.Create(f.t.Context(), slice, metav1.CreateOptions{})
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

// withoutNodePorts is what the API server makes of allocateLoadBalancerNodePorts: false.
func withoutNodePorts(s *v1.Service) {
	s.Spec.AllocateLoadBalancerNodePorts = new(false)
	for i := range s.Spec.Ports {
		s.Spec.Ports[i].Name, s.Spec.Ports[i].NodePort = "", 0
	}
}

// wantPods checks the members of a Service's only pool: "address=weight" each.
func (f *fixture) wantPods(when, service string, want ...string) {
	f.t.Helper()
	var got []string
	for _, m := range f.balancer(service).Pools[0].Members {
		if m.Port != 8080 {
			f.t.Errorf("%s: member %s has port %d, want the pod's", when, m.Address, m.Port)
		}
		got = append(got, fmt.Sprintf("%s=%d", m.Address, m.Weight))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		f.t.Errorf("%s: got members %v, want %v", when, got, want)
	}
}

// TestPods_ServeWithoutNodePorts: the load balancer leads to the pods, and follows
// them for one read and one write, however many come and go at once.
func TestPods_ServeWithoutNodePorts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 3)
		w.pods("web", "10.244.0.2")
		p := w.start()
		w.service("web", withoutNodePorts)
		w.settle(time.Minute)
		w.wantPods("a new Service", "web", "10.244.0.2=1")

		for _, step := range []struct {
			what string
			pods []string
			want []string
		}{
			{"pods come", []string{"10.244.0.2", "10.244.1.2", "10.244.2.2"}, []string{"10.244.0.2=1", "10.244.1.2=1", "10.244.2.2=1"}},
			{"a pod ends", []string{"-10.244.0.2", "10.244.1.2", "10.244.2.2"}, []string{"10.244.0.2=0", "10.244.1.2=1", "10.244.2.2=1"}},
			{"pods are gone", []string{"10.244.1.2"}, []string{"10.244.1.2=1"}},
			{"nobody is left", nil, nil},
			{"they are back", []string{"10.244.1.3"}, []string{"10.244.1.3=1"}},
		} {
			w.cloud.ResetCalls()
			for i := range step.pods { // one after the other, as they get ready
				w.pods("web", step.pods[:i]...)
				pass(10 * time.Millisecond)
			}
			w.pods("web", step.pods...)
			pass(15 * time.Second)
			w.wantPods(step.what, "web", step.want...)
			if writes := w.writes(); len(writes) > 1 {
				t.Errorf("%s: got %d writes, want one: %v", step.what, len(writes), writes)
			}
			w.budget(6 + resync + census)
		}

		p.end()
		w.cloud.ResetCalls()
		w.pods("web", "10.244.1.4") // while nobody looks
		w.start()
		pass(time.Minute)
		w.wantPods("after a restart", "web", "10.244.1.4=1")
		if writes := w.writes(); len(writes) != 1 {
			t.Errorf("after a restart: got writes %v, want that of the members", writes)
		}
	})
}

// TestPods_Forbidden: a Service that needs the right to list EndpointSlices
// says so; the others do not need it.
func TestPods_Forbidden(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		asked := 0
		w.kube.PrependReactor("*", "endpointslices", func(kubetesting.Action) (bool, runtime.Object, error) {
			asked++
			return true, nil, apierrors.NewForbidden(schema.GroupResource{Group: "discovery.k8s.io", Resource: "endpointslices"}, "", nil)
		})
		p := w.start()
		w.service("plain", nil)
		w.settle(time.Minute)
		if asked > 0 {
			t.Errorf("EndpointSlices were asked for %d times, and nobody needs them", asked)
		}
		w.service("direct", withoutNodePorts)
		pass(30 * time.Second)
		if w.get("direct").Status.LoadBalancer.Ingress != nil || asked == 0 {
			t.Error("a load balancer that leads nowhere was given to the Service")
		}
		_, err := p.controller.EnsureLoadBalancer(t.Context(), clusterName, w.get("direct"), nil)
		if err == nil || !strings.Contains(err.Error(), "endpointslices.discovery.k8s.io is forbidden") {
			t.Errorf("got %v, want what the API server says", err)
		}
	})
}

// TestPods_InvalidService: a Service that asks for what it cannot have keeps its
// pods, also with a process that has never served it.
func TestPods_InvalidService(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		w.pods("web", "10.244.0.2")
		p := w.start()
		w.service("web", withoutNodePorts)
		w.settle(time.Minute)
		w.change("web", func(s *v1.Service) { s.Annotations[prefix+"node-selector"] = "no/such/thing" })
		pass(time.Minute)
		p.end()
		w.start()
		pass(time.Minute)

		w.cloud.ResetCalls()
		w.pods("web", "10.244.0.3")
		pass(15 * time.Second)
		w.wantPods("a pod is replaced", "web", "10.244.0.3=1")
		w.budget(8) // no pass over the whole project
	})
}

// TestPods_ConstantChurn: a new Service gets its address while pods come and go all
// the time.
func TestPods_ConstantChurn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		w.start()
		w.pods("web")
		w.service("web", withoutNodePorts)
		for i := range 180 {
			w.pods("web", fmt.Sprintf("10.244.0.%d", 2+i))
			pass(time.Second)
		}
		if w.get("web").Status.LoadBalancer.Ingress == nil {
			t.Error("the Service has no address after three minutes")
		}
		pass(15 * time.Second)
		w.wantPods("at rest", "web", "10.244.0.181=1")
	})
}

// TestPods_BehindAnotherSubnet: the managed group lets the load balancer in from where
// it is, which only Neutron chose.
func TestPods_BehindAnotherSubnet(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1, configured("manage-security-groups=true"))
		w.putApart()
		w.pods("web", "10.244.0.2")
		w.start()
		w.service("web", withoutNodePorts)
		w.settle(time.Minute)
		var got []string
		for _, g := range w.cloud.SecurityGroups() {
			for _, r := range g.Rules {
				if r.PortMin == 8080 {
					got = append(got, r.RemotePrefix)
				}
			}
		}
		if want := []string{"10.9.0.0/24"}; !slices.Equal(got, want) {
			t.Errorf("pods let in %v, want %v", got, want)
		}
	})
}
