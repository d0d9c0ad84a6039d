package openstack_test

import (
	"testing"
	"testing/synctest"
	"time"

	simulator "underlay/sandbox/openstack"
)

// The ovn driver says of each part by itself when it is done, of the load balancer first. Until
// then a pool takes no change, although the load balancer is ACTIVE.
func TestOctavia_OVNActiveBeforeParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBalancing(t, simulator.Options{})
		b.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: time.Second, Parts: 5 * time.Second})
		for provider, want := range map[string]string{"ovn": "PENDING_CREATE", "amphora": "ACTIVE"} {
			algorithm := map[string]string{"ovn": "SOURCE_IP_PORT", "amphora": "ROUND_ROBIN"}[provider]
			created := b.call("POST", "/loadbalancers", object{"loadbalancer": object{
				"name": provider, "provider": provider, "vip_subnet_id": b.subnet, "listeners": []object{{
					"protocol": "TCP", "protocol_port": 80, "default_pool": object{"name": "p", "protocol": "TCP", "lb_algorithm": algorithm},
				}},
			}})
			id, _ := at(created.body, "loadbalancer", "id").(string)
			time.Sleep(2 * time.Second)
			lb := b.LoadBalancer(id)
			if lb.ProvisioningStatus != "ACTIVE" || len(lb.Pools) != 1 || lb.Pools[0].ProvisioningStatus != want || lb.Listeners[0].ProvisioningStatus != want {
				t.Fatalf("%s: got %+v (%s), want ACTIVE and its parts %s", provider, lb, created.text, want)
			}
			members := func() answer {
				return b.call("PUT", "/pools/"+lb.Pools[0].ID+"/members", object{"members": []object{}})
			}
			if provider == "ovn" {
				refused(t, members(), 409, "Pool "+lb.Pools[0].ID+" is immutable and cannot be updated.")
			}
			time.Sleep(5 * time.Second)
			if got := b.LoadBalancer(id); got.Pools[0].ProvisioningStatus != "ACTIVE" || members().status != 202 {
				t.Errorf("%s: got %+v, want it to take members", provider, got)
			}
		}
	})
}
