package spec_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/pkg/loadbalancer/spec"
)

// endpoint reads "address" and what is true of the pod there: ready, serving or
// terminating; nothing: the API server does not say.
func endpoint(text string) discovery.Endpoint {
	words := strings.Fields(text)
	e := discovery.Endpoint{Addresses: words[:1], TargetRef: &v1.ObjectReference{Name: "pod-" + words[0]}}
	if len(words) == 1 {
		return e
	}
	is := func(word string) *bool { return new(slices.Contains(words, word)) }
	e.Conditions = discovery.EndpointConditions{Ready: is("ready"), Serving: is("serving"), Terminating: is("terminating")}
	return e
}

// slice has the pods of one port; "" is the name of a Service's only one.
func slice(kind discovery.AddressType, name string, port int32, endpoints ...string) *discovery.EndpointSlice {
	s := &discovery.EndpointSlice{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint(name, port)}, AddressType: kind, Ports: []discovery.EndpointPort{{Name: &name, Port: &port}}}
	for _, text := range endpoints {
		s.Endpoints = append(s.Endpoints, endpoint(text))
	}
	return s
}

// byPods is a Service with the port 80 and no NodePort, on one node.
func byPods(slices ...*discovery.EndpointSlice) (spec.Input, spec.Facts) {
	n := worker("n1", "10.0.0.11")
	in := input(web(), n)
	in.Service.Spec.Ports = in.Service.Spec.Ports[:1]
	in.Service.Spec.Ports[0].NodePort = 0
	in.Service.Spec.Ports[0].TargetPort = intstr.FromInt32(8080)
	in.Endpoints, in.PodRoutes = slices, true
	return in, cloud(n)
}

// Where no node takes connections for a port, its pods are the members.
func TestPods_MembersWithoutNodePort(t *testing.T) {
	v4, v6 := discovery.AddressTypeIPv4, discovery.AddressTypeIPv6
	for name, tt := range map[string]struct {
		slices []*discovery.EndpointSlice
		want   string // address:port and weight of each member
	}{
		"none yet":              {nil, ""},
		"ready ones":            {[]*discovery.EndpointSlice{slice(v4, "http", 8080, "10.244.1.2 ready serving", "10.244.0.2", "10.244.0.3 ")}, "10.244.0.2:8080=1 10.244.0.3:8080=1 10.244.1.2:8080=1"},
		"not ready":             {[]*discovery.EndpointSlice{slice(v4, "http", 8080, "10.244.1.2 ready", "10.244.0.2 none")}, "10.244.1.2:8080=1"},
		"one that ends":         {[]*discovery.EndpointSlice{slice(v4, "http", 8080, "10.244.1.2 ready", "10.244.0.2 serving terminating")}, "10.244.0.2:8080=0 10.244.1.2:8080=1"},
		"one that has ended":    {[]*discovery.EndpointSlice{slice(v4, "http", 8080, "10.244.1.2 ready", "10.244.0.2 terminating")}, "10.244.1.2:8080=1"},
		"all end":               {[]*discovery.EndpointSlice{slice(v4, "http", 8080, "10.244.0.2 serving terminating")}, "10.244.0.2:8080=1"},
		"in two slices":         {[]*discovery.EndpointSlice{slice(v4, "http", 8080, "10.244.0.2 serving terminating", "10.244.0.3"), slice(v4, "http", 8080, "10.244.0.2 ready")}, "10.244.0.2:8080=1 10.244.0.3:8080=1"},
		"a port with two names": {[]*discovery.EndpointSlice{slice(v4, "http", 8080, "10.244.0.2"), slice(v4, "http", 9090, "10.244.0.3"), slice(v4, "other", 1, "10.244.0.2")}, "10.244.0.2:8080=1 10.244.0.3:9090=1"},
		"of the other family":   {[]*discovery.EndpointSlice{slice(v6, "http", 8080, "fd00:244::2"), slice(v4, "http", 8080, "10.244.0.2")}, "10.244.0.2:8080=1"},
		"names of hosts":        {[]*discovery.EndpointSlice{slice(discovery.AddressTypeFQDN, "http", 8080, "example.org")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			in, f := byPods(tt.slices...)
			_, d, notices := resolve(t, in, f)
			var got []string
			for _, m := range d.Balancer.Listeners[0].Pool.Members {
				got = append(got, fmt.Sprintf("%s=%s", m.Target, at(m.Weight)))
				if m.SubnetID != nil || m.Name != "pod-"+m.Address {
					t.Errorf("got member %q in subnet %s, want the pod's name and no subnet", m.Name, at(m.SubnetID))
				}
			}
			if diff := cmp.Diff(tt.want, strings.Join(got, " ")); diff != "" || len(notices) > 0 {
				t.Errorf("members (-want +got):\n%snotices %v", diff, notices)
			}
		})
	}
}

// A pod tells by itself whether it is ready: nobody asks kube-proxy for its node.
func TestPods_MonitoredDirectly(t *testing.T) {
	in, f := byPods(slice(discovery.AddressTypeIPv4, "http", 8080, "10.244.0.2"))
	in.Service.Spec.ExternalTrafficPolicy, in.Service.Spec.HealthCheckNodePort = v1.ServiceExternalTrafficPolicyLocal, 32000
	_, d, notices := resolve(t, in, f)
	if got := d.Balancer.Listeners[0].Pool.Monitor; got != nil || len(notices) > 0 {
		t.Errorf("got monitor %+v and notices %v, want none", got, notices)
	}
	in.Config.CreateMonitor = true
	_, d, _ = resolve(t, in, f)
	if got := d.Balancer.Listeners[0].Pool; got.Monitor == nil || got.Monitor.Type != "TCP" || at(got.Members[0].MonitorPort) != "0" {
		t.Errorf("got monitor %+v, want one that tries the pod's port", got.Monitor)
	}
}

// A managed group lets the load balancer in to what pods listen on, on every node,
// and stays as it is while they come and go.
func TestGroupLetsInToPods(t *testing.T) {
	control := worker("control", "10.0.0.10")
	control.Labels["node.kubernetes.io/exclude-from-external-load-balancers"] = ""
	groups := map[string]bool{}
	for _, endpoints := range [][]string{nil, {"10.244.0.2"}, {"10.244.0.2", "10.244.1.7"}} {
		in, _ := byPods(slice(discovery.AddressTypeIPv4, "http", 8080, endpoints...))
		in.Nodes, in.Config.ManageSecurityGroups = append(in.Nodes, control), true
		_, d, _ := resolve(t, in, cloud(in.Nodes...))
		var rules []string
		for _, r := range d.SecurityGroup.Rules {
			rules = append(rules, fmt.Sprintf("%s %d-%d from %s", r.Protocol, r.PortMin, r.PortMax, r.RemotePrefix))
		}
		groups[strings.Join(rules, ", ")+" on "+strings.Join(d.SecurityGroup.PortIDs, " ")] = true
	}
	want := map[string]bool{"tcp 8080-8080 from 10.0.0.0/24 on port-control port-n1": true}
	if diff := cmp.Diff(want, groups); diff != "" {
		t.Errorf("groups (-want +got):\n%s", diff)
	}
}

// A Service that pods cannot serve gets advice, and no port is opened for it.
func TestPods_Unreachable(t *testing.T) {
	for name, change := range map[string]func(*spec.Input){
		"without pod routes": func(in *spec.Input) { in.PodRoutes = false },
		"provider ovn":       func(in *spec.Input) { in.Config.LBProvider = "ovn" },
	} {
		in, f := byPods(slice(discovery.AddressTypeIPv4, "http", 8080, "10.244.0.2"))
		in.Config.ManageSecurityGroups = true
		change(&in)
		_, d, notices := resolve(t, in, f)
		if got := d.Balancer.Listeners[0].Pool.Members; got == nil || len(got) > 0 || len(d.SecurityGroup.Rules) > 0 {
			t.Errorf("%s: got members %v and rules %v", name, got, d.SecurityGroup.Rules)
		}
		if reasons(notices) != spec.NoMembers || !strings.Contains(notices[0].Message, name) || !strings.Contains(notices[0].Message, "set spec.allocateLoadBalancerNodePorts to true") {
			t.Errorf("%s: got notices %v", name, notices)
		}
	}
}
