package spec_test

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

const sharedVIP = "198.51.100.5"

// onSharedNetwork returns an external Service that shows its VIP, on a shared subnet with public addresses.
func onSharedNetwork() *exposure {
	n := worker("n1", "198.51.100.11")
	e := &exposure{input(web(), n), cloud()}
	e.facts.Subnets[0].CIDR, e.facts.Subnets[0].SharedPublic = "198.51.100.0/24", true
	e.Config.SubnetID = nodesV4
	e.existing()
	e.facts.Balancer.VIP, e.facts.Balancer.AdditionalVIPs = tree.VIP{NetworkID: nodesNet, SubnetID: nodesV4, Address: sharedVIP}, nil
	e.Service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: sharedVIP}}
	e.Service.Annotations[spec.LoadBalancerSettings] = `{"floating-ip-request":"any"}`
	return e
}

func TestSharedNetwork_WhoGetsAFloatingIP(t *testing.T) {
	for name, c := range map[string]struct {
		edit exposureEdit
		gets bool
	}{
		"it shows the VIP":           {func(*exposure) {}, false},
		"cloud.conf names a network": {func(e *exposure) { e.Config.FloatingNetworkID = publicNet }, false},
		"it has lost its floating IP": {func(e *exposure) {
			e.Service.Status.LoadBalancer.Ingress[0].IP = "203.0.113.9"
		}, true},
		"a private VIP, without subnets": {func(e *exposure) {
			e.facts.Subnets, e.facts.Balancer.VIP.Address, e.Service.Status.LoadBalancer.Ingress[0].IP = nil, "10.0.0.5", "10.0.0.5"
		}, true},
	} {
		e := onSharedNetwork()
		c.edit(e)
		if _, d, _ := resolve(t, e.Input, e.facts); (d.FloatingIP.NetworkID != "") != c.gets || d.FloatingIP.Unusable == c.gets {
			t.Errorf("%s: got %+v", name, d.FloatingIP)
		}
	}
}

func TestSharedNetwork_LostBalancerGetsItsVIPByNetwork(t *testing.T) {
	e := onSharedNetwork()
	e.facts.Balancer, e.Service.Annotations[spec.Prefix+"network-id"], e.Config.SubnetID = nil, nodesNet, ""
	if _, d, _ := resolve(t, e.Input, e.facts); d.Balancer.VIP.Address != sharedVIP {
		t.Errorf("got %+v", d.Balancer.VIP)
	}
}

// Such groups cannot be combined with the source ranges that the warning advises.
func TestSharedNetwork_VIPGroupsEndTheWarning(t *testing.T) {
	for want, groups := range map[string][]string{spec.OnExternalNetwork: nil, "": {id("7")}} {
		e := onSharedNetwork()
		e.Service.Annotations["service.beta.kubernetes.io/openstack-internal-load-balancer"] = "true"
		e.facts.Balancer.VIPSecurityGroupIDs, e.Settings = groups, `{"floating-ip-request":"none"}`
		if _, _, notices := resolve(t, e.Input, e.facts); reasons(notices) != want {
			t.Errorf("with the groups %v: got %v", groups, notices)
		}
	}
}
