package openstack_test

import (
	"fmt"
	"strings"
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

func TestOctavia_OVNMembersOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBalancing(t, simulator.Options{})
		b.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: time.Second, Member: time.Second})
		members := func(ports ...int) (all []object) {
			for _, port := range ports {
				all = append(all, object{"address": "10.0.0.9", "protocol_port": port, "subnet_id": b.subnet})
			}
			return all
		}
		created := b.call("POST", "/loadbalancers", object{"loadbalancer": object{
			"provider": "ovn", "vip_subnet_id": b.subnet, "listeners": []object{{
				"protocol": "TCP", "protocol_port": 80,
				"default_pool": object{"name": "p", "protocol": "TCP", "lb_algorithm": "SOURCE_IP_PORT", "members": members(1, 2)},
			}},
		}})
		id, _ := at(created.body, "loadbalancer", "id").(string)
		eachSecond := func(written int, states ...string) {
			t.Helper()
			for _, want := range states {
				time.Sleep(time.Second)
				lb := b.LoadBalancer(id)
				var got []string
				for _, m := range lb.Pools[0].Members {
					got = append(got, fmt.Sprint(m.Port, " ", m.ProvisioningStatus))
				}
				if strings.Join(got, ", ") != want || lb.ProvisioningStatus != "ACTIVE" {
					t.Fatalf("got %s with %q, want ACTIVE with %s", lb.ProvisioningStatus, got, want)
				}
			}
			if got := b.MembersWritten(); got != written {
				t.Errorf("got %d members written, want %d", got, written)
			}
			b.ResetCalls()
		}
		eachSecond(2, "1 PENDING_CREATE, 2 PENDING_CREATE", "1 ACTIVE, 2 PENDING_CREATE", "1 ACTIVE, 2 ACTIVE")

		path := "/pools/" + b.LoadBalancer(id).Pools[0].ID + "/members"
		b.call("PUT", path, object{"members": members(2, 3)})
		eachSecond(3, "1 ACTIVE, 2 ACTIVE, 3 ACTIVE", "1 ACTIVE, 2 ACTIVE, 3 ACTIVE", "2 ACTIVE, 3 ACTIVE")
		b.call("PUT", path, object{"members": members(3)})
		eachSecond(2, "2 PENDING_DELETE, 3 ACTIVE", "3 ACTIVE")
		b.call("POST", path, object{"member": members(4)[0]})
		eachSecond(1, "3 ACTIVE, 4 ACTIVE")
	})
}
