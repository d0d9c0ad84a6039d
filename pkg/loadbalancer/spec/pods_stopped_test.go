package spec_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestWithoutStoppedPods(t *testing.T) {
	for name, c := range map[string]struct {
		provider string
		nodePort int32
		// pods are the last bytes of the addresses. A minus marks a terminating pod.
		pods, want string
	}{
		"no change":                         {pods: "1 2", want: "1=1 2=1"},
		"a pod terminates":                  {pods: "-1 2", want: "1=0 2=1"},
		"a pod is gone":                     {pods: "2", want: "2=1"},
		"a pod is new":                      {pods: "1 2 3", want: "1=1 2=1"},
		"all pods terminate":                {pods: "-1 -2", want: "1=1 2=1"},
		"only a new pod is left":            {pods: "-1 3", want: "1=1 2=1"},
		"the provider has no weights":       {provider: "f5", pods: "-1 2", want: "2=1"},
		"the members of the port are nodes": {nodePort: 30080, pods: "-1 2", want: "1=1 2=1"},
	} {
		t.Run(name, func(t *testing.T) {
			slice := &discovery.EndpointSlice{AddressType: discovery.AddressTypeIPv4, Ports: []discovery.EndpointPort{{Port: new(int32(8080))}}}
			for pod := range strings.FieldsSeq(c.pods) {
				last, terminating := strings.CutPrefix(pod, "-")
				slice.Endpoints = append(slice.Endpoints, discovery.Endpoint{
					Addresses:  []string{"10.244.0." + last},
					Conditions: discovery.EndpointConditions{Ready: new(!terminating), Serving: new(true), Terminating: &terminating},
				})
			}
			intent, _ := spec.Read(spec.Input{Service: &v1.Service{Spec: v1.ServiceSpec{
				Type: v1.ServiceTypeLoadBalancer, Ports: []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: 80, NodePort: c.nodePort}},
			}}})
			planned := lists.Map([]string{"10.244.0.1", "10.244.0.2"}, func(address string) tree.Member {
				return tree.Member{Target: tree.Target{Address: address, Port: 8080}, Weight: new(1)}
			})
			caps := tree.Capabilities{Provider: cmp.Or(c.provider, "amphora")}

			members := intent.WithoutStoppedPods(tree.Key{Transport: tree.TCP, Port: 80}, planned, []*discovery.EndpointSlice{slice}, caps)

			got := strings.Join(lists.Map(members, func(m tree.Member) string {
				return fmt.Sprint(strings.TrimPrefix(m.Address, "10.244.0."), "=", *m.Weight)
			}), " ")
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
