package spec_test

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

const internalKey = "service.beta.kubernetes.io/openstack-internal-load-balancer"

// needed leaves only the facts that the intent asks for.
func needed(intent spec.Intent, f spec.Facts) spec.Facts {
	needs := intent.Needs()
	if !needs.ExternalNetworks {
		f.ExternalNetworks = nil
	}
	if !needs.Subnets {
		f.Subnets = nil
	}
	if !needs.Ports {
		f.Ports = nil
	}
	return f
}

func TestInternal_ExternalNetwork(t *testing.T) {
	publicV6, publicPort, privatePort := id("7"), id("8"), id("9")
	byAnnotation := func(in *spec.Input, _ *spec.Facts) {
		in.Config.InternalLB, in.Service.Annotations[internalKey] = false, "true"
	}
	exists := func(_ *spec.Input, f *spec.Facts) {
		f.Balancer = &tree.Balancer{ID: "lb", VIP: tree.VIP{NetworkID: publicNet, SubnetID: publicV4, Address: "203.0.113.9"}}
	}
	for name, tt := range map[string]struct {
		key, value string
		arrange    func(*spec.Input, *spec.Facts)
		// refused: there is a problem that names the key.
		refused, warned bool
	}{
		"network-id":                 {key: "network-id", value: publicNet, refused: true},
		"subnet-id":                  {key: "subnet-id", value: publicV4, refused: true},
		"port-id":                    {key: "port-id", value: publicPort, refused: true},
		"a port that is not visible": {key: "port-id", value: id("a"), refused: true},
		"the network of a class":     {key: "class", value: "by-network", refused: true},
		"the subnet of a class":      {key: "class", value: "by-subnet", refused: true},
		"additional-subnet-id": {key: "additional-subnet-id", value: publicV6, refused: true, arrange: func(in *spec.Input, _ *spec.Facts) {
			in.Config.SubnetID, in.Service.Spec.IPFamilies = publicV4, []v1.IPFamily{v1.IPv4Protocol, v1.IPv6Protocol}
		}},
		"a private network":         {key: "network-id", value: nodesNet},
		"a private port":            {key: "port-id", value: privatePort},
		"the subnet of cloud.conf":  {key: "subnet-id", value: publicV4, arrange: func(in *spec.Input, _ *spec.Facts) { in.Config.SubnetID = publicV4 }},
		"the network of cloud.conf": {key: "subnet-id", value: publicV4, arrange: func(in *spec.Input, _ *spec.Facts) { in.Config.NetworkID = publicNet }},
		"the subnet of the nodes": {key: "subnet-id", value: publicV4, arrange: func(in *spec.Input, f *spec.Facts) {
			in.Nodes = []*v1.Node{worker("n1", "203.0.113.11")}
			f.Ports = cloud(in.Nodes...).Ports
		}},
		"the load balancer exists":     {key: "network-id", value: publicNet, arrange: exists},
		"internal by its annotation":   {key: "network-id", value: publicNet, arrange: byAnnotation},
		"and private":                  {key: "network-id", value: nodesNet, arrange: byAnnotation},
		"made internal after creation": {key: "network-id", arrange: func(in *spec.Input, f *spec.Facts) { byAnnotation(in, f); exists(in, f) }},
		"source ranges for all clients": {key: "network-id", value: publicNet, warned: true, arrange: func(in *spec.Input, f *spec.Facts) {
			byAnnotation(in, f)
			in.Service.Spec.LoadBalancerSourceRanges = []string{"0.0.0.0/0"}
		}},
		"an external Service may do so": {key: "network-id", value: publicNet, arrange: func(in *spec.Input, _ *spec.Facts) { in.Config.InternalLB = false }},
	} {
		n := worker("n1", "10.0.0.11")
		in, f := input(annotated(map[string]string{tt.key: tt.value}), n), cloud(n)
		in.Config.InternalLB = true
		in.Classes = map[string]*config.LoadBalancerClass{"by-network": {NetworkID: publicNet}, "by-subnet": {SubnetID: publicV4}}
		f.ExternalNetworks[0].SubnetIDs = []string{publicV4, publicV6}
		f.Ports = append(f.Ports, neutron.Port{ID: publicPort, FixedIPs: []neutron.FixedIP{{SubnetID: publicV4, Address: "203.0.113.8"}}},
			neutron.Port{ID: privatePort, FixedIPs: []neutron.FixedIP{{SubnetID: nodesV4, Address: "10.0.0.8"}}})
		if tt.arrange != nil {
			tt.arrange(&in, &f)
		}
		intent, err := spec.Read(in)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		_, notices, err := intent.Resolve(needed(intent, f))
		if (err != nil) != tt.refused || err != nil && !strings.HasPrefix(err.Error(), spec.Prefix+tt.key) {
			t.Errorf("%s: got %v, want refused: %v", name, err, tt.refused)
		}
		if got := noticeOf(notices, spec.OnExternalNetwork); (got != "") != tt.warned {
			t.Errorf("%s: got the notice %q, want one: %v", name, got, tt.warned)
		}
	}
}

func TestSubnets_NotFound(t *testing.T) {
	for name, tt := range map[string]struct {
		key, value string
		balancer   *tree.Balancer
		applied    string
		want       bool
	}{
		"of the VIP":                     {key: "subnet-id", value: id("7"), want: true},
		"of the members":                 {key: "member-subnet-id", value: id("7"), want: true},
		"it exists":                      {key: "member-subnet-id", value: otherV4},
		"the load balancer has failed":   {key: "member-subnet-id", value: id("7"), balancer: &tree.Balancer{Provisioning: tree.Failed}, want: true},
		"the members are to move":        {key: "member-subnet-id", value: id("7"), balancer: &tree.Balancer{Provisioning: tree.Active}, applied: "{}", want: true},
		"it is invisible, but it serves": {key: "member-subnet-id", value: id("7"), balancer: &tree.Balancer{Provisioning: tree.Active}},
	} {
		n := worker("n1", "10.0.0.11")
		in, f := input(annotated(map[string]string{tt.key: tt.value}), n), cloud(n)
		in.Config.FloatingNetworkID, in.Settings, f.Balancer = publicNet, tt.applied, tt.balancer
		intent, _, _ := resolve(t, in, f)
		_, _, notices := resolve(t, in, needed(intent, f))
		if got := noticeOf(notices, spec.SubnetNotFound); strings.Contains(got, spec.Prefix+tt.key) != tt.want {
			t.Errorf("%s: got the notice %q, want one: %v", name, got, tt.want)
		}
	}
}
