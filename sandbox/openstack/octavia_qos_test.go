package openstack_test

import (
	"net/http"
	"testing"

	simulator "underlay/sandbox/openstack"
)

func TestOctavia_QoSPolicy(t *testing.T) {
	const unknown, noExtension = "3b1c6f0e-52a7-4d0b-8a44-7f1f0c9d2e11", "Validation failure: VIP QoS policy is not allowed in this deployment."
	b := newBalancing(t, simulator.Options{})
	b.SetLoadBalancerPace(simulator.LoadBalancerPace{})
	id := b.AddLoadBalancer(b.tree("web")).ID
	post := func(policy string) answer {
		return b.call("POST", "/loadbalancers", object{"loadbalancer": object{"vip_subnet_id": b.subnet, "vip_qos_policy_id": policy}})
	}
	put := func(policy any) answer {
		return b.call("PUT", "/loadbalancers/"+id, object{"loadbalancer": object{"vip_qos_policy_id": policy}})
	}
	shows := func(got answer, want any) {
		t.Helper()
		if got.status > 299 || at(got.body, "loadbalancer", "vip_qos_policy_id") != want {
			t.Errorf("got %d %s, want the policy %v", got.status, got.text, want)
		}
	}
	refused(t, post(unknown), http.StatusBadRequest, noExtension)
	refused(t, put(nil), http.StatusBadRequest, noExtension)

	own, foreign := b.AddQoSPolicy(""), b.AddQoSPolicy("other")
	for _, policy := range []string{unknown, foreign} {
		refused(t, post(policy), http.StatusBadRequest, "qos_policy "+policy+" not found.")
		refused(t, put(policy), http.StatusBadRequest, "qos_policy "+policy+" not found.")
	}
	shows(post(own), own)
	shows(put(own), own)
	shows(put(nil), nil)
	b.EditLoadBalancer(id, simulator.Attributes{"vip_qos_policy_id": foreign})
	shows(b.call("GET", "/loadbalancers/"+id, nil), foreign)
	shows(put(foreign), foreign)
}
