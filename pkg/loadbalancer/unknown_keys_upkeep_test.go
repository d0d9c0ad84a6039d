package loadbalancer_test

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/spec"
)

func withInternalOnAWS(s *v1.Service) {
	s.Annotations["service.beta.kubernetes.io/aws-load-balancer-internal"] = "true"
}

// A new section header moves internal-lb into a class. The Services that it made internal stay so, but one that its own
// annotation made internal can still become public.
func TestClassKey_MovedOutOfLoadBalancerSection(t *testing.T) {
	life(t, 1, []string{"internal-lb=true"}, nil, func(t *testing.T, w *fixture, p *process) {
		w.service("db", internal, tcp(1433))
		w.settle(3 * time.Minute)
		p.end()
		w.conf = "[LoadBalancerClass \"dmz\"]\ninternal-lb=true\n"
		defer w.start().end()
		pass(3 * time.Minute)
		w.change("db", func(s *v1.Service) {
			delete(s.Annotations, "service.beta.kubernetes.io/openstack-internal-load-balancer")
		})
		pass(3 * time.Minute)
		if ips := w.cloud.FloatingIPs(); len(ips) != 1 || ips[0].PortID != w.balancer("db").VIPPortID {
			t.Errorf("got the floating IPs %+v, want one for db", ips)
		}
	})
}

func TestOtherProvider_HostnameKeepsFloatingIP(t *testing.T) {
	life(t, 1, nil, annotate("hostname", "shop.example.com"), func(t *testing.T, w *fixture, p *process) {
		p.end()
		before := w.cloud.FloatingIPs()[0].Address
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		w.change("web", func(s *v1.Service) {
			withInternalOnAWS(s)
			for _, key := range []string{spec.LoadBalancerSettings, spec.LoadBalancerAddress, spec.LoadBalancerID} {
				delete(s.Annotations, key)
			}
		})
		defer w.start().end()
		pass(10 * time.Minute)
		if ips := w.cloud.FloatingIPs(); len(ips) != 1 || ips[0].Address != before || ips[0].PortID == "" {
			t.Errorf("got the floating IPs %+v, want %s to be attached", ips, before)
		}
	})
}

func TestOtherProvider_RangesRemoved(t *testing.T) {
	for ranges, want := range map[string]string{"0.0.0.0/0": "True Served", "192.0.2.0/24": "False Invalid"} {
		life(t, 1, nil, withSourceRanges(ranges), func(_ *testing.T, w *fixture, _ *process) {
			w.change("web", withInternalOnAWS)
			pass(time.Minute)
			w.change("web", withSourceRanges())
			pass(time.Minute)
			w.wantCondition("web", want, "")
			w.checkAllowed(80, ranges)
		})
	}
}
