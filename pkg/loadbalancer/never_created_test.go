package loadbalancer_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// unmadeFlaw says which part of the load balancer of web does not serve.
func (f *fixture) unmadeFlaw(ports int) string {
	f.t.Helper()
	b := f.balancer("web")
	if len(b.Listeners) != ports || len(b.Pools) != ports {
		return "wrong number of parts"
	}
	for _, l := range b.Listeners {
		if l.ProvisioningStatus != "ACTIVE" || l.DefaultPoolID == "" {
			return "listener " + l.Name + " is " + l.ProvisioningStatus
		}
	}
	for _, p := range b.Pools {
		if p.ProvisioningStatus != "ACTIVE" || len(p.Members) != len(f.nodes()) || p.Members[0].ProvisioningStatus != "ACTIVE" {
			return "pool " + p.Name + " is " + p.ProvisioningStatus
		}
	}
	return ""
}

// The provider ovn of Wallaby and Xena ignores what is created with a load balancer.
func TestOldOVN_ListenersOneByOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("lb-provider=ovn"))
		w.cloud.SetOctaviaVersion("2.24")
		p := w.start()
		w.service("web", nil, tcp(80), tcp(443))
		w.settle(5 * time.Minute)
		if wrong := w.unmadeFlaw(2); wrong != "" {
			t.Error(wrong)
		}
		if p.heard("LoadBalancerIncomplete") {
			t.Error("parts were created twice")
		}
		p.end()
	})
}

// Release 0.1.0 created all at once there: an address with nothing behind it.
func TestNeverCreated_PartsRecreated(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("lb-provider=ovn"))
		w.cloud.SetOctaviaVersion("2.24")
		name, members := "kube_service_"+clusterName+"_shop_web", []simulator.Attributes{}
		for _, node := range w.nodes() {
			members = append(members, simulator.Attributes{
				"name": node.Name, "address": node.Status.Addresses[0].Address, "protocol_port": 30080, "subnet_id": w.cloud.Nodes.SubnetIDs[0],
			})
		}
		before := w.cloud.AddLoadBalancer(simulator.Attributes{
			"name": name, "provider": "ovn", "vip_subnet_id": w.cloud.Nodes.SubnetIDs[0], "tags": []string{name, ownTag},
			"listeners": []simulator.Attributes{{
				"name": "listener_0_" + name, "protocol": "TCP", "protocol_port": 80, "tags": []string{name},
				"default_pool": simulator.Attributes{
					"name": "pool_0_" + name, "protocol": "TCP", "lb_algorithm": "SOURCE_IP_PORT", "tags": []string{name}, "members": members,
				},
			}},
		})
		w.service("web", func(s *v1.Service) {
			internal(s)
			s.Finalizers = []string{"service.kubernetes.io/load-balancer-cleanup"}
			s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: before.VIPAddress, IPMode: new(v1.LoadBalancerIPModeVIP)}}
			s.Annotations[idKey], s.Annotations[addressKey] = before.ID, before.VIPAddress
		})
		p := w.start()
		pass(30 * time.Second)
		if got := w.writes(); len(got) > 0 {
			t.Errorf("written before Octavia had its time:\n%s", strings.Join(got, "\n"))
		}
		pass(5 * time.Minute)
		if wrong := w.unmadeFlaw(1); wrong != "" || w.balancer("web").ID != before.ID {
			t.Errorf("%s; load balancer %s, want %s", wrong, w.balancer("web").ID, before.ID)
		}
		if !p.heard("LoadBalancerIncomplete") {
			t.Error("nobody is told")
		}
		w.cloud.ResetCalls()
		pass(time.Hour)
		if got := w.writes(); len(got) > 0 {
			t.Errorf("written when all was there:\n%s", strings.Join(got, "\n"))
		}
		p.end()
	})
}

// The first releases of the provider ovn for Yoga and Zed ignore health monitors that are created with a load balancer.
// A monitor that stays in PENDING_CREATE, as release 0.1.0 left it there, is replaced together with its pool: to delete
// it alone would leave the load balancer in PENDING_UPDATE.
func TestOldOVN_MonitorsIgnored(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("lb-provider=ovn", "create-monitor=true"))
		w.cloud.SetOctaviaVersion("2.26")
		watched := func(when string) {
			t.Helper()
			b := w.balancer("web")
			if len(b.Pools) != 1 || b.Pools[0].Monitor == nil || b.Pools[0].Monitor.ProvisioningStatus != "ACTIVE" || b.ProvisioningStatus != "ACTIVE" {
				t.Errorf("%s: got %s with pools %+v", when, b.ProvisioningStatus, b.Pools)
			}
		}
		p := w.start()
		w.service("web", nil)
		w.settle(5 * time.Minute)
		watched("a new load balancer")
		if p.heard("LoadBalancerIncomplete") {
			t.Error("parts were created twice")
		}
		p.end()

		w.cloud.SetLoadBalancerStatus(w.balancer("web").Pools[0].Monitor.ID, "PENDING_CREATE")
		p = w.start()
		pass(5 * time.Minute)
		watched("a monitor that was never created")
		if !p.heard("LoadBalancerIncomplete") {
			t.Error("nobody is told")
		}
		w.cloud.ResetCalls()
		pass(time.Hour)
		if got := w.writes(); len(got) > 0 {
			t.Errorf("written when all was there:\n%s", strings.Join(got, "\n"))
		}
		p.end()
	})
}
