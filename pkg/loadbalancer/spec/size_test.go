package spec_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/pkg/loadbalancer/spec"
)

// sized returns the input of a Service with that many ports, source ranges and nodes.
func sized(ports, ranges, nodes int) spec.Input {
	var all []*v1.Node
	for i := range nodes {
		all = append(all, worker(fmt.Sprint("n", i), fmt.Sprintf("10.0.%d.%d", i/200, 11+i%200)))
	}
	in := input(web(), all...)
	in.Service.Spec.Ports = nil
	for i := range int32(ports) {
		in.Service.Spec.Ports = append(in.Service.Spec.Ports, v1.ServicePort{Name: fmt.Sprint("p", i), Protocol: v1.ProtocolTCP, Port: 1 + i, NodePort: 30000 + i})
	}
	for i := range ranges {
		in.Service.Spec.LoadBalancerSourceRanges = append(in.Service.Spec.LoadBalancerSourceRanges, fmt.Sprintf("11.%d.%d.0/24", i/256, i%256))
	}
	return in
}

// withSlices returns the input of a Service whose members are pods, with slices that each have another target port.
func withSlices(count, endpoints, ranges int) spec.Input {
	in := sized(1, ranges, 1)
	in.Service.Spec.Ports[0].NodePort = 0
	for i := range int32(count) {
		in.Endpoints = append(in.Endpoints, &discovery.EndpointSlice{
			AddressType: discovery.AddressTypeIPv4, Ports: []discovery.EndpointPort{{Name: new("p0"), Port: new(1 + i)}},
			Endpoints: slices.Repeat([]discovery.Endpoint{{Addresses: []string{"10.244.0.2"}}}, endpoints),
		})
	}
	return in
}

func TestSize_Limits(t *testing.T) {
	fewNodes := sized(1000, 0, 501)
	fewNodes.Nodes[0].Labels = map[string]string{"edge": "true"}
	fewNodes.Service.Annotations[spec.Prefix+"node-selector"] = "edge"
	for name, tt := range map[string]struct {
		in   spec.Input
		want string
	}{
		"most ports":            {in: sized(10000, 0, 1)},
		"too many ports":        {sized(10001, 0, 1), "10001 ports, and the limit is 10000"},
		"most ranges":           {in: sized(50, 5000, 1)},
		"too many ranges":       {sized(50, 5001, 1), "250050 entries, and the limit is 250000"},
		"most members":          {in: sized(1000, 0, 500)},
		"too many members":      {sized(1000, 0, 501), "501000 members, and the limit is 500000"},
		"few nodes are chosen":  {in: fewNodes},
		"too many pods":         {withSlices(501, 1000, 0), "501000 endpoints in total, and the limit is 500000"},
		"too many target ports": {withSlices(51, 1, 5000), "255000 entries"},
	} {
		_, err := spec.Read(tt.in)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", name, err, tt.want)
		}
	}
}

func TestSize_ListenersShareTheirRanges(t *testing.T) {
	in := sized(2, 3, 1)
	_, desired, _ := resolve(t, in, cloud(in.Nodes...))
	if all := desired.Balancer.Listeners; &all[0].Settings.AllowedCIDRs[0] != &all[1].Settings.AllowedCIDRs[0] {
		t.Error("each listener has a copy")
	}
}

func TestSize_OversizedServiceGetsNoRules(t *testing.T) {
	in := sized(51, 5000, 1)
	in.Config.LBProvider, in.Config.ManageSecurityGroups = "ovn", true
	intent, _ := spec.Read(in)
	desired, _, _ := intent.Resolve(cloud(in.Nodes...))
	if listeners, rules := len(desired.Balancer.Listeners), len(desired.SecurityGroup.Rules); listeners+rules > 0 {
		t.Errorf("got %d listeners and %d rules", listeners, rules)
	}
}

func BenchmarkResolve_AtTheLimits(b *testing.B) {
	rules := sized(50, 5000, 1)
	rules.Config.LBProvider, rules.Config.ManageSecurityGroups = "ovn", true
	for name, in := range map[string]spec.Input{
		"ports": sized(10000, 0, 1), "ranges": sized(50, 5000, 1), "rules": rules, "members": sized(1000, 0, 500), "refused": sized(1000, 30000, 1),
	} {
		facts := cloud(in.Nodes...)
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				intent, _ := spec.Read(in)
				_, _, _ = intent.Resolve(facts)
			}
		})
	}
}
